package fleet

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

// canaryScene is a pool of three whose template has just changed, and whose policy has a canary.
func canaryScene(t *testing.T) *scene {
	t.Helper()
	s := newScene(inventory.Serving)
	s.pool.Created, s.pool.Template.Image = noon.Add(-time.Hour), "debian-12-x64"
	s.pool.Rollout = &inventory.RolloutPolicy{Canary: new(inventory.Canary)}
	for d := range s.State.Droplets.Values() {
		d.TemplateHash = s.pool.Template.Hash()
	}
	next := *s.pool
	next.Template.Image = "debian-13-x64"
	start := release.Begin(s.State, release.Intent{Pool: &next}, noon.Add(-time.Minute))
	s.State.Pools.Set("web", start.Pool)
	s.pool = start.Pool
	s.State.Rollouts.Set("web", start.Rollout)
	for _, g := range start.Generations() {
		s.State.Generations.Set(inventory.GenerationName("web", g.Number), g)
	}
	if start.Rollout.Phase != inventory.RolloutCanary {
		t.Fatalf("the rollout is %s", start.Rollout.Phase)
	}
	return s
}

// images returns what the droplets are made from that a decision requests.
func images(d Decision) string {
	var all []string
	for _, g := range d.Groups {
		for _, c := range g.Creates {
			all = append(all, strings.Join(c.Names, " ")+" from "+c.Template.Image)
		}
	}
	return strings.Join(all, "; ")
}

func TestCanaryIsOneMore(t *testing.T) {
	s := canaryScene(t)
	if got := images(Plan(s.Input)); got != "web-3 from debian-13-x64" {
		t.Errorf("requested: %s", got)
	}
	s.d.Generation, s.d.TemplateHash = 2, s.pool.Template.Hash() // it is the canary
	if got := images(Plan(s.Input)); got != "web-3 from debian-12-x64" {
		t.Errorf("requested beside a canary: %s", got)
	}
}

// TestCanaryFault: a canary that cannot even serve is taken back without a comparison.
func TestCanaryFault(t *testing.T) {
	for name, set := range map[string]func(*scene){
		"its image is refused": func(s *scene) {
			s.pool.RefusedField, s.pool.Reason, s.pool.Failures = "template.image", "no such image", 1
		},
		"it never became healthy": func(s *scene) {
			s.d.Phase, s.d.ReasonType, s.d.Reason = inventory.Deleting, inventory.ReasonUnhealthy, "not healthy within 10m0s"
		},
		"it is down": func(s *scene) {
			s.sees(3, inventory.ServerState{Health: inventory.Down})
			s.d.UnhealthySince = noon.Add(-time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := canaryScene(t)
			s.d.Generation, s.d.TemplateHash = 2, s.pool.Template.Hash()
			set(s)
			for _, g := range Plan(s.Input).Groups {
				if len(g.Writes) < 4 || g.Writes[0].Pool == nil || g.Writes[0].Pool.Template.Image != "debian-12-x64" {
					continue
				}
				if r := g.Writes[1].Rollout; r.Generation != 3 || r.Phase == inventory.RolloutCanary || g.Writes[0].Pool.Failures != 0 {
					t.Errorf("the pool is %s, the rollout %s", dump(g.Writes[0].Pool), dump(r))
				}
				return
			}
			t.Error("the template stays")
		})
	}
}

// serve counts the requests that nodes have sent to the droplets of each generation, and one in five answers of an application
// that is bad is an error.
func (w *world) serve(seconds int) {
	r := w.State().Rollouts.Get("web")
	if r == nil || r.Phase != inventory.RolloutCanary {
		return
	}
	for _, node := range w.nodes {
		if w.totals[node] == nil {
			w.totals[node] = map[int64]inventory.GenerationSample{}
		}
		for d := range w.State().Droplets.Values() {
			if d.Phase != inventory.Serving || w.droplets[d.ID] == nil {
				continue
			}
			generation := max(1, d.Generation)
			total := w.totals[node][generation]
			total.Requests += int64(20 * seconds)
			if d.Image == "bad" {
				total.ServerErrors += int64(4 * seconds)
			}
			w.totals[node][generation] = total
		}
		w.Put(w.Keys.Samples(node), inventory.Samples{Node: node, Pools: map[string]inventory.PoolSample{
			"web": {Time: w.Now, Epoch: "1", Generations: maps.Clone(w.totals[node])}}})
	}
}

// hasLostBaseline reports whether the canary of a bad template has just ended, and every old droplet has died.
func hasLostBaseline(st *inventory.State, previous *inventory.Rollout) bool {
	r := st.Rollouts.Get("web")
	hasEnded := release.AwaitsCanary(previous) && !release.AwaitsCanary(r)
	if !hasEnded || st.Pools.Get("web").Template.Image != "bad" {
		return false
	}
	return !slices.ContainsFunc(st.PoolDroplets("web"), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && d.Generation != r.Generation
	})
}

