package release

import "github.com/doproxy/doproxy/inventory"

// Target says which releases a pool's droplets should run. Package fleet reaches it within its limits. The zero value asks for the
// desired number of droplets of the latest template.
type Target struct {
	Permit
	Resize

	// Fallback is the generation of new droplets beyond MaxLatest. If it is nil, all have the latest template.
	Fallback  *inventory.Generation
	MaxLatest int
	// PrefersLatest means that the trial goes before missing droplets of the Fallback, because DigitalOcean rejects those.
	PrefersLatest bool

	// Canaries and Probes are droplets of the latest template above the pool's size. Probes have no old droplet to replace yet.
	Canaries, Probes int
	// MaxRestored is up to how many droplets of the latest template the pool may take from its kept and draining ones.
	MaxRestored int
	// StopsNew means that the new droplets are removed without replacements, because they may have caused an outage.
	StopsNew bool
	// Unattainable is how many of the desired droplets a limit has never let the pool have. They do not use up max_unavailable.
	Unattainable int
}

// Permit is what the judge's decision allows. With the zero value, an old droplet leaves once its replacement has served for
// min_healthy_time without a failed check.
type Permit struct {
	// WaivesProof means that a replacement counts as soon as it passes its health check.
	WaivesProof bool
	// KeepsOld means that the judge or the pool's source still needs the old droplets that work.
	KeepsOld bool
	// RestartsKept means that the kept droplets of the stable release return to service beside the new ones.
	RestartsKept bool
	// StopsSurge means that no replacement is created. The pool still keeps its desired size.
	StopsSurge bool
}

// TargetOf returns a pool's target according to its records, without judging it.
func TargetOf(o Observation) Target { return newMachine(o).target() }

func (m *machine) target() Target {
	t := Target{Permit: m.permit, Resize: m.resize, Canaries: m.canarySize(), Unattainable: m.unattainable()}
	t.WaivesProof = t.WaivesProof && m.isReplacing()
	t.MaxRestored = m.maxRestored()
	t.StopsNew = m.stopsNew()
	if m.growsWithLatest() {
		return t
	}

	t.Fallback = m.Fallback
	t.PrefersLatest = m.Rollout.IsStableRejected
	switch {
	case t.StopsNew: // the pool grows only with stable droplets
	case BootsEarly(m.State, m.Pool):
		t.Probes = m.earlyBoots()
		t.MaxLatest = t.Probes
	case m.isHalted():
		t.MaxLatest = m.countLatest(Droplet.isRequested)
	case AwaitsCanary(m.Rollout):
		t.MaxLatest = t.Canaries
	default: // after a failure in the middle of a rollout, the droplets that work are no longer on trial
		step := max(1, m.policy.MaxSurge.Of(m.size()), m.policy.MaxUnavailable.Of(m.size()))
		t.MaxLatest = m.countLatest(m.isAvailable) + step
		t.Probes = m.probeSize()
	}
	return t
}

// isHalted reports whether the rollout waits for an operator or for another pool.
func (m *machine) isHalted() bool { return m.state().NeedsOperator() || m.Pool.IsAwaiting() }

// growsWithLatest reports whether all new droplets have the latest template.
func (m *machine) growsWithLatest() bool {
	switch {
	case m.Fallback == nil:
		return true
	case m.isRefilling(): // a stable droplet would take the only place that the release can get
		return true
	case !m.isProven():
		return false
	case m.isHalted():
		return hasTakenOver(m.State, m.Pool, m.Rollout)
	}
	return !AwaitsCanary(m.Rollout)
}

// isProven reports whether the proof that recordProof has stored still holds. A reload or a short outage does not undo it. A failed create,
// a failed boot or a crash does, until another droplet of the release works.
func (m *machine) isProven() bool {
	if m.Rollout.Proven.IsZero() || m.Pool.IsFailing(m.Rollout.Generation) {
		return false
	}
	return !hasFatalCrash(m.Rollout) || m.countLatest(m.isAvailable) > 0
}

// canarySize returns how many canaries the pool needs. A paused rollout gets no more than it has.
func (m *machine) canarySize() int {
	switch {
	case !m.hasCanary(), m.Pool.IsAwaiting(), m.state() == Failed, m.stopsNew():
		return 0
	case m.isHalted():
		return min(m.firstRound(), m.countLatest(Droplet.isRequested))
	}
	return m.firstRound()
}

// firstRound returns how many droplets a rollout creates before any old one is removed.
func (m *machine) firstRound() int {
	size := min(m.size(), m.Pool.Desired)
	if size > 0 && m.hasCanary() {
		return m.policy.Canary.Size(size)
	}
	return min(size, m.policy.MaxSurge.Of(size))
}

// earlyBoots returns how many droplets a Held pool boots. Kept ones of the release start in seconds when the hold ends.
func (m *machine) earlyBoots() int {
	kept := m.count(func(d Droplet) bool { return d.IsRestorable() && !d.IsOutdated })
	return max(0, m.firstRound()-kept)
}

// probeSize returns how many droplets are on trial above the pool's size, even if they have no old droplet to replace.
func (m *machine) probeSize() int {
	if !m.isReplacing() {
		return 0
	}
	n := 0
	if m.policy.MaxUnavailable.Of(m.size()) == 0 { // they may never start, so they do not take the places of lost droplets
		n = m.countLatest(func(d Droplet) bool { return d.Phase == inventory.Booting })
	}
	if !m.servesOld() { // as when the pool grows from zero
		n = max(n, 1)
	}
	return min(n, m.firstRound())
}

func (m *machine) maxRestored() int {
	switch {
	case m.permit.StopsSurge, !m.Pool.IsReleased(m.Pool.Template.Container):
		return 0
	case m.isReplacing():
		return m.Pool.Desired
	}
	return m.canarySize()
}
