package rollout

import (
	"maps"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Evidence accumulates the nodes' samples for the guard, canaries and staged backends during a term. The zero value is empty.
type Evidence struct {
	watches  map[string]*release.Watch // by pool
	canaries map[string]canaryEvidence // by pool
	backends map[string]backendTest    // by pool
	// beforeBackends is what the clients of each pool with a staged backend got before it.
	beforeBackends map[string]verdict.Counts

	moves   map[moveKey]*move
	checked inventory.Revision // of the state for which moves and the sides of backends were selected
}

// Observe adds the samples in a state.
func (e *Evidence) Observe(s *inventory.State, now time.Time) {
	if e.canaries == nil {
		e.canaries = map[string]canaryEvidence{}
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
