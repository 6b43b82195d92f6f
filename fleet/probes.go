package fleet

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// decisionInterval is the least time between two decisions about the same state while many moves are probed.
const decisionInterval = 500 * time.Millisecond

// planOnlyProbes returns a plan without a decision, and whether that is enough for now. A server that many pools share gets their probes
// one by one, and a decision about all pools after each would take quadratic time.
func (c *controller) planOnlyProbes(v control.View) (plan control.Plan, isEnough bool) {
	plan.Next = c.decided.Add(decisionInterval)
	isDecisionDue := v.State != c.state || !v.Now.Before(plan.Next)
	if isDecisionDue || !c.evidence.IsProbingManyMoves() {
		return control.Plan{}, false
	}

	c.planProbes(&plan, v.State, v.Now)
	return plan, true
}

// planProbes adds the probes that changes need to a plan. Rollouts come first, so that many route moves cannot delay their droplets.
func (c *controller) planProbes(plan *control.Plan, s *inventory.State, now time.Time) {
	if c.Probe != nil {
		for pool, w := range lists.ByKey(c.evidence.Watches()) {
			c.Probes.Plan(plan, w.ProbeNeed(s, s.Pools.Get(pool), now), c.Probe, now)
		}
	}
	for _, need := range c.evidence.CheckNeeds(now) {
		c.Probes.Plan(plan, need, c.ProbeChange, now)
	}
}

// logCalls returns the calls that read the log of a release whose requests fail.
func (c *controller) logCalls(s *inventory.State, now time.Time) (all []control.Call) {
	for pool, w := range c.evidence.Watches() {
		if d := w.DueLog(s, s.Pools.Get(pool), now); d != nil && c.ReadLog != nil {
			all = append(all, control.NewCall("read application log", w.StartLog,
				func(ctx context.Context) ([]string, error) { return c.ReadLog(ctx, s, d), nil },
				func(a control.Answer[[]string]) { w.EndLog(a.Value, a.Ended) }, "droplet", d.Name))
		}
	}
	return all
}
