package condition

import (
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// DelayingFirst sorts first the conditions that keep a pool from its desired size, because progress views show only one. A waiting
// rebalance is relevant only to a rebalance operation.
func DelayingFirst(conditions []inventory.Condition, kind string) (sorted []inventory.Condition) {
	var vague, background []inventory.Condition
	for _, c := range conditions {
		if c.Type == condition.RebalanceWaiting && kind != api.OperationRebalance {
			continue
		}
		switch condition.Of(c.Type).Progress {
		case condition.Blocking, condition.Concurrent:
			sorted = append(sorted, c)
		case condition.Vague:
			vague = append(vague, c)
		case condition.Background:
			background = append(background, c)
		}
	}
	return slices.Concat(sorted, vague, background)
}

// OutageFirst sorts first the outage that a rollout waits for, because it cannot continue until that ends.
func OutageFirst(all []inventory.Condition) []inventory.Condition {
	i := slices.IndexFunc(all, func(c inventory.Condition) bool { return c.Type == condition.RolloutOutage })
	if i < 0 {
		return all
	}
	return slices.Concat(all[i:i+1], all[:i], all[i+1:])
}

// TrialBackoffLast moves a pool's backoff to the end of its conditions if that only delays a generation which the pool can do without.
func TrialBackoffLast(st *inventory.State, p *inventory.Pool, all []inventory.Condition) []inventory.Condition {
	i := slices.IndexFunc(all, func(c inventory.Condition) bool { return c.Type == inventory.EventPoolBackoff })
	if i < 0 || release.HoldsGrowthBack(st, p) {
		return all
	}
	return slices.Concat(all[:i], all[i+1:], all[i:i+1])
}
