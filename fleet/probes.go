package fleet

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// planProbes adds the probes that changes need to a plan. Rollouts come first, so that many route moves cannot delay their droplets.
func (c *controller) planProbes(plan *control.Plan, s *inventory.State, now time.Time) {
	if c.Probe != nil {
		for pool, w := range lists.ByKey(c.evidence.Watches()) {
			c.Probes.Plan(plan, w.ProbeNeed(s, s.Pools.Get(pool), now), c.Probe, now)
		}
	}
	for need := range c.evidence.CheckNeeds() {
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
