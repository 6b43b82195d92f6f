package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// stickyRollout last progressed an hour ago, when web-1 began to drain.
func stickyRollout(reason inventory.DropletReason, drain time.Duration) *scene {
	s := newScene(inventory.Draining)
	began := noon.Add(-time.Hour)
	s.Facts.Term = began
	s.pool.Backend.StickyCookie, s.pool.Policy.DrainDeadline, s.pool.Desired = "SRV", inventory.Duration(drain), 3
	s.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: began})
	for d := range s.State.Droplets.Values() {
		d.Served = began
	}
	s.d.Since, s.d.ReasonType = began, reason
	return s
}

func stallFix(s *scene) string {
	for _, c := range Plan(s.Input).Conditions {
		if c.Type == condition.RolloutStalled {
			return c.Fix
		}
	}
	return ""
}

func TestDrainIsNotAStall(t *testing.T) {
	for reason, want := range map[inventory.DropletReason]bool{
		inventory.ReasonOutdated: false, inventory.ReasonSurplus: false, inventory.ReasonUnhealthy: true,
	} {
		for _, drain := range []time.Duration{time.Hour, 2 * time.Hour} {
			if got := stallFix(stickyRollout(reason, drain)) != ""; got != want {
				t.Errorf("%s, drain deadline %v: stalled = %v, want %v", reason, drain, got, want)
			}
		}
	}
}

func TestFinishedDrainIsProgress(t *testing.T) {
	for _, g := range Plan(stickyRollout(inventory.ReasonOutdated, time.Hour).Input).Groups {
		for _, w := range g.Writes {
			if w.Rollout != nil && w.Rollout.Progressed.Equal(noon) {
				return
			}
		}
	}
	t.Error("no progress was recorded")
}

func TestStalledRollbackAdvisesAGeneration(t *testing.T) {
	s := stickyRollout(inventory.ReasonUnhealthy, time.Hour)
	s.State.Generations.Set(inventory.GenerationName("web", 2), &inventory.Generation{Pool: "web", Number: 2, Trigger: inventory.TriggerUndo})
	if fix := stallFix(s); !strings.Contains(fix, "rollback web --to N") {
		t.Errorf("fix: %q", fix)
	}
}
