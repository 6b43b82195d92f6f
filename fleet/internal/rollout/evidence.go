package rollout

import (
	"maps"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Evidence accumulates the nodes' samples for the guard, canaries and staged backends during a term. The zero value is empty.
type Evidence struct {
	watches  map[string]*release.Watch  // by pool
	canaries map[string]canaryEvidence  // by pool
	backends map[string]backendEvidence // by pool
	// beforeBackends is what the clients of each pool with a staged backend got before it.
	beforeBackends map[string]verdict.Counts

	moves         map[moveKey]*move
	backendChecks map[string]*backendCheck // by pool
	checked       inventory.Revision       // of the state for which both were selected
}

// Observe adds the samples in a state.
func (e *Evidence) Observe(s *inventory.State, now time.Time) {
	if e.canaries == nil {
		e.canaries, e.backends = map[string]canaryEvidence{}, map[string]backendEvidence{}
	}
	e.observeWatched(s, now)
	e.observeCanaries(s, now)
	e.observeBeforeBackends(s, now)
	e.observeStagedBackends(s, now)
}

// observeWatched adds the nodes' samples to the watch of each pool whose new droplets are judged by their requests.
func (e *Evidence) observeWatched(s *inventory.State, now time.Time) {
	known := e.watches
	e.watches = nil
	for p := range s.Pools.Values() {
		if !release.IsWatched(s, p) {
			continue
		}
		if e.watches == nil {
			e.watches = map[string]*release.Watch{}
		}
		e.watches[p.Name] = known[p.Name].Observe(s, p, now)
	}
}

// Watches returns the watches, by pool.
func (e *Evidence) Watches() map[string]*release.Watch { return e.watches }

// Canary returns the history of a pool's canary, and false if none has served yet.
func (e *Evidence) Canary(pool string) (analysis.History, bool) {
	h, ok := e.canaries[pool]
	return h.history, ok
}

// canaryEvidence is what was observed of a canary in one release.Period.
type canaryEvidence struct {
	period  string
	history analysis.History
}

// backendEvidence is what was observed since the first node applied a backend change.
type backendEvidence struct {
	applied   time.Time          // identifies the change
	downSince time.Time          // when droplets began to be down on that node alone; zero while none is
	history   verdict.Comparison // of the errors on that node, compared with those on the others
}

// firstNodeNumber stands for the first node in a history, in place of a canary's generation.
const firstNodeNumber = 1

// observeCanaries adds the nodes' samples to the history of each canary that serves.
func (e *Evidence) observeCanaries(s *inventory.State, now time.Time) {
	for pool, r := range s.Rollouts.All() {
		known := e.canaries[pool]
		delete(e.canaries, pool)
		switch {
		case !release.IsAnalyzed(r):
			continue
		case known.period == release.Period(r):
		case !release.ServesLatest(s, r):
			continue
		default:
			known = canaryEvidence{period: release.Period(r), history: release.BeginAnalysis(s, r, now)}
		}
		samples := make(map[string]inventory.PoolSample, s.Samples.Len())
		for node, of := range s.Samples.All() {
			if sample, ok := of.Pools[pool]; ok {
				samples[node] = comparableSample(s, pool, sample)
			}
		}
		known.history = known.history.Observe(now, samples)
		e.canaries[pool] = known
	}
	for pool := range e.canaries {
		if s.Rollouts.Get(pool) == nil {
			delete(e.canaries, pool)
		}
	}
}

// comparableSample drops response times in a pool with several variants, where they reflect sizes and regions rather than the template.
func comparableSample(s *inventory.State, pool string, sample inventory.PoolSample) inventory.PoolSample {
	if p := s.Pools.Get(pool); p == nil || len(p.Template.Variants) < 2 {
		return sample
	}
	sample.Generations = maps.Clone(sample.Generations)
	for number, generation := range sample.Generations {
		generation.ResponseTimes = nil
		sample.Generations[number] = generation
	}
	return sample
}

// observeBeforeBackends records the nodes' reports when a backend change is staged. Failures that a change may have caused must not pass
// for an outage before it, or before the next attempt.
func (e *Evidence) observeBeforeBackends(s *inventory.State, now time.Time) {
	const reportLife = time.Minute

	known := e.beforeBackends
	e.beforeBackends = map[string]verdict.Counts{}
	for pool, staged := range s.StagedBackends.All() {
		if !staged.IsPending() && now.Sub(staged.Reverted) >= reportLife {
			continue
		}
		if before, isKnown := known[pool]; isKnown {
			e.beforeBackends[pool] = before
			continue
		}

		unchanged := *s
		if !staged.Applied.IsZero() { // this leader is new
			unchanged.Nodes.Delete(staged.Node)
		}
		e.beforeBackends[pool] = verdict.ReportOf(&unchanged, pool).Counts()
	}
}

// observeStagedBackends compares each node that tests a backend change with the other nodes.
func (e *Evidence) observeStagedBackends(s *inventory.State, now time.Time) {
	maps.DeleteFunc(e.backends, func(pool string, known backendEvidence) bool {
		staged := s.StagedBackends.Get(pool)
		return !staged.IsPending() || !staged.Applied.Equal(known.applied)
	})
	for pool, staged := range s.StagedBackends.All() {
		if !staged.IsPending() || staged.Applied.IsZero() {
			continue
		}
		known, isKnown := e.backends[pool]
		if !isKnown {
			known = backendEvidence{applied: staged.Applied, history: verdict.Begin(now, firstNodeNumber)}
		}
		known.history = known.history.Observe(now, samplesByNode(s, staged))
		switch {
		case countDownOnFirst(s, staged) == 0:
			known.downSince = time.Time{}
		case known.downSince.IsZero():
			known.downSince = now
		}
		e.backends[pool] = known
	}
}

// samplesByNode converts a pool's samples for canary analysis, with the first node as the canary.
func samplesByNode(s *inventory.State, staged *inventory.StagedBackend) map[string]inventory.PoolSample {
	out := map[string]inventory.PoolSample{}
	for node, of := range s.Samples.All() {
		sample, isCounted := of.Pools[staged.Pool]
		if !isCounted {
			continue
		}
		total := verdict.WholePool(sample)
		total.ResponseTimes = nil // they depend on the node's region
		if serving.IsInMaintenance(s.Pools.Get(staged.Pool)) {
			total, sample.Epoch = inventory.GenerationSample{}, "maintenance"
		}
		sample.Generations = map[int64]inventory.GenerationSample{0: total}
		if node == staged.Node {
			sample.Generations = map[int64]inventory.GenerationSample{0: {}, firstNodeNumber: total}
		}
		out[node] = sample
	}
	return out
}

// countDownOnFirst counts the serving droplets that are down on the first node and up on most others.
func countDownOnFirst(s *inventory.State, staged *inventory.StagedBackend) (down int) {
	first := s.Nodes.Get(staged.Node)
	if first == nil || first.HAProxy != observe.HAProxyRunning {
		return 0
	}
	others := *s
	others.Nodes.Delete(staged.Node)
	nodes := observe.NewNodes(&others)
	for _, d := range s.PoolServers(staged.Pool) {
		if d.Phase == inventory.Serving && first.Health(d).Health == inventory.Down && nodes.HasQuorum(d, inventory.Up) {
			down++
		}
	}
	return down
}