// TestCanaryDecides lets everything go wrong while templates change: a bad one never gets beyond its canary, and comes back
// by itself, a good one gets everywhere.
//
//test:tier full (slow)
func TestCanaryDecides(t *testing.T) {
	need.Time(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.surge, w.totals = 10, map[string]map[int64]inventory.GenerationSample{}
		p := *w.State().Pools.Get("web")
		p.Rollout = &inventory.RolloutPolicy{Canary: &inventory.Canary{Duration: inventory.Duration(30 * time.Second)}}
		p.Template.Image, p.Desired = "good", w.Number("droplets", 2, 12)
		w.Put(w.Keys.Pool("web"), p)
		wasUnjudged := false // a bad template had no droplet to compare a canary with
		var previous *inventory.Rollout
		step := func() {
			w.step()
			w.serve(3)
			wasUnjudged = wasUnjudged || hasLostBaseline(w.State(), previous)
			previous = w.State().Rollouts.Get("web")
		}
		for range 40 {
			step()
		}
		actions := w.faults()
		actions["the template changes"] = func() {
			next := *w.State().Pools.Get("web")
			next.Template.Image = controltest.Pick(w.World, "image", "good", "bad", "better")
			if start := release.Begin(w.State(), release.Intent{Pool: &next}, w.Now); start.Rollout != nil {
				wasUnjudged = wasUnjudged || next.Template.Image == "bad" && start.Rollout.Phase != inventory.RolloutCanary
				w.Put(w.Keys.Pool("web"), *start.Pool)
				w.Put(w.Keys.Rollout("web"), start.Rollout)
				for _, g := range start.Generations() {
					w.Put(w.Keys.Generation("web", g.Number), g)
				}
			}
		}
		actions["time passes"] = func() {
			for range w.Number("steps", 5, 60) {
				step()
			}
		}
		w.Repeat(func() {
			step()
			bad := 0
			for d := range w.State().Droplets.Values() {
				if r := w.State().Rollouts.Get("web"); r != nil && r.Phase == inventory.RolloutCanary && d.Generation == r.Generation && d.Image == "bad" && !d.Phase.Leaving() {
					bad++
				}
			}
			if bad > 1 {
				t.Fatalf("%d droplets are of a template that no canary has passed", bad)
			}
		}, actions)
		w.Calm()
		clear(w.lags)
		w.sick, w.settings.VanishGuard = 0, -1
		for _, d := range w.droplets {
			d.sick = false
		}
		for i := 0; i < 1200 && !w.isRolledOut(); i++ {
			w.Pass(2 * time.Second)
			step()
			if r := w.State().Rollouts.Get("web"); r != nil && r.Paused != nil { // too little was known when its deadline came
				next := *r
				next.Paused, next.Since, next.History = nil, w.Now, nil
				w.Put(w.Keys.Rollout("web"), next)
			}
			if p := *w.State().Pools.Get("web"); !p.Stopped.IsZero() {
				p.ClearFailures()
				w.Put(w.Keys.Pool("web"), p)
			}
		}
		if image := w.State().Pools.Get("web").Template.Image; image == "bad" && !wasUnjudged || !w.isRolledOut() {
			t.Fatalf("the pool's image is %s, its rollout %s, its record %s, its generations %s", image, dump(w.State().Rollouts.Get("web")), dump(w.State().Pools.Get("web")), dump(w.State().PoolGenerations("web")))
		}
		for g := range w.State().Generations.Values() {
			if (g.Trigger == inventory.TriggerRevert) != (g.Restored > 0) {
				t.Fatalf("a generation does not say whose template it has: %s", dump(g))
			}
		}
	})
}

// TestCanaryOfAnotherVariant: what a canary's droplet is slower by may be its size or its region.
func TestCanaryOfAnotherVariant(t *testing.T) {
	for _, isMixed := range []bool{false, true} {
		s := canaryScene(t)
		if isMixed {
			s.pool.Template.Variants = mixedTemplate().Variants
		}
		s.d.Generation = 2
		for seconds := range 300 {
			requests := int64(1000 * (seconds + 1))
			s.State.Samples.Set("lb-1", &inventory.Samples{Node: "lb-1", Pools: map[string]inventory.PoolSample{"web": {
				Time: noon.Add(time.Duration(seconds) * time.Second), Epoch: "1", Generations: map[int64]inventory.GenerationSample{
					1: {Requests: requests, ResponseTimes: inventory.ResponseTimes{20: requests}},
					2: {Requests: requests, ResponseTimes: inventory.ResponseTimes{60: requests}},
				},
			}}})
			s.Facts.Observe(s.State, noon.Add(time.Duration(seconds)*time.Second))
			s.evidence.Observe(s.State, noon.Add(time.Duration(seconds)*time.Second))
		}
		policy := s.pool.Rollout.WithDefaults().Canary
		want := map[bool]inventory.Verdict{false: inventory.VerdictFailed, true: inventory.VerdictPassed}[isMixed]
		history, _ := s.evidence.Canary("web")
		if got := history.Judge(*policy, noon.Add(5*time.Minute)); got.Verdict != want {
			t.Errorf("several variants %t: %+v", isMixed, got)
		}
	}
}
