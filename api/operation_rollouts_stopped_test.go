package api

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/status"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestFailedCanaryIsNotOfferedForPromotion(t *testing.T) {
	for reason, want := range map[string]bool{"failed": false, "manual-start": false, "inconclusive": true, "request": true} {
		rollout := &pb.Rollout{Name: "pools/web/rollout", Phase: "canary", Pause: &pb.RolloutPause{Reason: reason}}
		err := RolloutStopped(&pb.WatchRolloutResponse{Rollout: rollout})

		got := fmt.Sprint(err, status.Convert(err).Details())
		if strings.Contains(got, "rollout promote") != want {
			t.Errorf("%s: got %q, want it to suggest rollout promote: %t", reason, got, want)
		}
	}
}
