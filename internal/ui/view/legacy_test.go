package view_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestOnlyOlderAgentsGetDerivedProblems(t *testing.T) {
	p := &pb.Pool{Name: "pools/web", ActiveRollout: &pb.Rollout{Pause: &pb.RolloutPause{Reason: "failed"}}}
	fixes := view.Each(view.PoolFindings(time.Now(), p), func(f view.Finding) string { return f.Fix })
	if want := "`doproxy rollback web`"; !strings.Contains(fixes, want) {
		t.Errorf("without a diagnosis: got the fixes %q, want %s", fixes, want)
	}

	p.Diagnosis = &pb.Diagnosis{}
	if got := view.PoolFindings(time.Now(), p); got != nil {
		t.Errorf("with an empty diagnosis: got %v, want none", got)
	}
}
