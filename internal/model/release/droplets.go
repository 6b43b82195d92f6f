package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/prose"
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
	// IsQueued means that it has only a name, and no create call is in progress.
	IsQueued bool
	// MayServe means that removing it could affect clients, whatever its phase.
	MayServe bool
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

func (d Droplet) isRequested() bool { return !d.IsQueued }

func (d Droplet) exists() bool { return d.ID != 0 }

func (d Droplet) isServing() bool { return d.Phase == inventory.Serving }

func hasServed(d *inventory.Droplet) bool { return d.Phase == inventory.Serving || !d.Served.IsZero() }

// IsNew reports whether a droplet is judged, as opposed to those that it is compared with. It depends only on the droplet's generation
// and on whether it is on trial. One that an earlier rollout has left with the same template is new, unless a restart replaces it.
func IsNew(st *inventory.State, r *inventory.Rollout, d *inventory.Droplet) bool {
	switch {
	case r.Phase == inventory.RolloutComplete:
		return d.IsOnTrial
	case d.Generation == r.Generation:
		return true
	}
	current := st.Generation(r.Pool, r.Generation)
	isUnknownBuild := d.Adopted || d.Generation == TrialGeneration
	if current == nil || isUnknownBuild || d.Generation < r.ReplaceBefore {
		return false
	}
	own := st.Generation(r.Pool, max(d.Generation, 1))
	return own != nil && own.Template.Equals(&current.Template)
}

func (m *machine) isNew(d Droplet) bool { return IsNew(m.State, m.Rollout, d.Droplet) }

// IsRestoring reports whether the rollout returns to a template that has served before, and so needs no proof.
func IsRestoring(st *inventory.State, r *inventory.Rollout, fallback *inventory.Generation) bool {
	if r == nil || fallback != nil {
		return false
	}
	return IsRollback(st, r)
}

// isUp reports whether a droplet serves, and passes its health check now.
func (d Droplet) isUp() bool {
	if !d.isServing() || d.IsEjected() {
		return false
	}
	return d.Health == inventory.Up && d.UnhealthySince.IsZero()
}

// HealthySince returns when a droplet's min_healthy_time began: when it first served, or last recovered from a failed health check or an
// exit. isHealthy is false until its recovery is recorded, or a worker's awaited connection or health command. r may be nil.
func HealthySince(r *inventory.Rollout, d *inventory.Droplet) (since time.Time, isHealthy bool) {
	if r == nil {
		return d.Served, true
	}
	crash := r.Crashes[d.Name]
	isAwaited := crash.IsUnconnected || crash.HealthFailure != ""
	return timing.Later(d.Served, crash.Recovered), crash.Since.IsZero() && !isAwaited
}

// healthyFor returns when a droplet that stays healthy has been so for a duration.
func healthyFor(clock Clock, r *inventory.Rollout, d Droplet, duration time.Duration) (at time.Time, isHealthy bool) {
	since, hasRecovered := HealthySince(r, d.Droplet)
	return clock.RecordedTime(since).Add(duration), hasRecovered && d.isUp()
}

// AvailableAt returns from when an old droplet could leave for this one. isDue is false if waiting does not get it there. r may be nil.
func (p Permit) AvailableAt(clock Clock, r *inventory.Rollout, policy *inventory.RolloutPolicy, d Droplet) (at time.Time, isDue bool) {
	switch {
	case IsOnTrial(r, d.Droplet):
		return time.Time{}, false
	case d.Replaces == "" && d.Generation == 0: // it has displaced nothing
		return time.Time{}, d.isUp()
	case p.WaivesProof && !d.IsOutdated:
		return healthyFor(clock, r, d, 0)
	}
	return healthyFor(clock, r, d, time.Duration(policy.MinHealthyTime))
}

func (m *machine) isAvailable(d Droplet) bool {
	at, isDue := m.permit.AvailableAt(m.Clock, m.Rollout, &m.policy, d)
	return isDue && m.hasPassed(at)
}

// hasServedLongEnough reports whether a droplet has served for min_healthy_time without a failed health check.
func (m *machine) hasServedLongEnough(d Droplet) bool {
	at, isHealthy := m.provenAt(d)
	return isHealthy && m.hasPassed(at)
}

// staying returns a copy of the droplets that count toward the pool's size.
func (m *machine) staying() []Droplet {
	return slices.DeleteFunc(slices.Clone(m.Droplets), func(d Droplet) bool { return d.Presence != Staying })
}

func (m *machine) count(isCounted func(Droplet) bool) (n int) {
	for _, d := range m.Droplets {
		if isCounted(d) {
			n++
		}
	}
	return n
}

func (m *machine) countStaying(isCounted func(Droplet) bool) int {
	return m.count(func(d Droplet) bool { return d.Presence == Staying && isCounted(d) })
}

// countLatest counts among the staying droplets of the rollout's generation.
func (m *machine) countLatest(isCounted func(Droplet) bool) int {
	return m.countStaying(func(d Droplet) bool { return d.Generation == m.Rollout.Generation && isCounted(d) })
}

// namesOf returns the sorted names of the selected droplets that stay.
func (m *machine) namesOf(isSelected func(Droplet) bool) []string {
	return names(slices.DeleteFunc(m.staying(), func(d Droplet) bool { return !isSelected(d) }))
}

func listNames(droplets []Droplet) string { return prose.List(names(droplets), listedNames) }

func names(droplets []Droplet) (sorted []string) {
	for _, d := range droplets {
		sorted = append(sorted, d.Name)
	}
	slices.Sort(sorted)
	return sorted
}
