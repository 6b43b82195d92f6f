package rollout

import (
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// observation translates a pool for the release state machine.
func observation(p *draft.Pool) release.Observation {
	o := release.Observation{
		Now: p.View.Now, Clock: p.View, State: p.View.State,
		Pool: p.Record(), Rollout: p.Rollout(), Fallback: p.Fallback(), IsFrozen: p.View.IsPaused(p.Name()),
	}
	if o.Rollout == nil {
		o.Rollout = release.CurrentRollout(o.State, o.Pool)
	}

	isReplaced := map[string]bool{}
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.Replaces != "" {
			isReplaced[m.Replaces] = true
		}
	}
	hashes := p.TemplateHashes()
	for _, m := range p.Droplets() {
		d := release.Droplet{
			Droplet: m.Droplet, Presence: presenceOf(p, m), HasReplacement: isReplaced[m.Name],
			IsOutdated: m.Stored() != nil && o.Rollout.IsOutdated(m.Droplet, hashes), IsInFailedRegion: p.IsRegionDown(m.Region),
			Health: p.View.Nodes.Health(m.Droplet), WasDown: p.View.Nodes.WasDown(m.Droplet),
			IsQueued: m.State() == observe.Queued, MayServe: p.MayServe(m),
		}
		if d.Health == inventory.Down {
			d.FailedCheck = p.View.Nodes.FailedCheck(m.Droplet)
		}
		o.Droplets = append(o.Droplets, d)
	}
	return o
}

func presenceOf(p *draft.Pool, m *draft.Droplet) release.Presence {
	switch {
	case m.IsDropped(), m.IsKept(), p.View.IsUndeletable(m.Droplet):
		return release.Gone
	case m.Phase.Leaving():
		return release.Leaving
	case m.IsRemovalRequested(), m.State() == observe.Gone:
		return release.Doomed
	}
	return release.Staying
}
