package shift

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// alone is the threshold of a step at 100%, which has no baseline. Its Span covers the whole window.
var alone = verdict.Threshold{Ratio: 0.05, MinFailures: 10, MinRequests: 5, Span: 24 * time.Hour}

// judge reports whether the current step has passed, or why it has failed.
func judge(v control.View, p *inventory.Pool, c *verdict.Comparison) (passed bool, failure string) {
	s, age := p.Shift, v.Now.Sub(c.Since)
	if o := serving.CheckPool(v.State, p.Name, s.Candidate); o != nil {
		return false, o.String()
	}
	if s.Weights[s.Candidate] == 100 {
		r := alone.Judge(c.Subject, v.Now)
		isSuspect := max(r.Counts.Ratio(), finished(v.State, p, c).Ratio()) > verdict.Gross.Ratio // the step waits for more requests
		if r.Verdict == verdict.Bad || verdict.Gross.Judge(c.Subject, v.Now).Verdict == verdict.Bad ||
			isSuspect && age >= time.Duration(s.Policy.Deadline) {
			return false, describeCounts(v.State, p, r.Counts)
		}
		return age >= time.Duration(s.Policy.Duration) && !isSuspect, ""
	}
	if r := verdict.Gross.Compare(c.Subject, c.Baseline, v.Now); r.Verdict == verdict.Bad {
		return false, describeCounts(v.State, p, r.Counts)
	}
	result := c.Judge(s.Policy, v.Now)
	for _, m := range result.Measures {
		if m.Verdict == inventory.VerdictFailed {
			return false, fmt.Sprintf("pool %s is worse: %s %.4g, baseline %.4g", s.Candidate, m.Name, m.Canary, m.Stable)
		}
	}
	if result.Verdict == inventory.VerdictInconclusive {
		return false, fmt.Sprintf("not enough data was collected within %s (--force skips the analysis)", s.Policy.Deadline)
	}
	return result.Verdict == inventory.VerdictPassed, ""
}

// awaitsResponses reports whether enough requests are open to fail the step. One that hangs counts as a success until its timeout.
func awaitsResponses(v control.View, s *inventory.Shift, c *verdict.Comparison) bool {
	target := v.State.Pools.Get(s.Candidate)
	if target == nil || v.Now.Sub(c.Since) >= release.TimeToFindHangs(target) {
		return false
	}
	return verdict.Counts{Requests: c.Canary.Requests, Failures: openRequests(v.State, s.Candidate)}.Ratio() >= alone.Ratio
}

// finished returns the step's requests without those that are still open.
func finished(st *inventory.State, p *inventory.Pool, c *verdict.Comparison) verdict.Counts {
	counts := verdict.Count(c.Canary)
	for of := range st.Samples.Values() {
		if of.Pools[p.Name].Split != nil { // split routes are counted from the access log, which has no open requests
			return counts
		}
	}
	counts.Requests = max(counts.Failures, counts.Requests-openRequests(st, p.Shift.Candidate))
	return counts
}

func openRequests(st *inventory.State, pool string) (waiting int64) {
	for of := range st.Samples.Values() {
		sample := of.Pools[pool]
		waiting += verdict.Waiting(analysis.Total(sample), sample) + int64(sample.Queued)
	}
	return waiting
}

func describeCounts(st *inventory.State, p *inventory.Pool, c verdict.Counts) string {
	text := fmt.Sprintf("pool %s failed %d of %d requests", p.Shift.Candidate, c.Failures, c.Requests)
	if addsAccessRules(st, p) {
		text += ", including those that its backend.access denied"
	}
	return text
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
	all, countsDenials := map[string]inventory.PoolSample{}, addsAccessRules(st, p)
	for node, of := range st.Samples.All() {
		merged := inventory.PoolSample{Time: of.Pools[p.Shift.Candidate].Time, Generations: map[int64]inventory.GenerationSample{0: {}}}
		for i, pool := range p.SplitPools() {
			sample, number := of.Pools[pool], int64(i)
			if len(sample.Generations) == 0 || p.Shift.Weights[pool] == 0 {
				continue
			}
			counted, source := verdict.WholePool(sample), "pool"
			if routes := of.Pools[p.Name].Split; routes != nil { // the pools' other routes are not comparable
				counted, source = routes[pool], "routes"
			} else if serving.IsInMaintenance(st.Pools.Get(pool)) { // the shift moves no client to this page
				counted, source = analysis.Total(sample), "servers"
			}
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
