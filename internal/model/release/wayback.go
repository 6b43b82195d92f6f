package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// A release can begin to fail after its old droplets have stopped, as with a leak. While its rollout is open, the kept droplets then
// restart beside the new ones, once. The usual comparison decides from there, because a migration may have broken them.
// collapse.go reopens a rollout that has just completed.

// judgeWayBack returns the decision about new droplets that have no old one beside them, and false if kept droplets do not change it.
// alone is the judge's result without a comparison.
func (m *machine) judgeWayBack(alone judge.Result) (Decision, bool) {
	if d, isFound := m.findWayBack(m.isRestarting); isFound {
		return m.awaitRestart(d), true
	}
	d, isFound := m.findWayBack(m.canRestart)
	if !isFound || slices.ContainsFunc(m.Droplets, m.wasRestarted) {
		return Decision{}, false
	}

	result := m.Watch.JudgeAgainstBefore(m.Now)
	switch {
	case result.Verdict == judge.Bad, alone.Failing == judge.Down:
		return m.awaitRestart(d), true
	case result.Verdict == judge.Pending:
		return m.Watch.decisionOf(result), true
	}
	return Decision{}, false
}

// findWayBack returns a selected droplet that the rollout still waits for.
func (m *machine) findWayBack(isSelected func(Droplet) bool) (Droplet, bool) {
	i := slices.IndexFunc(m.Droplets, func(d Droplet) bool { return isSelected(d) && !m.hasPassed(m.restartDeadline(d)) })
	if i < 0 || !m.isReplacing() {
		return Droplet{}, false
	}
	return m.Droplets[i], true
}

func (m *machine) restartDeadline(d Droplet) time.Time {
	return m.Clock.Deadline(timing.Later(d.Since, m.Rollout.Since), maxPatience(m.Pool))
}

func (m *machine) awaitRestart(d Droplet) Decision {
	return Decision{
		Verdict: Pending, Message: "the kept droplets to restart, because requests to the new ones fail",
		Until: m.restartDeadline(d), NeedsKept: true,
	}
}

// canRestart reports whether this rollout has kept a droplet of the release that it would roll back to.
func (m *machine) canRestart(d Droplet) bool {
	isKept := d.IsRestorable() && d.KeptBy == m.Rollout.Generation
	return isKept && hasStableTemplate(m.State, m.Rollout, d.Droplet) && !m.correctsFirstRelease()
}

func (m *machine) wasRestarted(d Droplet) bool {
	return d.RestoredBy == m.Rollout.Generation && !m.isNew(d)
}

func (m *machine) isRestarting(d Droplet) bool {
	return m.wasRestarted(d) && d.Presence == Staying && d.Phase == inventory.Booting
}
