package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// NeedsAllDroplets reports whether a pool has a regional outage or is failing as a whole, which any of its droplets may end.
func NeedsAllDroplets(pool *inventory.Pool) bool {
	return len(pool.Outages) > 0 || !pool.FailingSince.IsZero()
}

// Assess returns a pool's health, and proposes updates to its downtimes and outages.
func Assess(pool *draft.Pool) (Status, *draft.Proposal) {
	p := pool.Propose()
	updateOutages(p) // first, so that the droplets of a region whose outage ends count toward panic mode
	return updateDowntime(p), p
}

// isOfFailedRelease reports whether a droplet is of a failed generation, and would be replaced by one of the stable generation.
func isOfFailedRelease(p *draft.Pool, d *inventory.Droplet) bool {
	return p.IsReleaseFailed() && p.Fallback() != nil && d.Generation == p.Rollout().Generation
}

// updateDowntime records since when each serving droplet is down. Panic mode resets these times, so that nothing is replaced as soon as
// it ends.
func updateDowntime(p *draft.Proposal) Status {
	if p.Healing.IsOff {
		for _, m := range p.Droplets() { // a leftover timestamp would keep a droplet unavailable
			if m.IsStaying() && !m.UnhealthySince.IsZero() {
				p.Edit(m).UnhealthySince = time.Time{}
			}
		}
		return Status{}
	}
	var down []*draft.Droplet
	var doubtful []string // down on most reporting nodes, but not on most members
	var count healthCount
	for _, m := range p.Droplets() {
		hasRecovered := !m.UnhealthySince.IsZero() && p.View.Nodes.Health(m.Droplet) == inventory.Up
		if m.IsRemovalRequested() && m.Phase == inventory.Serving && hasRecovered {
			p.Edit(m).UnhealthySince = time.Time{} // its removal may wait for long, as in a pause
		}
		if m.Phase != inventory.Serving || !m.IsStaying() || m.State() != observe.Exists {
			continue
		}
		isOut := p.IsRegionDown(m.Region) // neither the application nor the droplet is at fault
		health := p.View.Nodes.Health(m.Droplet)
		if !isOut && !isOfFailedRelease(p.Pool, m.Droplet) { // its replacement will not have the same fault
			count.add(health, p.View.Nodes.WasDown(m.Droplet), p.View.PriorDowntime(m.Droplet) > 0)
		}
		switch {
		case health == inventory.Down && !isOut:
			down = append(down, m)
		case health == inventory.Down && m.UnhealthySince.IsZero():
			p.Edit(m).UnhealthySince = p.View.Now
		case health == inventory.Up && !m.UnhealthySince.IsZero() && isOut:
			p.Edit(m).UnhealthySince = time.Time{}
		case health == inventory.Up && !m.UnhealthySince.IsZero():
			recordRecovery(p, m)
		case health == inventory.Unchecked && p.View.Nodes.HasQuorum(m.Droplet, inventory.Down):
			doubtful = append(doubtful, m.Name)
		}
	}
	status := updatePanic(p, count)
	for _, m := range down {
		counts := !status.IsPanicking || observe.IsOff(m.Droplet) // a power-off is not the application's fault
		switch {
		case !counts && !m.UnhealthySince.IsZero():
			p.Edit(m).UnhealthySince = time.Time{}
		case counts && m.UnhealthySince.IsZero():
			p.Edit(m).UnhealthySince = p.View.Now
		}
	}
	if status.IsPanicking && len(down) > 0 {
		reportPanic(p.Pool, down, count.serving)
	} else if status.isFlapping && slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool { return p.View.IsFlapping(m.Droplet) }) {
		reportFlapping(p.Pool)
	} else if len(doubtful) > 0 {
		reportNoQuorum(p.Pool, doubtful)
	}
	return status
}

// reportNoQuorum reports droplets that are not replaced because unresponsive nodes may see them as healthy.
func reportNoQuorum(p *draft.Pool, droplets []string) {
	var unresponsive []string
	for name := range p.View.State.Members.Keys() {
		if p.View.State.Nodes.Get(name) == nil {
			unresponsive = append(unresponsive, name)
		}
	}
	if len(unresponsive) == 0 {
		return
	}
	slices.Sort(unresponsive)
	slices.Sort(droplets)
	raised := p.Notes.AddCondition("healing "+p.Name(), condition.HealingHeld, p.Name(), "", fmt.Sprintf(
		"%s stopped reporting, and %s HAProxy may see %s as healthy: %s not replaced, although down on the reporting nodes",
		strings.Join(unresponsive, ", "),
		text.Plural(len(unresponsive), "its", "their"), text.FirstNames(droplets), text.Plural(len(droplets), "it is", "they are")))
	raised.Fix = text.UnresponsiveFix(p.View.State, unresponsive)
}
