package fleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/fleet/internal/health"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

var (
	isOutlier = inventory.OutlierVote{Rounds: inventory.OutlierRounds, Measure: inventory.OutlierErrors, Value: 0.31, Others: 0.002}
	isLike    = inventory.OutlierVote{}
)

// vote has a node say something of droplets.
func vote(in Input, node string, vote inventory.OutlierVote, droplets ...string) {
	n := in.State.Nodes.Get(node)
	if n.OutlierVotes == nil {
		n.OutlierVotes = map[string]inventory.OutlierVote{}
	}
	for _, name := range droplets {
		n.OutlierVotes[name] = vote
	}
}

func TestEjections(t *testing.T) {
	const gone, noted = "web-1 ejected for 30s", "; ejected web"
	ejection := func(in Input, since time.Duration, count int) *inventory.Ejection {
		e := &inventory.Ejection{Since: in.Now.Add(-since), Count: count, Reason: "errors"}
		e.Until = e.Since.Add(health.EjectionDuration(count))
		in.State.Droplets.Get("web-1").Ejection = e
		return e
	}
	for _, test := range []struct {
		name string
		size int
		set  func(Input)
		want string // what becomes of droplets, and conditions
	}{
		{"all that can compare it say so", 5, func(in Input) { vote(in, "lb-1", isOutlier, "web-1") }, gone + noted},
		{"two of three say so", 5, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			vote(in, "lb-2", isOutlier, "web-1")
			vote(in, "lb-3", isLike, "web-1")
		}, gone + noted},
		{"one of two says so", 5, func(in Input) { vote(in, "lb-1", isOutlier, "web-1"); vote(in, "lb-2", isLike, "web-1") }, ""},
		{"the others have not voted yet", 5, func(in Input) {
			first := isOutlier
			first.Rounds = 1
			vote(in, "lb-1", first, "web-1")
		}, ""},
		{"a node without HAProxy says so", 5, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			in.State.Nodes.Get("lb-1").HAProxy = "failed"
		}, ""},
		{"the pool is small", 4, func(in Input) { vote(in, "lb-1", isOutlier, "web-1") }, "; outliers web"},
		{"one of a tenth", 19, func(in Input) { vote(in, "lb-1", isOutlier, "web-1", "web-2") }, gone + noted + ", outliers web"},
		{"two are a tenth", 20, func(in Input) { vote(in, "lb-1", isOutlier, "web-1", "web-2") }, gone + ", web-2 ejected for 30s" + noted},
		{"errors are worse than slowness", 19, func(in Input) {
			slow := inventory.OutlierVote{Rounds: inventory.OutlierRounds, Measure: inventory.OutlierResponseTime, Value: 900, Others: 20}
			vote(in, "lb-1", slow, "web-0")
			vote(in, "lb-1", isOutlier, "web-1")
		}, gone + noted + ", outliers web"},
		{"another one is missing already", 6, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			for n := range in.State.Nodes.Values() {
				n.Servers = map[string]inventory.ServerState{"web-2": {Health: inventory.Down}}
			}
			in.State.Droplets.Get("web-2").UnhealthySince = in.Now
		}, "; outliers web"},
		{"it is a canary", 5, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			in.State.Pools.Get("web").Rollout = &inventory.RolloutPolicy{Canary: &inventory.Canary{}}
			in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutCanary, Since: in.Now})
			in.State.Droplets.Get("web-1").Generation = 2
		}, ""},
		{"protected", 5, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			in.State.Droplets.Get("web-1").Protected = true
		}, "; outliers web"},
		{"it is to be left", 5, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			in.State.Pools.Get("web").Healing = &inventory.Healing{Outliers: inventory.ActionNone}
		}, "; outliers web"},
		{"healing is off", 5, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			in.State.Pools.Get("web").Healing = &inventory.Healing{IsOff: true}
		}, ""},
		{"it is ejected", 5, func(in Input) { ejection(in, 20*time.Second, 1) }, noted},
		{"its time is over", 5, func(in Input) { ejection(in, 30*time.Second, 1) }, "web-1 readmitted after 1"},
		{"its third time is not over", 5, func(in Input) { ejection(in, 80*time.Second, 3) }, noted},
		{"it was ejected before", 5, func(in Input) {
			ejection(in, time.Minute, 2).Until = time.Time{}
			vote(in, "lb-1", isOutlier, "web-1")
		}, "web-1 ejected for 1m30s" + noted},
		{"it was ejected long ago", 5, func(in Input) { ejection(in, 10*time.Minute+30*time.Second, 1).Until = time.Time{} }, "web-1 forgiven"},
		{"most are down", 5, func(in Input) {
			ejection(in, 20*time.Second, 1)
			for n := range in.State.Nodes.Values() {
				n.Servers = map[string]inventory.ServerState{}
				for _, name := range []string{"web-0", "web-2", "web-3", "web-4"} {
					n.Servers[name] = inventory.ServerState{Health: inventory.Down}
				}
			}
		}, "web-1 readmitted after 1; healing web"},
		{"it is to be replaced", 5, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			in.State.Pools.Get("web").Healing = &inventory.Healing{Outliers: inventory.ActionReplace}
		}, gone + ", web-1 replaced by web-5" + noted + ", replaced web"},
		{"it is being replaced", 6, func(in Input) {
			ejection(in, time.Hour, 1)
			in.State.Pools.Get("web").Desired = 5
			in.State.Pools.Get("web").Healing = &inventory.Healing{Outliers: inventory.ActionReplace}
			next := in.State.Droplets.Get("web-5")
			next.Replaces, next.Served = "web-1", in.Now.Add(-10*time.Second)
		}, noted + ", replaced web"},
		{"it was replaced", 6, func(in Input) {
			ejection(in, time.Hour, 1)
			in.State.Pools.Get("web").Desired = 5
			in.State.Pools.Get("web").Healing = &inventory.Healing{Outliers: inventory.ActionReplace}
			next := in.State.Droplets.Get("web-5")
			next.Replaces, next.Served = "web-1", in.Now.Add(-time.Minute)
		}, "web-1 draining as outlier" + noted + ", replaced web"},
		{"those before it were replaced, too", 5, func(in Input) {
			vote(in, "lb-1", isOutlier, "web-1")
			in.State.Pools.Get("web").Healing = &inventory.Healing{Outliers: inventory.ActionReplace}
			ago := in.Now.Add(-time.Minute)
			in.State.Droplets.Get("web-1").Replacements = []time.Time{ago, ago, ago}
		}, gone + noted + ", healing web-1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := resting(test.size)
			test.set(in)
			d := Plan(in)
			if got := describeEjections(in, d); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// describeEjections says what a decision does with droplets that serve.
func describeEjections(in Input, d Decision) string {
	var out []string
	for _, g := range d.Groups {
		for _, w := range g.Writes {
			if w.Droplet == nil {
				continue
			}
			was, now := in.State.Droplets.Get(w.Droplet.Name), w.Droplet
			switch {
			case now.Replaces != "" && was == nil:
				out = append(out, now.Replaces+" replaced by "+now.Name)
			case was == nil:
			case now.Phase == inventory.Draining:
				out = append(out, now.Name+" draining as "+string(now.ReasonType))
			case now.Ejection == nil && was.Ejection != nil:
				out = append(out, now.Name+" forgiven")
			case now.IsEjected():
				out = append(out, fmt.Sprintf("%s ejected for %s", now.Name, now.Ejection.Until.Sub(now.Ejection.Since)))
			case was.IsEjected():
				out = append(out, fmt.Sprintf("%s readmitted after %d", now.Name, now.Ejection.Count))
			}
		}
	}
	got := strings.Join(out, ", ")
	if keys := notes(d); keys != "" {
		got += "; " + keys
	}
	return got
}

// votes is what each node says of the droplets that fail.
func (w *world) votes(s *inventory.State) map[string]inventory.OutlierVote {
	votes := map[string]inventory.OutlierVote{}
	for name, d := range s.Droplets.All() {
		if sim := w.droplets[d.ID]; sim != nil && sim.fails && d.Phase == inventory.Serving && !d.IsEjected() {
			votes[name] = isOutlier
		}
	}
	return votes
}

// TestEjectionsKeepCapacity: whatever else happens, at most a tenth of a pool's droplets is ejected, and no ejection lasts once
// the droplet answers well.
//
//test:tier full (slow)
func TestEjectionsKeepCapacity(t *testing.T) {
	need.Time(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.surge = 8
		if rapid.Bool().Draw(t, "outliers are replaced") {
			p := *w.State().Pools.Get("web")
			p.Healing = &inventory.Healing{Outliers: inventory.ActionReplace}
			w.Put(w.Keys.Pool("web"), p)
		}
		w.watch = func(in Input, d Decision) {
			w.checkReplacements(in, d)
			w.checkEjections(in, d)
		}
		w.scale("web", w.Number("at first", 3, 25))
		for range 20 {
			w.step()
		}
		actions := w.actions()
		maps.Copy(actions, map[string]func(){
			"droplets answer errors": func() {
				for _, id := range slices.Sorted(maps.Keys(w.droplets))[:w.Number("of droplets", 0, min(6, len(w.droplets)))] {
					w.droplets[id].fails = true
				}
			},
			"droplets recover": func() {
				for _, d := range w.droplets {
					d.fails = false
				}
			},
			"time passes without changes": func() {
				for range w.Number("steps", 5, 15) {
					w.step()
				}
			},
		})
		w.Repeat(w.step, actions)
		for _, d := range w.droplets {
			d.fails = false
		}
		w.converge()
		for range 20 {
			w.Pass(time.Minute)
			w.step()
		}
		for name, d := range w.State().Droplets.All() {
			if d.Ejection != nil {
				t.Fatalf("%s answers well and has %+v", name, d.Ejection)
			}
		}
	})
}

