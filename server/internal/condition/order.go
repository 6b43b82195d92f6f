package condition

import (
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/model/job"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// DelayingFirst sorts first the conditions that keep a pool from its desired size, because progress views show only one. A waiting
// rebalance is relevant only to a rebalance operation.
func DelayingFirst(conditions []inventory.Condition, kind string) (sorted []inventory.Condition) {
	var symptoms, others []inventory.Condition
	for _, c := range slices.DeleteFunc(slices.Clone(conditions), isOfApplication) {
		switch c.Type {
		case fleet.EventRebalanceWaiting:
			if kind == api.OperationRebalance {
				others = append(others, c)
			}
		case fleet.EventRegionOutage, fleet.EventRegionBack, fleet.EventVariantRefused:
			others = append(others, c)
		case fleet.EventRolloutStalled, fleet.EventCheckFailing: // a limit says more about why droplets are missing
			symptoms = append(symptoms, c)
		default:
			sorted = append(sorted, c)
		}
	}
	return slices.Concat(sorted, symptoms, others)
}

// OutageFirst sorts first the outage that a rollout waits for, because the other conditions of its pool are symptoms of it.
func OutageFirst(all []inventory.Condition) []inventory.Condition {
	i := slices.IndexFunc(all, func(c inventory.Condition) bool { return c.Type == release.EventOutage })
	if i < 0 {
		return all
	}
	return slices.Concat(all[i:i+1], all[:i], all[i+1:])
}

// isOfApplication reports whether a condition is about work inside of containers, which delays no operation.
func isOfApplication(c inventory.Condition) bool {
	switch c.Type {
	case release.EventOutOfMemory, release.EventFrequentExits, release.EventKilled, job.EventFailed, job.EventMissed, job.EventLeftProcesses:
		return true
	}
	return false
}

// TrialBackoffLast moves a pool's backoff to the end of its conditions if that only delays a generation which the pool can do without.
func TrialBackoffLast(st *inventory.State, p *inventory.Pool, all []inventory.Condition) []inventory.Condition {
	i := slices.IndexFunc(all, func(c inventory.Condition) bool { return c.Type == inventory.EventPoolBackoff })
	if i < 0 || release.HoldsGrowthBack(st, p) {
		return all
	}
	return slices.Concat(all[:i], all[i+1:], all[i:i+1])
}
