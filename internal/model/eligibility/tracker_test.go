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
	// rates are the pools' requests per second on each node.
	rates map[string]inventory.ErrorRate
}

// newScene returns a scene in which both pools have the same traffic.
func newScene() *scene { return newSceneWith(10, 10) }

func newSceneWith(requestsA, requestsB float64) *scene {
	s := &scene{State: &inventory.State{Inventory: 50, Settings: &inventory.Settings{Mod: 1}}, now: time.Unix(1e9, 0)}
	s.rates = map[string]inventory.ErrorRate{"a": {Requests: requestsA}, "b": {Requests: requestsB}}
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
	n.PoolErrors = s.rates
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

//nolint:dupword // each word is the state of one node
func TestTrafficDecides(t *testing.T) {
	for name, test := range map[string]struct {
		a, b   float64
		faults [3]string
		want   string
	}{
		"an idle pool":                {10, 0, [3]string{"b", "b", ""}, "eligible eligible eligible"},
		"a busy pool for an idle one": {10, 0, [3]string{"a", "b", "b"}, "failed eligible eligible"},
		"a busy pool for a quiet one": {10, 1, [3]string{"a", "b", "b"}, "failed eligible eligible"},
		"pools of similar traffic":    {10, 7, [3]string{"a", "b", "b"}, "eligible eligible eligible"},
		"no pool and no requests":     {0, 0, [3]string{"ab", "b", ""}, "failed eligible eligible"},
		"routes and no requests":      {0, 0, [3]string{"r", "b", "b"}, "failed eligible eligible"},
		"routes for a busy pool":      {10, 10, [3]string{"r", "b", "b"}, "eligible eligible eligible"},
	} {
		s := newSceneWith(test.a, test.b)
		for i, node := range nodeNames {
			s.report(node, test.faults[i])
		}
		s.wait(time.Minute)
		if got := s.states(); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestOneFailedRequestIsNoTraffic(t *testing.T) {
	for failures, want := range map[int64]State{1: Eligible, 2: Failed} {
		s := newSceneWith(0, 0)
		s.rates = map[string]inventory.ErrorRate{"a": {Requests: 0.1, ProxyErrors: 0.1, Failures: failures}}
		s.report("lb-1", "a")
		s.wait(time.Minute)
		if got := s.tracker.Standings(s.now)["lb-1"].State; got != want {
			t.Errorf("after %d failed requests: got %s, want %s", failures, got, want)
		}
	}
}

// TestTrafficIsRemembered: a node does not look better because the one that had the requests has died.
func TestTrafficIsRemembered(t *testing.T) {
	s := newScene()
	s.report("lb-1", "a")
	s.wait(time.Minute)
	s.rates = nil
	for name, faults := range map[string]string{"lb-1": "a", "lb-2": "", "lb-3": ""} {
		s.report(name, faults)
	}
	for _, want := range []State{Failed, Eligible} {
		s.wait(9 * time.Minute)
		if got := s.tracker.Standings(s.now)["lb-1"].State; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestLosingLastPoolTakesTime: that a node has long lacked an idle pool does not shorten the wait for the other one.
func TestLosingLastPoolTakesTime(t *testing.T) {
	s := newSceneWith(0, 0)
	s.report("lb-1", "b")
	s.wait(time.Minute)
	s.report("lb-1", "ab")
	for _, want := range []State{Suspect, Failed} {
		s.wait(10 * time.Second)
		if got := s.tracker.Standings(s.now)["lb-1"].State; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestDrainedNodeIsNoYardstick(t *testing.T) {
	s := newScene()
	s.report("lb-1", "a")
	s.report("lb-2", "a")
	s.Members.Set("lb-3", &inventory.Member{Name: "lb-3", Drained: s.now})
	s.wait(time.Minute)
	if got, want := s.states(), "eligible eligible drained"; got != want { //nolint:dupword // each word is the state of one node
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestOldPassIsNoYardstick: the application fails everywhere, but a node that rejects changes has not loaded one droplet, so it never
// finds all of them down. What it reached before that moves nothing when it catches up.
func TestOldPassIsNoYardstick(t *testing.T) {
	s := newScene()
	s.Droplets.Set("c", &inventory.Droplet{Name: "c", Pool: "a", Phase: inventory.Serving, Mod: 48})
	s.report("lb-1", "ac")
	s.report("lb-3", "ac")
	s.report("lb-2", "ar")
	s.Nodes.Get("lb-2").ServersApplied = 45
	s.Nodes.Get("lb-2").Servers["c"] = inventory.ServerState{Health: inventory.Unchecked}
	s.wait(time.Minute)

	for _, step := range []struct {
		name   string
		health inventory.ServerState
	}{
		{"has loaded the droplet", inventory.ServerState{Health: inventory.Unchecked}},
		{"is the first to find it up", inventory.ServerState{Health: inventory.Up}},
	} {
		s.report("lb-2", "a")
		s.Nodes.Get("lb-2").Servers["c"] = step.health
		s.wait(time.Second)
		if got := s.tracker.Standings(s.now)["lb-1"]; got.MustLeave() {
			t.Errorf("when lb-2 %s: got %s (%s), want lb-1 to keep its traffic", step.name, got.State, got.Reason)
		}
	}
}

// TestPassOutlastsReload: peers that are briefly without health checks do not delay a failover.
func TestPassOutlastsReload(t *testing.T) {
	s := newScene()
	s.report("lb-1", "a")
	for range 3 {
		for _, health := range []inventory.ServerState{{Health: inventory.Up}, {Health: inventory.Unchecked}} {
			s.Nodes.Get("lb-2").Servers["a"] = health
			s.Nodes.Get("lb-3").Servers["a"] = health
			s.wait(3 * time.Second)
		}
	}
	if got := s.tracker.Standings(s.now)["lb-1"].State; got != Failed {
		t.Errorf("got %s, want %s", got, Failed)
	}
}

func TestHungHAProxyIsNotStarting(t *testing.T) {
	s := newScene()
	s.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "starting", HAProxyPID: 4711})
	if got, want := At(s.State)["lb-1"].Reason, "lb-1's HAProxy does not respond"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestAtAgreesWithTracker: once faults have lasted, both say the same of who may take traffic, and why not.
func TestAtAgreesWithTracker(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := rapid.SampledFrom([]float64{0, 1, 10})
		s := newSceneWith(rate.Draw(t, "a"), rate.Draw(t, "b"))
		for _, name := range nodeNames {
			s.report(name, anyFaults.Draw(t, name))
		}
		s.wait(time.Minute)
		for name, tracked := range s.tracker.Standings(s.now) {
			if got := At(s.State)[name]; got.MayTake() != tracked.MayTake() || got.Reason != tracked.Reason {
				t.Fatalf("%s: got %+v, want the answer of %+v", name, got, tracked)
			}
		}
	})
}

var anyFaults = rapid.SampledFrom([]string{"", "a", "b", "r", "ab", "ar"})

// TestSomeNodeAlwaysServes: whatever the faults, the comparison never rules out every node.
func TestSomeNodeAlwaysServes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := rapid.SampledFrom([]float64{0, 1, 10})
		s := newSceneWith(rate.Draw(t, "a"), rate.Draw(t, "b"))
		for range 12 {
			s.report(rapid.SampledFrom(nodeNames).Draw(t, "node"), anyFaults.Draw(t, "faults"))
			s.wait(time.Duration(rapid.IntRange(1, 25).Draw(t, "seconds")) * time.Second)
			if !s.tracker.Standings(s.now).CanReplace("") {
				t.Fatalf("got %s, want a node that may take traffic", s.states())
			}
		}
	})
}
