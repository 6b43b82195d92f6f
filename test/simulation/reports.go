package simulation

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// checkReportedDown: while all load balancers and droplets have been well for some time, doproxy says of none that it is down.
// w.mu is held.
func (w *world) checkReportedDown(state *inventory.State, p *poolModel) {
	now := time.Now()
	isAiling := func(d *inventory.Droplet) bool {
		_, answers := w.serving[int(d.ID)]
		if answers && now.Sub(w.sickened[int(d.ID)]) <= lookEvery*requestEvery {
			answers, w.reached[BriefSickness] = false, w.reached[BriefSickness] || !d.UnhealthySince.IsZero()
		}
		return d.Phase == inventory.Serving && (!answers || !w.isReachedByMost(d.Name))
	}
	isAway := func(n *agenttest.Node) bool { return now.Before(w.away.end(n)) }
	droplets := state.PoolDroplets(p.name)
	if len(w.refusing) > 0 || now.Sub(w.restored) < steady || slices.ContainsFunc(droplets, isAiling) ||
		slices.ContainsFunc(w.CurrentNodes(), isAway) {
		p.ailed = now
	}
	var conditions []inventory.Condition
	if state.Report != nil {
		conditions = state.Report.Conditions
	}
	held := slices.IndexFunc(conditions, func(c inventory.Condition) bool { return c.Type == condition.HealingHeld && c.Pool == p.name })
	isNew := !p.isHealingHeld
	p.isHealingHeld = held >= 0
	if now.Sub(p.ailed) < steady {
		return
	}
	for _, d := range droplets {
		if d.Phase == inventory.Serving && !d.UnhealthySince.IsZero() {
			w.failf("%s is on record as down, and all is well", d.Name)
			p.ailed = now
		}
	}
	if isNew && p.isHealingHeld { // it stands for some minutes after droplets went down again and again
		w.failf("all is well, and doproxy reports: %s", conditions[held].Message)
	}
}
