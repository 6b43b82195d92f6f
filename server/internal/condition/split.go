package condition

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// isBypassed reports whether no client depends on a pool: splits send them all elsewhere, or it is a target that no split names.
func isBypassed(st *inventory.State, p *inventory.Pool) bool {
	if _, isWholePool := routing.SplitRoutes(&p.PoolSpec); !isWholePool || !p.Backend.TargetOnly && len(p.Backend.Split) == 0 {
		return false
	}
	isKept := func(r inventory.PendingRoute) bool { return r.From == p.Name }
	for owner := range st.Pools.Values() {
		if p.Backend.TargetOnly && slices.ContainsFunc(owner.PendingRoutes, isKept) {
			return false
		}
		if len(owner.Backend.Split) == 0 || !slices.Contains(owner.SplitPools(), p.Name) {
			continue
		}
		if weights := owner.SplitWeights(); weights[p.Name] > 0 && !hasHealthyPool(st, weights) {
			return false
		}
	}
	return true
}

func hasHealthyPool(st *inventory.State, weights inventory.SplitWeights) bool {
	for pool := range weights {
		if serving, unhealthy := CountServing(st, pool); serving > unhealthy {
			return true
		}
	}
	return false
}

// ofShift returns a condition if the pool's latest shift recently failed its analysis, or its declared weights are not in effect yet.
func ofShift(st *inventory.State, p *inventory.Pool, now time.Time) []inventory.Condition {
	s := p.Shift
	if s != nil && s.IsHeld {
		if o := serving.CheckDeclared(st, p); o != nil {
			return []inventory.Condition{ofPool(condition.TrafficHeld, p.Name, s.Started,
				fmt.Sprintf("traffic stays with %s, because %s", s.Weights, o), o.Fix+", or change backend.split")}
		}
	}
	if s == nil || s.RollbackReason == "" || s.RollbackReason == serving.RollbackRequested {
		return nil
	}
	since := s.Started // only the event has the time of the rollback, and it may have been pruned
	for i := range st.Events {
		if e := &st.Events[i]; e.Type == condition.TrafficReverted && e.Pool == p.Name && e.Time.After(since) {
			since = e.Time
		}
	}
	if s.IsRollbackBlocked() {
		return []inventory.Condition{ofPool(condition.TrafficReverted, p.Name, since, serving.DescribeFailedShift(s),
			"repair the previous pool and run `doproxy traffic "+p.Name+" --rollback`, or confirm the current weights with `doproxy traffic`")}
	}
	if now.Sub(since) >= rollbackNotice {
		return nil
	}
	return []inventory.Condition{ofPool(condition.TrafficReverted, p.Name, since,
		serving.DescribeFailedShift(s), "fix the cause, then repeat `doproxy traffic`")}
}
