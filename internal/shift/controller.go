// Package shift analyzes each step of a traffic shift, and advances it or rolls it back. The steps are in the pool's record, so a new
// leader continues a shift. It repeats the analysis of the current step.
package shift

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// sampleInterval matches how often nodes write samples, which do not trigger a pass.
	sampleInterval = 2 * time.Second
	// candidate stands for the analyzed pool in a history, in place of a canary's generation.
	candidate = -1
	// A step at 100% has no baseline. It fails with at least minErrors errors that exceed maxErrorRatio.
	minErrors, maxErrorRatio = 10, 0.05
)

// step identifies one step of one shift.
type step struct {
	pool      string
	started   int64
	remaining int
}

type controller struct {
	keys      inventory.Keys
	histories map[step]analysis.History
}

// New returns the controller for one term of leadership.
func New(keys inventory.Keys) control.Controller {
	return control.Controller{
		Name: "shift", Plan: (&controller{keys: keys}).plan, CallTimeout: time.Second,
		IsUnused:    func(st *inventory.State) bool { return len(shifting(st)) == 0 },
		MinInterval: 200 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

func shifting(st *inventory.State) (pools []*inventory.Pool) {
	for p := range st.Pools.Values() {
		if p.Shift.IsActive() {
			pools = append(pools, p)
		}
	}
	return pools
}

func (c *controller) plan(v control.View) (plan control.Plan) {
	if v.State.Err != nil || !v.State.Listed {
		return plan
	}
	plan.Report = &control.Report{}
	known := c.histories
	c.histories = map[step]analysis.History{}
	for _, p := range shifting(v.State) {
		key := step{p.Name, p.Shift.Started.UnixNano(), len(p.Shift.Steps)}
		h, ok := known[key]
		if !ok {
			h = analysis.Begin(v.Now, candidate)
		}
		h = h.Observe(v.Now, samples(v.State, p))
		c.histories[key], plan.Next = h, v.Now.Add(sampleInterval)

		next, event := *p, inventory.Event{Type: EventShifted, Pool: p.Name}
		switch passed, failure := judge(v, p.Shift, &h); {
		case failure != "":
			next.Shift = p.Shift.RolledBack(failure)
			event.Type, event.Message = EventReverted, fmt.Sprintf("traffic was rolled back to %s: %s", next.Shift.Weights, failure)
		case passed && !IsPaused(v.State, p):
			next.Shift = new(*p.Shift)
			if next.Shift.Steps = p.Shift.Steps[1:]; next.Shift.IsActive() {
				next.Shift.Weights = next.Shift.Steps[0]
			}
			event.Message = fmt.Sprintf("pool %s passed its analysis; traffic goes to %s", p.Shift.Candidate, next.Shift.Weights)
		default:
			continue
		}
		group := control.Group{Events: []inventory.Event{event}}
		group.Writes.Add(inventory.Put(c.keys, &next))
		plan.Groups = append(plan.Groups, group)
	}
	return plan
}

// IsPaused reports whether a pause keeps the pool's shift from advancing. It can still be rolled back.
func IsPaused(st *inventory.State, p *inventory.Pool) bool { return st.Pause != nil || p.Paused != nil }

// IsHealthy reports whether a pool has a serving droplet that most nodes do not report as down.
func IsHealthy(st *inventory.State, pool string) bool {
	return slices.ContainsFunc(st.PoolServers(pool), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && st.CountDown(d) <= st.Nodes.Len()/2
	})
}

// judge reports whether the current step has passed, or why it has failed.
func judge(v control.View, s *inventory.Shift, h *analysis.History) (passed bool, failure string) {
	if !IsHealthy(v.State, s.Candidate) {
		return false, fmt.Sprintf("pool %s has no healthy droplet", s.Candidate)
	}
	if s.Weights[s.Candidate] == 100 {
		failed := max(h.Canary.ServerErrors, h.Canary.ConnectErrors, h.Canary.ResponseErrors)
		if failed >= minErrors && float64(failed) > maxErrorRatio*float64(h.Canary.Requests) {
			return false, fmt.Sprintf("pool %s failed %d of %d requests", s.Candidate, failed, max(failed, h.Canary.Requests))
		}
		return v.Now.Sub(h.Since) >= time.Duration(s.Policy.Duration), ""
	}
	result := h.Judge(s.Policy, v.Now)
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

// samples returns one sample per node, with each pool that has traffic as a generation.
func samples(st *inventory.State, p *inventory.Pool) map[string]inventory.PoolSample {
	all := map[string]inventory.PoolSample{}
	for node, of := range st.Samples.All() {
		merged := inventory.PoolSample{Time: of.Pools[p.Shift.Candidate].Time, Generations: map[int64]inventory.GenerationSample{0: {}}}
		for i, pool := range p.SplitPools() {
			sample, number := of.Pools[pool], int64(i)
			if len(sample.Generations) == 0 || p.Shift.Weights[pool] == 0 {
				continue
			}
			if pool == p.Shift.Candidate {
				number = candidate
			}
			merged.Epoch += pool + sample.Epoch
			merged.Generations[number] = analysis.Total(sample)
			if routes := of.Pools[p.Name].Split; routes != nil { // the pools' other routes are not comparable
				merged.Epoch += "/routes"
				merged.Generations[number] = routes[pool]
			}
		}
		all[node] = merged
	}
	return all
}
