package capacity

import (
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
)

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
