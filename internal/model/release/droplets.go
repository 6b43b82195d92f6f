package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Droplet is a droplet's record with what the leader observes of it.
type Droplet struct {
	*inventory.Droplet

	Presence Presence
	// IsOutdated means that the rollout replaces it.
	IsOutdated bool
	// Health is the nodes' combined verdict: inventory.Up, Down or Unchecked. WasDown is its last known health, which a reload keeps.
	Health  string
	WasDown bool
	// FailedCheck is the result of a health check that it fails, as nodes report it, or "".
	FailedCheck string
	// IsInFailedRegion means that its health says nothing about its release.
	IsInFailedRegion bool
	HasReplacement   bool
}

// Presence says whether a droplet is part of its pool.
type Presence int

// The kinds of presence.
const (
	Staying Presence = iota
	Doomed           // a request has named it for removal, or it was lost, and it has not begun to leave
	Leaving          // it drains, or is being deleted
	Gone             // it no longer exists, is only kept for a rollback, or DigitalOcean does not delete it
)

func (d Droplet) hasServed() bool { return d.Phase == inventory.Serving || !d.Served.IsZero() }

// IsNew reports whether a droplet is judged, as opposed to those that it is compared with. It depends only on the droplet's generation
// and on whether it is on trial. The new droplets of a rollback include those that ran its template before.
func IsNew(st *inventory.State, r *inventory.Rollout, d *inventory.Droplet) bool {
	switch {
	case r.Phase == inventory.RolloutComplete:
		return d.IsOnTrial
	case d.Generation == r.Generation:
		return true
	}
	current := st.Generation(r.Pool, r.Generation)
	if !isRollback(current) || d.Adopted || d.Generation == TrialGeneration {
		return false
	}
	own := st.Generation(r.Pool, max(d.Generation, 1))
	return own != nil && own.Template.Equals(&current.Template)
}

func (m *machine) isNew(d Droplet) bool { return IsNew(m.State, m.Rollout, d.Droplet) }

// IsRestoring reports whether the rollout returns to a template that has served before, and so needs no proof.
func IsRestoring(st *inventory.State, r *inventory.Rollout, fallback *inventory.Generation) bool {
	return r != nil && fallback == nil && IsRollback(st, r)
}

// IsUp reports whether a droplet serves, and passes its health check now. health is the nodes' combined verdict.
func IsUp(d *inventory.Droplet, health string) bool {
	return d.Phase == inventory.Serving && health == inventory.Up && d.UnhealthySince.IsZero() && !d.IsEjected()
}

// HealthySince returns when a droplet's min_healthy_time began: when it first served, or last recovered from a failed health check or an
// exit. isHealthy is false until its recovery is recorded. r may be nil.
func HealthySince(r *inventory.Rollout, d *inventory.Droplet) (since time.Time, isHealthy bool) {
	if r == nil {
		return d.Served, true
	}
	crash := r.Crashes[d.Name]
	return timing.Later(d.Served, crash.Recovered), crash.Since.IsZero()
}

// isAvailable reports whether an old droplet could leave for this one.
func (m *machine) isAvailable(d Droplet) bool {
	needsNoProof := (d.Replaces == "" && d.Generation == 0) || (m.step.Permit.Removal == WhenHealthy && !d.IsOutdated)
	return (needsNoProof && IsUp(d.Droplet, d.Health)) || m.hasServedLongEnough(d)
}

// hasServedLongEnough reports whether a droplet has served for min_healthy_time without a failed health check.
func (m *machine) hasServedLongEnough(d Droplet) bool {
	since, isHealthy := HealthySince(m.Rollout, d.Droplet)
	return IsUp(d.Droplet, d.Health) && isHealthy && m.hasPassed(m.Clock.RecordedTime(since).Add(time.Duration(m.policy.MinHealthyTime)))
}

// Rejections says which droplets of a pool run a release that failed or was rolled back. They are removed before any that works.
type Rejections struct {
	// byHash has the generation from which on the droplets of a template are rejected.
	byHash    map[string]int64
	areTrials bool
}

// RejectionsOf returns the rejections of a pool. The latest generation with a template decides, so deploying it again accepts it again.
// r may be nil.
func RejectionsOf(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) Rejections {
	rejections := Rejections{byHash: map[string]int64{}, areTrials: AreReplacementsStopped(r)}
	if r == nil {
		return rejections
	}
	hasCompleted := map[string]bool{}
	for _, g := range slices.Backward(st.PoolGenerations(p.Name)) {
		isRejected := IsRejected(st, g) || isRejectedInSource(st, g)
		if g.Number == r.Generation {
			isRejected = hasFailed(st, p, r)
		}
		for _, hash := range g.Template.Hashes() {
			switch {
			case !isRejected:
				delete(rejections.byHash, hash)
				hasCompleted[hash] = hasCompleted[hash] || !g.Completed.IsZero()
			case g.Trigger == inventory.TriggerRestart && hasCompleted[hash]: // the droplets from before it work
				rejections.byHash[hash] = g.Number
			default:
				rejections.byHash[hash] = 0
			}
		}
	}
	return rejections
}

// hasFailed reports whether a pool's latest release has failed, in the pool or in the source that holds it. A resume ends that.
func hasFailed(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) bool {
	state, source := StateWith(st, p, r), st.Pools.Get(p.Template.Source())
	return state == Failed || (state == Held && source != nil && StateOf(st, source) == Failed)
}

// Has reports whether a droplet is rejected.
func (r Rejections) Has(d *inventory.Droplet) bool {
	from, isRejected := r.byHash[d.TemplateHash]
	return (isRejected && d.Generation >= from) || (r.areTrials && d.IsOnTrial)
}

// isRejectedInSource reports whether a linked pool's generation has a release that its source has since rejected.
func isRejectedInSource(st *inventory.State, g *inventory.Generation) bool {
	for _, shared := range st.PoolGenerations(g.Template.Source()) { // the newest first
		if Same(shared.Template.Container, g.Template.Container) {
			return IsRejected(st, shared)
		}
	}
	return false
}

// IsWorthKeeping reports whether a rollout keeps the droplets of its stable generation that it replaces, so that returning to them takes
// seconds. A rollback by request keeps them until it has shown that it works.
func IsWorthKeeping(st *inventory.State, r *inventory.Rollout) bool {
	g := st.Generation(r.Pool, r.Generation)
	switch {
	case !isRollback(g):
		return true
	case g.Trigger == inventory.TriggerRevert:
		return false
	}
	return r.Phase != inventory.RolloutComplete || (r.Guard != nil && r.Guard.Verdict == inventory.VerdictFailed)
}