// checkEjections checks how many droplets a decision ejects.
func (w *world) checkEjections(in Input, d Decision) {
	next, isNew := in.State.Droplets, ""
	for _, g := range d.Groups {
		for _, write := range g.Writes {
			if n := write.Droplet; n != nil {
				if was := next.Get(n.Name); n.IsEjected() && n.Phase == inventory.Serving && !was.IsEjected() {
					isNew = n.Name
				}
				next.Set(n.Name, n)
			}
		}
	}
	if isNew == "" {
		return
	}
	nodes := observe.NewNodes(in.State)
	serving, ejected, down := 0, 0, 0
	for n := range next.Values() {
		switch {
		case n.Phase != inventory.Serving:
			continue
		case n.IsEjected():
			ejected++
		case nodes.HasQuorum(n, inventory.Down):
			down++
		}
		serving++
	}
	desired := in.State.Pools.Get("web").Desired
	if serving < 5 || ejected > max(1, serving/10) || serving-ejected-down < desired-max(1, desired/10) {
		w.T.Fatalf("%s is ejected: of %d droplets %d are, %d are down, and %d are wanted", isNew, serving, ejected, down, desired)
	}
}

// TestNewDropletsWithRamp: droplets that take the place of others, and canaries, get their share of requests in steps. Others
// are needed at once.
func TestNewDropletsWithRamp(t *testing.T) {
	hasRamp := func(in Input) (all []bool) {
		for _, g := range Plan(in).Groups {
			for _, w := range g.Writes {
				if w.Droplet != nil && w.Droplet.Mod == 0 {
					all = append(all, w.Droplet.HasRamp)
				}
			}
		}
		return all
	}
	in := resting(5)
	in.State.Pools.Get("web").Desired = 6
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 3, Phase: inventory.RolloutComplete})
	if got := hasRamp(in); !slices.Equal(got, []bool{false}) {
		t.Errorf("scaled out: %v", got)
	}
	in = resting(5)
	in.State.Pools.Get("web").Rollout = &inventory.RolloutPolicy{Canary: &inventory.Canary{}}
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 3, Phase: inventory.RolloutCanary, Since: in.Now})
	if got := hasRamp(in); !slices.Equal(got, []bool{true}) {
		t.Errorf("a canary: %v", got)
	}
	in = resting(5)
	in.State.Droplets.Get("web-1").UnhealthySince = in.Now.Add(-time.Hour)
	for n := range in.State.Nodes.Values() {
		n.Servers = map[string]inventory.ServerState{"web-1": {Health: inventory.Down}}
	}
	if got := hasRamp(in); !slices.Equal(got, []bool{true}) {
		t.Errorf("a replacement: %v", got)
	}
}
