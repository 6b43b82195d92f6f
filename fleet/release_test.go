package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// withLatest gives droplets the rollout's generation. They have served for an hour.
func (s *scene) withLatest(names ...string) {
	for _, name := range names {
		d := s.State.Droplets.Get(name)
		d.Generation, d.TemplateHash, d.Served = 2, s.pool.Template.Hash(), noon.Add(-time.Hour)
	}
}

// commitRollout stores the rollout that a decision writes, if it writes one.
func (s *scene) commitRollout(d Decision) {
	for _, g := range d.Groups {
		for _, w := range g.Writes {
			if w.Rollout != nil {
				s.State.Rollouts.Set("web", w.Rollout)
			}
		}
	}
}

// TestReloadBuysNoDroplet: all droplets are unchecked after a reload, which does not undo what a release has proved.
func TestReloadBuysNoDroplet(t *testing.T) {
	s := rolloutScene(t, 2)
	s.withLatest("web-0", "web-2")
	s.commitRollout(Plan(s.Input))

	s.d.Phase, s.d.ReasonType, s.d.KeptBy, s.d.Since = inventory.Deleting, inventory.ReasonOutdated, 2, noon
	for n := range s.State.Nodes.Values() {
		n.Servers["web-0"] = inventory.ServerState{Health: inventory.Unchecked}
		n.Servers["web-2"] = inventory.ServerState{Health: inventory.Unchecked}
	}
	if got := images(Plan(s.Input)); got != "" {
		t.Errorf("requested %q, want nothing", got)
	}
}

// TestDrainWaitsForEveryNodesFirstCheck: a node without another droplet would hold the drained one, and raise its scale-in guard.
func TestDrainWaitsForEveryNodesFirstCheck(t *testing.T) {
	s := rolloutScene(t, 2)
	s.withLatest("web-0", "web-2")
	slow := s.State.Nodes.Get("lb-3")
	slow.Servers["web-0"] = inventory.ServerState{Health: inventory.Unchecked}
	slow.Servers["web-2"] = inventory.ServerState{Health: inventory.Unchecked}

	d := Plan(s.Input)
	if got := story(d); strings.Contains(got, "web-1 draining") {
		t.Errorf("before lb-3 has checked a new droplet: got %q, want no drain", got)
	}
	if len(d.Conditions) > 0 {
		t.Errorf("got conditions %+v, want none", d.Conditions)
	}

	delete(slow.Servers, "web-0")
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-1 draining") {
		t.Errorf("afterwards: got %q, want the drain of web-1", got)
	}
}

// TestReturnedDropletDisplacesNoNewOne: it returns only until the new ones are up again.
func TestReturnedDropletDisplacesNoNewOne(t *testing.T) {
	s := rolloutScene(t, 2)
	s.withLatest("web-0", "web-2")
	s.commitRollout(Plan(s.Input))

	s.d.Phase, s.d.ReasonType, s.d.Since = inventory.Draining, inventory.ReasonOutdated, noon
	s.sees(3, inventory.ServerState{Health: inventory.Up, Sessions: 1})
	for n := range s.State.Nodes.Values() {
		n.Servers["web-2"] = inventory.ServerState{Health: inventory.Down}
	}
	s.State.Nodes.Get("lb-3").Servers["web-0"] = inventory.ServerState{Health: inventory.Down} // the other nodes check it later

	got := story(Plan(s.Input))
	if !strings.Contains(got, "web-1 serving") {
		t.Errorf("got %q, want the return of web-1", got)
	}
	if strings.Contains(got, "draining") {
		t.Errorf("got %q, want no drain", got)
	}
}

// TestRolloutDoesNotStallOnStrandedDroplets: a release that was fully rolled out has crashed in one region first.
func TestRolloutDoesNotStallOnStrandedDroplets(t *testing.T) {
	in := outageOfRegion()
	pool := in.State.Pools.Get("web")
	pool.Desired, pool.Outages = 3, []inventory.RegionOutage{{Region: "fra1", Since: noon.Add(-time.Hour), Count: 1}}
	rollOutImage(in, "fixed", 3, 4, 5)

	got := story(Plan(in))
	for _, name := range []string{"web-0", "web-1", "web-2"} {
		if !strings.Contains(got, name+" draining") {
			t.Errorf("got %q, want the drain of %s", got, name)
		}
	}
}

// TestPoolThatIsDownAtItsLimitMakesRoom: all its droplets are in a failed region.
func TestPoolThatIsDownAtItsLimitMakesRoom(t *testing.T) {
	in := outageOfRegion()
	for i := range 6 {
		inRegion(in, i, 0)
		loseDroplets(in, i)
	}
	in.State.Pools.Get("web").Outages = []inventory.RegionOutage{{Region: "fra1", Since: noon.Add(-time.Hour), Count: 1}}
	in.State.Settings = &inventory.Settings{Limits: inventory.Limits{Droplets: new(6)}}

	if got := story(Plan(in)); strings.Count(got, " draining") != 1 {
		t.Errorf("got %q, want the drain of one droplet", got)
	}
}

// TestPromotedCanaryLeavesNoHeldSurplus: the other droplets were adopted, so it has replaced none.
func TestPromotedCanaryLeavesNoHeldSurplus(t *testing.T) {
	s := rolloutScene(t, 2)
	s.withLatest("web-1")
	s.d.HasRamp, s.d.Created = true, noon.Add(-time.Hour)
	for _, name := range []string{"web-0", "web-2"} {
		d := s.State.Droplets.Get(name)
		d.Adopted, d.TemplateHash, d.Created = true, "", noon.Add(-time.Minute)
	}

	d := Plan(s.Input)
	if got := noteOf(d, "surplus web"); got != "" {
		t.Errorf("got the condition %q, want none", got)
	}
	if got := story(d); strings.Count(got, " draining") != 1 {
		t.Errorf("got %q, want the drain of one droplet", got)
	}
}

// TestEmptyListsRepeatNoLookupOfVanishedRecords: such lists come every few seconds.
func TestEmptyListsRepeatNoLookupOfVanishedRecords(t *testing.T) {
	s := newScene(inventory.Serving)
	s.d.Since = noon.Add(-time.Hour)
	s.Facts.Observe(s.State, noon)
	for _, id := range []int64{1000, 1001, 1002} {
		s.knows(id, noon.Add(-5*time.Second), nil)
	}
	s.State.Droplets = inventory.Droplets{}
	s.Facts.Observe(s.State, noon)
	s.list(noon)
	s.Facts.Prune(s.State)

	if got := Plan(s.Input).Gets; len(got) > 0 {
		t.Errorf("got lookups of %v, want none", got)
	}
}
