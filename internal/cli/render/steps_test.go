package render

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var brief = output.Style{Terminal: true, Width: 80, Brief: true}

func TestRolloutSteps(t *testing.T) {
	for name, test := range map[string]struct {
		states []*pb.Rollout // ten seconds apart
		ending Ending
		want   string
	}{
		"a migration and a canary": {[]*pb.Rollout{
			{Phase: "canary", State: "migrating", ReleaseCommandState: "running", Outdated: 2},
			{Phase: "canary", State: "canary", ReleaseCommandState: "succeeded", Outdated: 2},
			{Phase: "canary", State: "canary", Updated: 1, Outdated: 2},
			{Phase: "progressing", Updated: 1, Outdated: 2},
			{Phase: "progressing", Updated: 2, Outdated: 2},
			{Phase: "progressing", Updated: 2, Leaving: 2},
			{Phase: "complete", Updated: 2},
		}, Succeeded, "✓ Run the release command 10s ✓ Start 2 droplets 30s ✓ Analyze the canary 10s ✓ Check the new release 20s " +
			"✓ Drain the old droplets 10s"},
		"in batches": {[]*pb.Rollout{{Outdated: 2}, {Updated: 1, Outdated: 2}, {Updated: 1, Outdated: 1, Leaving: 1}}, StillWaiting,
			"… Start 2 droplets (1 serving) 20s … Check the new release 10s … Drain the old droplets 0s"},
		"the new droplets never start": {[]*pb.Rollout{{Outdated: 2}, {Outdated: 2, Leaving: 2}}, Failed, "✗ Start 2 droplets 10s"},
		"the new droplets are rejected": {[]*pb.Rollout{{Outdated: 2}, {Updated: 2, Outdated: 2}, {Outdated: 2, Leaving: 2}}, Failed,
			"✓ Start 2 droplets 10s ✗ Check the new release 10s"},
		"the wait begins late": {[]*pb.Rollout{{Updated: 2, Outdated: 2}}, Left,
			"✓ Start 2 droplets … Check the new release 0s · Drain the old droplets"},
	} {
		steps, now := RolloutSteps{Ending: test.ending}, time.Unix(0, 0)
		for _, r := range test.states {
			r.Desired, now = 2, now.Add(10*time.Second)
			steps = steps.Next(api.RolloutOperation(&pb.WatchRolloutResponse{Rollout: r}), now)
		}
		lines := steps.Lines(brief, now, 0, "")
		if got := strings.Join(strings.Fields(strings.Join(lines[1:], " ")), " "); got != test.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, test.want)
		}
	}
}

func TestSucceededOperationIsNotBlocked(t *testing.T) {
	done := api.SizeOperation(&pb.Progress{Done: true, Conditions: []*pb.Condition{{Message: "droplet limit exceeded"}}})
	if got := strings.Join(OperationView{done}.Lines(brief, time.Time{}, 0, ""), "\n"); strings.Contains(got, "blocked") {
		t.Errorf("got:\n%s\nwant no blocker", got)
	}
}
