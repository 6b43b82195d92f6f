package conflict

import (
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// checkSurge finds a pool that has one droplet, or gets there by itself, and may not add the one that would replace it.
func (f *finder) checkSurge(p *inventory.Pool) {
	smallest := p.Desired
	if p.Autoscaling.ChangesSize() || p.Desired == 0 {
		smallest = max(1, p.Min)
	}
	if release.CannotDeploy(p, smallest) {
		f.warnf(p.Name, "rollout.max_surge", p.RolloutWithDefaults().MaxSurge, "blocks every deploy and rollback while the pool has one "+
			"droplet, because a pool keeps its last serving droplet: set it to 1, or run at least 2 droplets")
	}
}
