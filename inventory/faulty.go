package inventory

import "slices"

// IsFaulty reports whether a droplet is known to be bad, even if it passes its health check: it is ejected, is drained by healing, or
// runs a release that was rolled back. Sticky sessions do not stay on such a droplet.
func (s *State) IsFaulty(d *Droplet) bool {
	if d.IsEjected() || d.Upstream != nil && d.Phase != Serving { // a drained member is about to restart
		return true
	}
	healed := []DropletReason{ReasonUnhealthy, ReasonDown, ReasonOff, ReasonLost, ReasonOutlier}
	if d.Phase == Draining && (slices.Contains(healed, d.ReasonType) || !d.UnhealthySince.IsZero()) {
		return true
	}
	return s.isRolledBack(d)
}

// isRolledBack reports whether the latest rollback since a droplet was created abandoned its template. A failed canary counts
// immediately. After a manual rollback a droplet counts once it drains: until then the whole pool may still run that release.
func (s *State) isRolledBack(d *Droplet) bool {
	r := s.Rollouts.Get(d.Pool)
	if r == nil || d.TemplateHash == "" {
		return false
	}
	for n := r.Generation; n > max(d.Generation, 1, r.Generation-KeptGenerations); n-- {
		if g := s.Generation(d.Pool, n); g != nil && g.Restored > 0 {
			isFailedCanary := g.Trigger == TriggerRevert && n == d.Generation+1
			return (isFailedCanary || d.Phase == Draining) && !slices.Contains(g.Template.Hashes(), d.TemplateHash)
		}
	}
	return false
}
