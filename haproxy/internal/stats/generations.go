package stats

import (
	"maps"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// generationTotals adds up what was counted for the servers of one pool by the generation of the droplet.
type generationTotals struct {
	sums    map[int64]inventory.GenerationSample
	servers map[string]generationServer // that are droplets, by name
}

// generationServer is what of a server is in the sum of its generation.
type generationServer struct {
	generation int64
	counted    total
}

// AddGenerations gives the samples of pools that have a canary what was counted for each generation of their droplets, as of
// the last Update. Servers that never were among those of the configuration, such as the operator's own, do not count.
// times are the response times since the call before, by pool and server. Totals never go back.
func (c *Counters) AddGenerations(
	pools map[string]inventory.PoolSample, cfg *config.Config, times map[string]map[string]inventory.ResponseTimes,
) {
	before := c.generations
	paths := c.paths
	c.paths = nil
	c.generations = make(map[string]*generationTotals, len(cfg.Canaries))
	for _, name := range cfg.Canaries {
		sample, isCounted := pools[name]
		backend := config.FindBackend(cfg, name)
		if !isCounted || backend == nil {
			continue
		}
		g := before[name]
		if g == nil {
			g = &generationTotals{map[int64]inventory.GenerationSample{}, map[string]generationServer{}}
		}
		c.generations[name] = g
		g.update(backend, c.servers, times[name], paths)
		sample.Generations = maps.Clone(g.sums)
		pools[name] = sample
	}
}

func (g *generationTotals) update(
	backend *config.Backend, totals map[string]total, times map[string]inventory.ResponseTimes, paths serverPaths,
) {
	for i := range backend.Servers {
		s := &backend.Servers[i]
		generation := s.Generation
		if s.IsOnTrial {
			generation = release.TrialGeneration
		}
		g.servers[s.Name] = generationServer{generation, g.servers[s.Name].counted}
		if _, isKnown := g.sums[generation]; !isKnown { // each generation is in the result, without a request too
			g.sums[generation] = inventory.GenerationSample{}
		}
	}
	for name, s := range g.servers {
		now, isLeft := totals[backend.Name+"/"+name]
		sum := g.sums[s.generation]
		if isLeft {
			sum.Requests += now.Requests - s.counted.Requests
			sum.ServerErrors += now.judgedErrors() - s.counted.judgedErrors()
			sum.ConnectErrors += now.ConnectErrors - s.counted.ConnectErrors
			sum.ResponseErrors += now.ResponseErrors - s.counted.ResponseErrors
			sum.Unfinished += now.unfinished() - s.counted.unfinished()
			sum.Abandoned += now.abandoned - s.counted.abandoned
			sum.Neutral += now.neutral() - s.counted.neutral()
			sum.Stale += now.StaleErrors - s.counted.StaleErrors
			sum.Redundant += now.redundant() - s.counted.redundant()
		}
		if responses := times[name]; len(responses) > 0 {
			merged := inventory.ResponseTimes{} // the last result has the one before
			merged.Merge(sum.ResponseTimes)
			merged.Merge(responses)
			sum.ResponseTimes = merged
		}
		if failed := paths[backend.Name+"/"+name]; len(failed) > 0 {
			sum.FailingPaths = verdict.AddPaths(sum.FailingPaths, failed)
		}
		g.sums[s.generation], g.servers[name] = sum, generationServer{s.generation, now}
		if _, isWanted := config.FindServer(backend, name); !isLeft && !isWanted {
			delete(g.servers, name)
		}
	}
}
