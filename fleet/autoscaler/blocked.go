package autoscaler

import (
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// blocked returns why nothing may be removed from a pool now; empty if something may be. Every other reason
// belongs here: a rollout, say, or droplets that are being replaced.
func (p *pool) blocked(v control.View, record *inventory.Pool, isHeld bool) string {
	if autoscale.FollowsLoad(record) {
		if reason := p.blockedByLoad(v, record); reason != "" {
			return reason
		}
	}
	switch {
	case v.State.Pause != nil || record.Paused != nil:
		return autoscale.BlockedPaused
	case isHeld:
		return autoscale.BlockedHeld
	case !record.RestoredAt.IsZero():
		return autoscale.BlockedRestored
	case record.Autoscaling.Mode == inventory.AutoscalingOutOnly:
		return autoscale.BlockedMode
	}
	return ""
}

// blockedByLoad returns why too little is known of the load to remove something.
func (p *pool) blockedByLoad(v control.View, record *inventory.Pool) string {
	switch {
	case len(p.measurement.missing) > 0:
		return autoscale.BlockedMissingSample
	case p.measurement.failedMetric() != nil:
		return autoscale.BlockedMissingMetric
	case p.measurement.isQuiet:
		return autoscale.BlockedNoRequests
	case v.Now.Sub(v.Began) < time.Duration(policyOf(record).StabilizationWindow):
		return autoscale.BlockedNewLeader
	}
	return ""
}

// heldPools are the pools with droplets that the scale-in guard holds.
func heldPools(s *inventory.State) map[string]bool {
	pools := map[string]bool{}
	for _, c := range scalein.Held(s, "") {
		pools[c.Pool] = true
	}
	return pools
}
