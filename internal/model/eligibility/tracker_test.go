package eligibility

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/inventory"
)

var nodeNames = []string{"lb-1", "lb-2", "lb-3"}

// scene is three nodes and the pools a and b, with one droplet each.
type scene struct {
	*inventory.State
	tracker *Tracker
	now     time.Time
}

func newScene() *scene {
	s := &scene{State: &inventory.State{Inventory: 50, Settings: &inventory.Settings{Mod: 1}}, now: time.Unix(1e9, 0)}
	for _, pool := range []string{"a", "b"} {
		s.Pools.Set(pool, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: pool}, Mod: 50})
		s.Droplets.Set(pool, &inventory.Droplet{Name: pool, Pool: pool, Phase: inventory.Serving, Mod: 40})
	}
	for _, name := range nodeNames {
		s.Members.Set(name, &inventory.Member{Name: name})
		s.report(name, "")
	}
	s.tracker = NewTracker(s.now)
	s.wait(time.Minute)
	return s
}

// report gives a node faults: the pools that it does not reach, and r if it cannot load the routes.
func (s *scene) report(name, faults string) {
	n := &inventory.Node{Name: name, HAProxy: "running", Applied: 50, ServersApplied: 50, Servers: map[string]inventory.ServerState{}}
	for fault := range strings.SplitSeq(faults, "") {
		if fault == "r" {
			n.Applied = 45
			n.Error = "no space left on device"
		} else {
			n.Servers[fault] = inventory.ServerState{Health: inventory.Down}
		}
	}
	s.Nodes.Set(name, n)
}

func (s *scene) wait(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end); {
		s.now = s.now.Add(time.Second)
		s.tracker.Observe(s.State, s.now)
	}
}

func (s *scene) states() string {
	all := s.tracker.Standings(s.now)
	return fmt.Sprint(all["lb-1"].State, " ", all["lb-2"].State, " ", all["lb-3"].State)
}

//nolint:dupword // each word is the state of one node
func TestRanking(t *testing.T) {
	for faults, want := range map[[3]string]string{
		{"a", "", ""}:      "failed eligible eligible",
		{"r", "", ""}:      "failed eligible eligible",
		{"a", "a", "a"}:    "eligible eligible eligible",
		{"r", "r", "r"}:    "eligible eligible eligible",
		{"a", "b", "r"}:    "eligible eligible eligible",
		{"a", "b", ""}:     "failed failed eligible",
		{"ar", "a", "b"}:   "failed eligible eligible",
		{"ab", "r", "r"}:   "failed eligible eligible",
		{"ab", "ab", "ar"}: "failed failed eligible",
	} {
		s := newScene()
		for i, name := range nodeNames {
			s.report(name, faults[i])
		}
		s.wait(time.Minute)
		if got := s.states(); got != want {
			t.Errorf("with the faults %q: got %s, want %s", faults, got, want)
		}
	}
}

func TestTiming(t *testing.T) {
	s := newScene()
	for _, step := range []struct {
		faults string
		lasts  time.Duration
		want   State
	}{
		{"a", 10 * time.Second, Suspect}, {"", time.Second, Eligible},
		{"a", 17 * time.Second, Suspect}, {"a", time.Second, Failed},
		{"", 30 * time.Second, Recovering}, {"", time.Second, Eligible},
	} {
		s.report("lb-1", step.faults)
		s.wait(step.lasts)
		if got := s.tracker.Standings(s.now)["lb-1"].State; got != step.want {
			t.Fatalf("after %s with the faults %q: got %s, want %s", step.lasts, step.faults, got, step.want)
		}
	}
}

func TestNoYieldToDrainedNode(t *testing.T) {
	s := newScene()
	s.report("lb-1", "a")
	s.report("lb-2", "a")
	s.Members.Set("lb-3", &inventory.Member{Name: "lb-3", Drained: s.now})
	s.wait(time.Minute)
	all := s.tracker.Standings(s.now)
	if got := all["lb-1"]; all.MustYield("lb-1") || !got.IsLastResort {
		t.Errorf("got %+v, want a last resort that does not yield", got)
	}
}

// TestSomeNodeAlwaysServes: whatever the faults, the comparison never rules out every node.
func TestSomeNodeAlwaysServes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newScene()
		for range 12 {
			s.report(rapid.SampledFrom(nodeNames).Draw(t, "node"), rapid.SampledFrom([]string{"", "a", "b", "r", "ab", "ar"}).Draw(t, "faults"))
			s.wait(time.Duration(rapid.IntRange(1, 25).Draw(t, "seconds")) * time.Second)
			if !s.tracker.Standings(s.now).CanReplace("") {
				t.Fatalf("got %s, want a node that may take traffic", s.states())
			}
		}
	})
}
