package shift

import (
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// candidate stands for the analyzed pool in a sample, in place of a canary's generation.
const candidate = -1

// openRequests returns how many requests to some pools await their response.
func openRequests(st *inventory.State, pools ...string) (open int64) {
	for of := range st.Samples.Values() {
		for _, pool := range pools {
			open += waiting(of.Pools[pool])
		}
	}
	return open
}

func waiting(sample inventory.PoolSample) int64 {
	return verdict.Waiting(analysis.Total(sample), sample) + int64(sample.Queued)
}

// failingPaths returns the paths at which the candidate of a pool's shift has failed most often.
func failingPaths(st *inventory.State, p *inventory.Pool) []string {
	if p.Backend.HasRouteSplit() {
		return verdict.FailingSplitPaths(st, p.Name, p.Shift.Candidate)
	}
	return verdict.FailingPaths(st, p.Shift.Candidate, nil)
}

// addsAccessRules reports whether a shift moves clients behind an access rule that did not apply to them before.
func addsAccessRules(st *inventory.State, p *inventory.Pool) bool {
	rulesOf := func(name string) []inventory.AccessRule {
		if pool := st.Pools.Get(name); pool != nil {
			return slices.Concat(p.Backend.Access, pool.Backend.Access)
		}
		return nil
	}
	for _, rule := range rulesOf(p.Shift.Candidate) {
		for pool := range p.Shift.Previous {
			if !slices.ContainsFunc(rulesOf(pool), func(r inventory.AccessRule) bool { return reflect.DeepEqual(r, rule) }) {
				return true
			}
		}
	}
	return false
}

// samples returns one sample per node, with each pool that has traffic as a generation.
func samples(st *inventory.State, p *inventory.Pool) map[string]inventory.PoolSample {
	all := map[string]inventory.PoolSample{}
	countsDenials := addsAccessRules(st, p)
	for node, of := range st.Samples.All() {
		merged := inventory.PoolSample{Time: of.Pools[p.Shift.Candidate].Time, Generations: map[int64]inventory.GenerationSample{0: {}}}
		for i, pool := range p.SplitPools() {
			sample := of.Pools[pool]
			if len(sample.Generations) == 0 || p.Shift.Weights[pool] == 0 {
				continue
			}
			counted, source := countPool(st, pool, sample, of.Pools[p.Name].Split)
			number := int64(i)
			if pool == p.Shift.Candidate {
				number = candidate
			}
			if number == candidate && countsDenials {
				counted.Requests += sample.Denied
				counted.ServerErrors += sample.Denied
				source += "+denials"
			}
			merged.Epoch += pool + sample.Epoch + source
			merged.Generations[number] = counted
		}
		all[node] = merged
	}
	return all
}

// countPool returns the requests of a pool that a shift compares, and a name for their source. routes has the counts of a split that covers
// only some routes, or is nil.
func countPool(
	st *inventory.State, pool string, sample inventory.PoolSample, routes map[string]inventory.GenerationSample,
) (counted inventory.GenerationSample, source string) {
	if routes != nil { // the pools' other routes are not comparable
		return routes[pool], "routes"
	}
	if serving.IsInMaintenance(st.Pools.Get(pool)) { // the shift moves no client to this page
		return analysis.Total(sample), "servers"
	}

	// A request without a response is no success, however soon its client has left.
	ofServers := analysis.Total(sample)
	counted = verdict.WholePool(sample)
	counted.Abandoned = ofServers.Abandoned
	counted.Unfinished = ofServers.Unfinished + int64(sample.Queued)
	return counted, "pool"
}
