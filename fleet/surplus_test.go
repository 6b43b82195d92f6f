package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestDownLeavesBeforeBooting: one that boots will serve before long.
func TestDownLeavesBeforeBooting(t *testing.T) {
	in := resting(4)
	in.State.Pools.Get("web").Desired, in.State.Pools.Get("web").ScaleInAllowance = 3, 1
	boots := in.State.Droplets.Get("web-3")
	boots.Phase, boots.Created, boots.Since = inventory.Booting, in.Now.Add(-2*time.Minute), in.Now.Add(-time.Minute)
	for n := range in.State.Nodes.Values() {
		n.Servers = map[string]inventory.ServerState{"web-1": {Health: inventory.Down}, "web-3": {Health: inventory.Unchecked}}
	}
	if got := story(Plan(in)); !strings.Contains(got, "web-1 draining") || strings.Contains(got, "web-3") {
		t.Errorf("of web-1, which is down, and web-3, which boots, the plan is %q", got)
	}
}

// TestBootingLeavesBeforeWhatFewFindDown: most nodes are silent, and their clients may need the droplet that the one which reports does not
// reach.
func TestBootingLeavesBeforeWhatFewFindDown(t *testing.T) {
	s := newScene(inventory.Booting)
	s.d.Created, s.pool.Desired, s.pool.ScaleInAllowance = noon.Add(-2*time.Minute), 2, 1
	for _, name := range []string{"lb-2", "lb-3"} {
		s.State.Nodes.Delete(name)
		s.State.Members.Set(name, &inventory.Member{Name: name, Silent: noon.Add(-time.Minute), Mod: 1})
	}
	s.State.Members.Set("lb-1", &inventory.Member{Name: "lb-1", Mod: 1})
	s.State.Nodes.Get("lb-1").Servers["web-0"] = inventory.ServerState{Health: inventory.Down}
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-1 draining") || strings.Contains(got, "web-0 draining") {
		t.Error(got)
	}
}

// TestWhatOneNodeMissesLeavesFirst: if it were the one that stays, the clients of that node would have none.
func TestWhatOneNodeMissesLeavesFirst(t *testing.T) {
	s := newScene(inventory.Serving)
	s.pool.Desired, s.pool.ScaleInAllowance = 2, 1
	s.sees(1, inventory.ServerState{Health: inventory.Down})
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-1 draining") {
		t.Error(got)
	}
}

// TestFlappingLeavesFirst: it is up for now, and must not be the one that stays.
func TestFlappingLeavesFirst(t *testing.T) {
	s := newScene(inventory.Serving)
	s.pool.Desired, s.pool.ScaleInAllowance = 2, 1
	s.d.Recovery = &inventory.Recovery{At: noon.Add(-time.Minute), Count: 2, Downtime: inventory.Duration(40 * time.Second)}
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-1 draining") {
		t.Error(got)
	}
}

// TestDownLeavesBeforeRequested: so will one whose create got no answer, if it exists.
func TestDownLeavesBeforeRequested(t *testing.T) {
	s := newScene(inventory.Requested)
	s.unmade(noon.Add(-time.Second))
	s.pool.Desired, s.pool.ScaleInAllowance, s.d.Created = 2, 1, noon.Add(-2*time.Minute)
	for n := range s.State.Nodes.Values() {
		n.Servers["web-0"] = inventory.ServerState{Health: inventory.Down}
	}
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-0 draining") || strings.Contains(got, "web-1") {
		t.Errorf("of web-0, which is down, and web-1, which is requested, the plan is %q", got)
	}
}

// TestNewLeaderGoesOnHealing: the droplet that the last leader made in place of one that is down is no surplus.
func TestNewLeaderGoesOnHealing(t *testing.T) {
	s := newScene(inventory.Booting)
	s.pool.Desired, s.Facts.Term, s.d.Replaces = 2, noon.Add(-2*time.Second), "web-0"
	s.State.Droplets.Get("web-0").UnhealthySince = noon.Add(-time.Hour)
	s.sees(3, inventory.ServerState{Health: inventory.Unchecked})
	for n := range s.State.Nodes.Values() {
		n.Servers["web-0"] = inventory.ServerState{Health: inventory.Down}
	}
	if got := story(Plan(s.Input)); strings.Contains(got, "draining") || strings.Contains(got, "deleting") {
		t.Errorf("before the replacement serves, the plan is %q", got)
	}
}
