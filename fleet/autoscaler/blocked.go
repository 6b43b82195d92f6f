package autoscaler

import (
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// The values of ScalingDecision.Blocked, which package autoscale describes.
const (
	BlockedMissingSample = autoscale.BlockedMissingSample
	BlockedMissingMetric = autoscale.BlockedMissingMetric
	BlockedNoRequests    = autoscale.BlockedNoRequests
	BlockedNewLeader     = autoscale.BlockedNewLeader
	BlockedPaused        = autoscale.BlockedPaused
	BlockedHeld          = autoscale.BlockedHeld
	BlockedRestored      = autoscale.BlockedRestored
	BlockedMode          = autoscale.BlockedMode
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
		return BlockedPaused
	case isHeld:
		return BlockedHeld
	case !record.RestoredAt.IsZero():
		return BlockedRestored
	case record.Autoscaling.Mode == inventory.AutoscalingOutOnly:
		return BlockedMode
	}
	return ""
}

// blockedByLoad returns why too little is known of the load to remove something.
func (p *pool) blockedByLoad(v control.View, record *inventory.Pool) string {
	switch {
	case len(p.measurement.missing) > 0:
		return BlockedMissingSample
	case p.measurement.failedMetric() != nil:
		return BlockedMissingMetric
	case p.measurement.isQuiet:
		return BlockedNoRequests
	case v.Now.Sub(v.Began) < time.Duration(policyOf(record).StabilizationWindow):
		return BlockedNewLeader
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
