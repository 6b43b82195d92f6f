package trial

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// oldKey and newKey stand for the two sides among the generations of a sample.
const oldKey, newKey = 0, 1

// Samples are the nodes' latest totals, divided between the two sides of a change.
type Samples struct {
	byNode map[string]inventory.PoolSample
	// open and oldOpen are the requests that await a response, including those from under an earlier leader.
	open, oldOpen int64
	// The paths are those of the new side.
	failingPaths, abandonedPaths []string
}

// Observe adds what the nodes have counted since their previous samples.
func (t *Trial) Observe(s Samples, now time.Time) {
	t.clients = t.clients.Observe(now, s.byNode)
	t.latest = s
	if !t.HasStarted() {
		t.openBefore = max(t.openBefore, s.oldOpen)
	}
}

func (s *Samples) add(node string, at time.Time, epoch string, latest, old inventory.GenerationSample) {
	if s.byNode == nil {
		s.byNode = map[string]inventory.PoolSample{}
	}
	sides := map[int64]inventory.GenerationSample{newKey: latest, oldKey: old}
	s.byNode[node] = inventory.PoolSample{Time: at, Epoch: epoch, Generations: sides}
}

// ByGeneration returns the samples of a pool whose new side is some of its generations.
func ByGeneration(st *inventory.State, pool string, isNew func(generation int64) bool) Samples {
	s := Samples{failingPaths: verdict.FailingPaths(st, pool, isNew), abandonedPaths: verdict.AbandonmentOf(st, pool).Paths}
	for node, of := range st.Samples.All() {
		sample := of.Pools[pool]
		if len(sample.Generations) == 0 {
			continue
		}

		latest, old := SplitGenerations(sample, isNew)
		s.add(node, sample.Time, sample.Epoch, latest, old)
		open := verdict.Waiting(latest, sample)
		s.open += open
		s.oldOpen += min(verdict.Waiting(old, sample), int64(sample.InFlight)-open)
	}
	return s
}

// OfFirstRelease returns the samples of a pool that has only a new side. One without generations is from before its first request.
func OfFirstRelease(st *inventory.State, pool string) Samples {
	s := Samples{failingPaths: verdict.FailingPaths(st, pool, nil)}
	for node, of := range st.Samples.All() {
		if sample, isCounted := of.Pools[pool]; isCounted {
			s.add(node, sample.Time, sample.Epoch, analysis.Total(sample), inventory.GenerationSample{})
		}
	}
	return s
}

// SplitGenerations returns the totals of a sample's new generations, and of its others.
func SplitGenerations(sample inventory.PoolSample, isNew func(generation int64) bool) (latest, old inventory.GenerationSample) {
	for generation, counts := range sample.Generations {
		if isNew(generation) {
			latest = analysis.Sum(latest, counts)
		} else {
			old = analysis.Sum(old, counts)
		}
	}
	return latest, old
}

// ByNode returns the samples of a pool whose new side is its clients on some nodes.
func ByNode(st *inventory.State, pool string, isNew func(node string) bool) Samples {
	s := Samples{failingPaths: verdict.ReportedPaths(st, pool), abandonedPaths: verdict.AbandonmentOf(st, pool).Paths}
	for node, of := range st.Samples.All() {
		sample, isCounted := of.Pools[pool]
		if !isCounted {
			continue
		}
		if serving.IsInMaintenance(st.Pools.Get(pool)) {
			sample = inventory.PoolSample{Time: sample.Time, Epoch: "maintenance"}
		}

		total := wholePool(sample)
		total.ResponseTimes = nil // they depend on the node's region
		if isNew(node) {
			s.add(node, sample.Time, sample.Epoch, total, inventory.GenerationSample{})
			s.open += waiting(sample)
		} else {
			s.add(node, sample.Time, sample.Epoch, inventory.GenerationSample{}, total)
			s.oldOpen += waiting(sample)
		}
	}
	return s
}

// ByPool returns the samples of a pool's split, whose new side is the candidate of its shift.
func ByPool(st *inventory.State, p *inventory.Pool) Samples {
	candidate := p.Shift.Candidate
	s := Samples{failingPaths: verdict.FailingPaths(st, candidate, nil), abandonedPaths: verdict.AbandonmentOf(st, candidate).Paths}
	if p.Backend.HasRouteSplit() {
		s.failingPaths = verdict.FailingSplitPaths(st, p.Name, candidate)
	}

	for node, of := range st.Samples.All() {
		var latest, old inventory.GenerationSample
		var epochs []string
		for _, pool := range p.SplitPools() {
			sample := of.Pools[pool]
			if len(sample.Generations) == 0 || p.Shift.Weights[pool] == 0 {
				continue
			}

			counted, source := countPool(st, p, pool, of)
			epochs = append(epochs, pool, sample.Epoch, source)
			if pool == candidate {
				latest = counted
				s.open += waiting(sample)
			} else {
				old = analysis.Sum(old, counted)
				s.oldOpen += waiting(sample)
			}
		}
		s.add(node, of.Pools[candidate].Time, strings.Join(epochs, " "), latest, old)
	}
	return s
}

// countPool returns the requests to one pool of p's split that its shift compares, and a name for their source.
func countPool(st *inventory.State, p *inventory.Pool, pool string, of *inventory.Samples,
) (counted inventory.GenerationSample, source string) {
	sample := of.Pools[pool]
	switch routes := of.Pools[p.Name].Split; {
	case routes != nil: // the pools' other routes are not comparable
		counted, source = routes[pool], "routes"
	case serving.IsInMaintenance(st.Pools.Get(pool)): // the shift moves no client to this page
		counted, source = analysis.Total(sample), "servers"
	default:
		counted, source = wholePool(sample), "pool"
	}

	if pool == p.Shift.Candidate && AddsAccessRules(st, p) {
		counted.Requests += sample.Denied
		counted.ServerErrors += sample.Denied
		source += "+denials"
	}
	return counted, source
}

// wholePool returns what a pool's clients got. A request without a response is no success, however soon its client has left.
func wholePool(sample inventory.PoolSample) inventory.GenerationSample {
	ofServers := analysis.Total(sample)
	counted := verdict.WholePool(sample)
	counted.Abandoned = ofServers.Abandoned
	counted.Unfinished = ofServers.Unfinished + int64(sample.Queued)
	return counted
}

func waiting(sample inventory.PoolSample) int64 {
	return verdict.Waiting(analysis.Total(sample), sample) + int64(sample.Queued)
}

// AddsAccessRules reports whether a pool's shift moves clients behind an access rule that did not apply to them before. Requests that
// the candidate denies then count as its failures.
func AddsAccessRules(st *inventory.State, p *inventory.Pool) bool {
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
