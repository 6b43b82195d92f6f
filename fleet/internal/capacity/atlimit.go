package capacity

import (
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/event"
)

// removeFirstFix lets a rollout proceed without room for another droplet.
const removeFirstFix = "set rollout.max_surge to 0 and rollout.max_unavailable to 1 to remove each droplet before its " +
	"replacement is created"

// IsAtLimit reports whether a limit of the account or the cluster keeps a pool below its desired size during a rollout, even after all
// kept droplets and its own draining ones are gone.
func IsAtLimit(p *draft.Pool, usage *Usage) bool {
	if !p.IsRolling() {
		return false
	}
	if isAccountFull(p, usage) {
		return true
	}
	_, price, isPriced := cheapestOf(p.View, p.GrowthVariants())
	room, limit := limitHeadroom(p.View.Limits(), usage.Usage, price)
	isCostUnknown := !isPriced || usage.Unpriced != ""
	if limit == LimitCostHourly && isCostUnknown {
		return false
	}
	keptByOthers := usage.kept - countYielding(p)
	return room < p.Record().Desired-p.Count().Existing-keptByOthers
}

// isAccountFull reports whether DigitalOcean has rejected a droplet that the pool still waits for, and no kept one can make room.
func isAccountFull(p *draft.Pool, usage *Usage) bool {
	if usage.kept > 0 {
		return false
	}
	return slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool {
		isRetried := m.ID == 0 && cloud.IsDropletLimit(p.Record().Reason)
		wasRejected := isRejectedByAccount(m) || isRetried
		return wasRejected && m.IsStaying()
	})
}

// needsSurge reports whether a rollout can replace a droplet only by creating another one first.
func (gr *grower) needsSurge() bool {
	p := gr.pool
	if !p.IsRolling() || len(gr.demand.candidates) == 0 {
		return false
	}
	attainable := gr.demand.target.Desired(p.Pool) - gr.demand.target.Unattainable
	return p.RolloutPolicy.MaxUnavailable.Of(attainable) == 0
}

// reportFullAccount says how a rollout that has no room in the account can proceed.
func (gr *grower) reportFullAccount() {
	p := gr.pool
	if !gr.needsSurge() || !isAccountFull(p.Pool, gr.usage) {
		return
	}
	message := "pool " + p.Name() + ": the rollout waits, because the account has reached its droplet limit"
	gr.notes.AddCondition("account "+p.Name(), event.LimitAccount, p.Name(), "", message).Fix =
		"request a higher limit from DigitalOcean, or " + removeFirstFix + ", and run `doproxy apply`"
}
