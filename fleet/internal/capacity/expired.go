package capacity

import (
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/health"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/maintenance"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// proposeExpired returns the droplets to replace because of policy.max_age. Replacements start only in the maintenance window, and only
// while the pool works and nothing else changes it. Those that have started continue.
func proposeExpired(p *draft.Pool, status health.Status, isBusy bool) (all []draft.Candidate) {
	if p.Policy.MaxAge == 0 || release.AreReplacementsStopped(p.Rollout()) {
		return nil
	}
	now, next := p.View.Now, successors(p)
	isChanging := p.Record().Rebalance != nil || release.IsInProgress(p.Rollout())
	isFailing := status.IsPanicking || p.IsAnyRegionDown() || !release.MayStartReplacement(p.View.State, p.Record())
	isBusy = isBusy || isChanging || isFailing
	isOpen := maintenance.IsOpen(p.Policy.MaintenanceWindow, now)
	for _, m := range p.Droplets() {
		if !p.MayBeReplaced(m) || m.Adopted || m.Phase != inventory.Serving {
			continue
		}
		hasStarted := next[m.Name] != nil && next[m.Name].State() != observe.Queued
		switch expiry := m.Created.Add(time.Duration(p.Policy.MaxAge)); {
		case now.Before(expiry):
			p.Notes.WakeAt(expiry)
		case isOpen && !isBusy || hasStarted && isForAge(next[m.Name]):
			all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonExpired, Text: "replaced because it is older than max_age"})
		case !isOpen:
			p.Notes.WakeAt(maintenance.NextCheck(now))
		}
	}
	return all
}

func isForAge(m *draft.Droplet) bool {
	return m.Cause != nil && m.Cause.Identity == inventory.CauseMaxAge
}
