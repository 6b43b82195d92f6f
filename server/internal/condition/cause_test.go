package condition

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// startRollout records a pool's rollout from an earlier image to its template.
func startRollout(st *inventory.State, p *inventory.Pool, earlier string) {
	stable := inventory.Template{Container: &inventory.Container{Image: earlier, From: p.Template.Source()}}
	st.Rollouts.Set(p.Name, &inventory.Rollout{Pool: p.Name, Generation: 2, Stable: 1})
	st.Generations.Set(p.Name+"/1", &inventory.Generation{Pool: p.Name, Number: 1, Template: stable, Completed: time.Now()})
	st.Generations.Set(p.Name+"/2",
		&inventory.Generation{Pool: p.Name, Number: 2, Template: p.Template, Trigger: inventory.TriggerTemplate, Created: time.Now()})
}

func explain(st *inventory.State, kind inventory.EventType, pool string) string {
	return Describe(Problems(st, []inventory.Condition{{Type: kind, Pool: pool, Fix: "see the log"}}, time.Now())[0])
}

func TestReleaseIsASuspectOnceItHasAnEffect(t *testing.T) {
	for _, test := range []struct {
		command inventory.ReleaseState
		phase   inventory.Phase
		want    bool
	}{
		{inventory.ReleasePending, inventory.Booting, false},
		{inventory.ReleasePending, inventory.Serving, true},
		{inventory.ReleaseSucceeded, inventory.Booting, true},
		{inventory.ReleaseFailed, inventory.Booting, true},
	} {
		for _, pool := range []string{"shop", "jobs"} {
			st := newGroup()
			source := st.Pools.Get("shop")
			source.Template.Container.ReleaseCommand = []string{"migrate"}
			startRollout(st, st.Pools.Get(pool), "app:v0")
			source.SetRelease(inventory.Release{ID: source.CurrentRelease().ID, State: test.command, Since: time.Now()})
			st.Droplets.Set("new", &inventory.Droplet{Name: "new", Pool: pool, Generation: 2, Phase: test.phase})
			if got := explain(st, inventory.EventPoolErrors, pool); strings.Contains(got, "generation 2") != test.want {
				t.Errorf("%s, command %s, droplet %s: got %q, want the release in it: %t", pool, test.command, test.phase, got, test.want)
			}
		}
	}
}

func TestRollbackNamesThePoolThatAcceptsIt(t *testing.T) {
	for earlier, want := range map[string]string{"app:v0": "`doproxy rollback shop`", "app:v1": "`doproxy rollback jobs`"} {
		st := newGroup()
		startRollout(st, st.Pools.Get("jobs"), earlier)
		if got := explain(st, inventory.EventPoolDown, "jobs"); !strings.Contains(got, want) {
			t.Errorf("after %s: got %q, want %s in it", earlier, got, want)
		}
	}
}

func TestRateLimitedChecksHaveTheirOwnFix(t *testing.T) {
	const want = "exempt backend.health_path from its rate limiter"
	for _, isRecentDeploy := range []bool{false, true} {
		st := newGroup()
		if isRecentDeploy {
			startRollout(st, st.Pools.Get("shop"), "app:v0")
		}
		st.Droplets.Set("shop-0", &inventory.Droplet{Name: "shop-0", ID: 1, Pool: "shop", Phase: inventory.Serving})
		st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "running", Servers: map[string]inventory.ServerState{
			"shop-0": {Health: inventory.Down, Check: "L7STS/429, Host: localhost"},
		}})
		if got := explain(st, inventory.EventPoolDown, "shop"); !strings.Contains(got, want) {
			t.Errorf("after a deploy: %t: got %q, want %q in it", isRecentDeploy, got, want)
		}
	}
}
