package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// Decisions compare the times in this file with the present. nextDeadline lists all of them, so that the leader wakes for each.

func (m *machine) hasPassed(t time.Time) bool { return !t.After(m.Now) }

// nextDeadline returns when the result may differ although the observation does not, or zero.
func (m *machine) nextDeadline() (next time.Time) {
	for _, t := range slices.Concat(m.rolloutDeadlines(), m.dropletDeadlines()) {
		if !m.hasPassed(t) {
			next = timing.Sooner(next, t)
		}
	}
	return next
}

func (m *machine) rolloutDeadlines() (all []time.Time) {
	nextSample := m.Now.Add(trial.Interval)
	all = m.Watch.startupDeadlines()
	if m.Watch.hasBegun() {
		all = append(all, nextSample, m.informedAt())
	}
	if m.hasAnalysis() {
		all = append(all, nextSample)
	}
	if deadline, applies := m.canaryDeadline(); applies {
		all = append(all, deadline)
	}
	if IsInOutage(m.Rollout) {
		all = append(all, m.outageDeadline(), m.recoveryDeadline(), m.stopAt(), m.returnAt())
	}
	return all
}

func (m *machine) dropletDeadlines() (all []time.Time) {
	for _, d := range m.Droplets {
		all = append(all, m.healthCommandDeadline(d))
		if at, isHealthy := m.provenAt(d); isHealthy {
			all = append(all, at)
		}
	}
	for _, crash := range m.Rollout.Crashes {
		all = append(all, m.fatalAt(crash), m.steadyAt(crash))
	}
	return all
}

// informedAt returns when the nodes have had time to report the first requests of the new droplets.
func (m *machine) informedAt() time.Time {
	return m.Watch.Began(m.Now).Add(m.Watch.Rules.MinTime)
}

// canaryDeadline returns by when a canary must serve.
func (m *machine) canaryDeadline() (deadline time.Time, applies bool) {
	if !AwaitsCanary(m.Rollout) || m.policy.Canary == nil {
		return time.Time{}, false
	}
	since, isWaiting := DeadlineStart(m.State, m.Pool, m.Rollout)
	within := time.Duration(m.policy.Canary.Deadline)
	if m.Watch != nil && len(m.Watch.startups) > 0 { // it has become healthy, and may be withheld
		within += TimeToBecomeReady(m.Pool)
	}
	return m.Clock.Deadline(since, within), !isWaiting
}

// outageDeadline returns when the stored outage fails the rollout.
func (m *machine) outageDeadline() time.Time {
	return m.Clock.Deadline(m.Rollout.Outage.Since, time.Duration(m.policy.HealthyDeadline))
}

// stopAt returns from when the new droplets may be stopped for the stored outage.
func (m *machine) stopAt() time.Time { return m.Clock.Deadline(m.Rollout.Outage.Since, stopDelay) }

// returnAt returns until when the end of the stored outage is attributed to the stop of the new droplets.
func (m *machine) returnAt() time.Time { return m.Clock.Deadline(m.Rollout.Outage.Stopped, stopTime) }

// recoveryDeadline returns until when the new droplets may take to recover from the stored outage, after the old ones have.
func (m *machine) recoveryDeadline() time.Time {
	return m.Clock.Deadline(m.Rollout.Outage.Recovered, m.unhealthyAfter())
}

// fatalAt returns when a droplet that stays down counts as crashed.
func (m *machine) fatalAt(c inventory.Crash) time.Time {
	return m.Clock.Deadline(c.Since, m.unhealthyAfter())
}

// steadyAt returns when a droplet that has come up again counts as recovered.
func (m *machine) steadyAt(c inventory.Crash) time.Time {
	return m.Clock.Deadline(c.Recovered, time.Duration(m.policy.MinHealthyTime))
}

// provenAt returns when a droplet that stays healthy has served for min_healthy_time.
func (m *machine) provenAt(d Droplet) (at time.Time, isHealthy bool) {
	return healthyFor(m.Clock, m.Rollout, d, time.Duration(m.policy.MinHealthyTime))
}

func (m *machine) unhealthyAfter() time.Duration {
	return time.Duration(m.Pool.Healing.WithDefaults().UnhealthyAfter)
}

// DeadlineStart returns when the deadlines of a pool's rollout began. They are suspended while it waits for its release command, for
// another pool of its group or for the end of an outage, and restart afterwards.
func DeadlineStart(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) (since time.Time, isWaiting bool) {
	released, isReleasing := p.ReleaseProgressed()
	since = timing.Later(r.Since, released)
	if source := st.Rollouts.Get(p.Template.Source()); source != nil {
		since = timing.Later(since, source.Proven)
	}
	if isReleasing || IsInOutage(r) || AwaitedLinkedPool(st, p, r) != nil {
		return since, true
	}
	return since, r.Phase == inventory.RolloutProgressing && AwaitsSource(st, p)
}
