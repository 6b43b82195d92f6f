package release

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Resize is the progress of a rollout that also changes its pool's size, as when six small droplets become three large ones. Each new
// droplet takes over its share of the old ones, so capacity stays constant. It is zero for other rollouts.
type Resize struct {
	ResizeFrom int // the stable generation's desired size
	ResizeSize int // the desired size now
	Updated    int // new droplets that have taken over their share
}

// Size returns how many droplets a pool needs now.
func (r Resize) Size(p *inventory.Pool) int {
	if r.ResizeFrom == 0 {
		return p.Desired
	}
	return r.ResizeSize
}

func (m *machine) size() int { return m.resize.Size(m.Pool) }

func (m *machine) planResize() Resize {
	from := m.State.StableDesired(m.Pool)
	to := m.Pool.Desired
	if from == to {
		return Resize{}
	}
	old := m.countStaying(func(d Droplet) bool { return d.IsOutdated && !d.Protected })
	if old == 0 && m.isReplacing() {
		return Resize{}
	}

	updated := min(m.countStaying(m.hasTakenShare), to)
	size := updated + (from*(to-updated)+to-1)/to
	if updated > 0 && m.isReplacing() { // a missing old droplet is not worth a new one that would end up as surplus
		size = min(size, max(to, updated+old))
	}
	return Resize{ResizeFrom: from, ResizeSize: size, Updated: updated}
}

// hasTakenShare reports whether a new droplet does the work of old ones. Unlike isAvailable, it stays true through a reload.
func (m *machine) hasTakenShare(d Droplet) bool {
	switch {
	case d.IsOutdated, d.Phase != inventory.Serving, d.WasDown, AwaitsCanary(m.Rollout):
		return false
	case m.permit.WaivesProof:
		return true
	}
	return m.hasPassed(m.Clock.RecordedTime(d.Served).Add(time.Duration(m.policy.MinHealthyTime)))
}

// At a limit, max_unavailable applies to the size that the pool has reached. That size is stored: if it were counted, a pool whose freed
// places go to other droplets of the account would shrink by max_unavailable again and again.

func (m *machine) recordPeakSize() {
	serving := min(m.countStaying(Droplet.isServing), m.Pool.Desired)
	if isKnown := m.Rollout.PeakSize > 0; isKnown && serving > m.Rollout.PeakSize {
		m.editRollout().PeakSize = serving
	}
}

// unattainable returns Target.Unattainable.
func (m *machine) unattainable() int {
	if !m.IsAtLimit || !m.isReplacing() {
		return 0
	}
	if m.Rollout.PeakSize == 0 {
		return 0
	}
	return max(0, m.size()-max(m.Rollout.PeakSize, m.countStaying(Droplet.exists)))
}

// isRefilling reports whether the only droplets that a limit lets the pool create take places that max_unavailable has freed.
func (m *machine) isRefilling() bool {
	if m.unattainable() == 0 || m.policy.MaxUnavailable.Of(m.size()) == 0 {
		return false
	}
	return m.countStaying(Droplet.exists) < m.Rollout.PeakSize
}

// MinAvailable returns how many droplets must stay available while a pool of a size replaces them. A limit never takes that to zero.
func (t Target) MinAvailable(size int, maxUnavailable *inventory.Amount) int {
	usual := size - maxUnavailable.Of(size)
	attainable := size - t.Unattainable
	return min(usual, max(1, attainable-maxUnavailable.Of(attainable)))
}

// DrainsForEarlierRollout reports whether a droplet drains for a rollout before this one, which may be nil. It does not use this one's
// surge, because a fix would otherwise wait for a long job or for sticky clients. A web pool without surge must not exceed its size.
func DrainsForEarlierRollout(p *inventory.Pool, r *inventory.Rollout, d *inventory.Droplet) bool {
	if !IsInProgress(r) || d.Phase != inventory.Draining {
		return false
	}
	if !p.Worker && hasNoSurge(p) {
		return false
	}
	return !d.Since.After(r.Started)
}

func hasNoSurge(p *inventory.Pool) bool { return p.RolloutWithDefaults().MaxSurge.N == 0 }

// NeedsSurge reports whether a pool of a size can replace a droplet only by creating another first. A web pool keeps its last one.
func NeedsSurge(p *inventory.Pool, size int) bool { return !p.Worker && size == 1 }

// CannotDeploy reports whether max_surge keeps a pool of a size from replacing its droplet.
func CannotDeploy(p *inventory.Pool, size int) bool { return NeedsSurge(p, size) && hasNoSurge(p) }

// SurgeAdvice is the fix for a pool that CannotDeploy.
const SurgeAdvice = "set rollout.max_surge to 1 with `doproxy apply`, or run at least 2 droplets"

// NoRoomAdvice says how a rollout that NeedsRoom can proceed without it.
const NoRoomAdvice = "set rollout.max_surge to 0 and rollout.max_unavailable to 1 to remove each droplet before its replacement is created"

// NeedsRoom reports whether a pool's rollout has droplets left that it can replace only by creating others first, and
// NoRoomAdvice would change that.
func NeedsRoom(st *inventory.State, p *inventory.Pool) bool {
	if !IsReplacing(p, st.Rollouts.Get(p.Name)) {
		return false
	}
	latest, outdated := countByRelease(st, p)
	if NeedsSurge(p, min(p.Desired, latest+outdated)) {
		return false
	}
	return outdated > 0 && p.RolloutWithDefaults().MaxUnavailable.Of(latest+outdated) == 0
}
