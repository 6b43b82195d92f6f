package release

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// A release can pass its health check and crash later. Healing alone would replace such droplets endlessly, so their crashes are stored
// in the rollout and count against it.

const (
	// fatalOutages is how often a droplet must go down to count as crashed, although it comes up again.
	fatalOutages = 3
	// fatalExits is how many exits of a serving container count as a crash. Health checks miss restarts that take a second or two.
	fatalExits = 2
	// ComparisonDelay is how long exits are not held against a release, because health checks of the old droplets take longer to fail.
	ComparisonDelay = 10 * time.Second
)

// recordHealth stores what the health checks show now, so that the next leader judges them over the same time.
func (m *machine) recordHealth() {
	m.recordRecovery()
	m.recordKilledWorkers()

	crashes := maps.Collect(maps.All(m.Rollout.Crashes))
	maps.DeleteFunc(crashes, func(_ string, c inventory.Crash) bool { return !c.IsFatal }) // only those outlive their droplets
	areOldDown := m.areOldDown()
	for _, d := range m.Droplets {
		if isEvidence := m.isNew(d) && hasServed(d.Droplet); !isEvidence || d.IsInFailedRegion {
			continue
		}
		if crash := m.nextCrash(d, areOldDown); crash != (inventory.Crash{}) {
			crashes[d.Name] = crash
		}
	}
	if !maps.Equal(crashes, m.Rollout.Crashes) {
		m.editRollout().Crashes = crashes
	}
}

// recordRecovery stores when the old droplets came out of an outage, and clears that if they relapse.
func (m *machine) recordRecovery() {
	outage := m.healthOutage()
	if outage == nil {
		return
	}
	next := *outage
	next.Recovered = cmp.Or(outage.Recovered, m.Now)
	if m.areMostOldDown() {
		next.Recovered = time.Time{}
	}
	if next != *outage {
		m.editRollout().Outage = &next
	}
}

// nextCrash returns a new droplet's crash record, updated with its health. An outage that the old droplets share restarts its
// min_healthy_time, and does not count against it unless healing has paid for a replacement.
func (m *machine) nextCrash(d Droplet, areOldDown bool) inventory.Crash {
	c := m.Rollout.Crashes[d.Name]
	wasDown := !c.Since.IsZero()
	switch {
	case d.Phase != inventory.Serving:
		isHealed := wasDown && d.ReasonType == inventory.ReasonDown
		c.IsFatal = c.IsFatal || isHealed
		c.Since = time.Time{}
	case d.Health == inventory.Up && wasDown:
		c.Since = time.Time{}
		c.Recovered = m.Now
	case d.Health != inventory.Down:
	case c.IsFatal, areOldDown && !d.HasReplacement:
		c.Since = cmp.Or(c.Since, m.Now)
	default:
		if !wasDown {
			c.Since = cmp.Or(d.UnhealthySince, m.Now)
			c.Count++
		}
		isWorkerCanary := m.Pool.Worker && m.Rollout.Phase == inventory.RolloutCanary // a restart is its only symptom
		isPersistent := c.Count >= fatalOutages || m.hasPassed(m.fatalAt(c))
		c.IsFatal = isWorkerCanary || isPersistent
	}
	return c
}

// hasOpenCrash reports whether a new droplet is down and may yet count against the release.
func (m *machine) hasOpenCrash() bool {
	for _, c := range m.Rollout.Crashes {
		if !c.IsFatal && !c.Since.IsZero() {
			return true
		}
	}
	return false
}

func hasFatalCrash(r *inventory.Rollout) bool {
	for _, c := range r.Crashes {
		if c.IsFatal {
			return true
		}
	}
	return false
}

// IsJudged reports whether a droplet's failures could still stop its rollout or its replacement.
func IsJudged(st *inventory.State, p *inventory.Pool, d *inventory.Droplet) bool {
	r := CurrentRollout(st, p)
	isStopped := r.Paused != nil || AreReplacementsStopped(r)
	return !isStopped && IsNew(st, r, d)
}

// RecordExits returns the writes that add the exits of a serving container to the evidence. exits are their times, oldest first. code and
// log explain the last one. Each exit restarts the droplet's min_healthy_time.
func RecordExits(
	st *inventory.State, p *inventory.Pool, d *inventory.Droplet, exits []time.Time, code int, log []string, now time.Time,
) Writes {
	r := CurrentRollout(st, p)
	exits = slices.DeleteFunc(slices.Clone(exits), func(at time.Time) bool { return !at.After(timing.Later(d.Served, r.Since)) })

	crash := r.Crashes[d.Name]
	if len(exits) > 0 {
		keepsExiting := len(exits) >= fatalExits && now.Sub(exits[0]) >= ComparisonDelay
		isBlamed := keepsExiting && r.Outage == nil
		crash.Recovered = timing.Later(crash.Recovered, exits[len(exits)-1])
		crash.IsFatal = crash.IsFatal || isBlamed
		crash.ExitCode = code
	}
	return recordCrash(st, r, d, crash, log)
}

// RecordCleanExits returns the writes that count a worker as crashed. See AreCleanExitsFatal.
func RecordCleanExits(st *inventory.State, p *inventory.Pool, d *inventory.Droplet, log []string) Writes {
	r := CurrentRollout(st, p)
	crash := r.Crashes[d.Name]
	if crash.IsFatal || r.Outage != nil {
		return Writes{}
	}
	crash.IsFatal = true
	crash.IsClean = true
	return recordCrash(st, r, d, crash, log)
}

// recordCrash returns the writes that store a droplet's crash record, and the log that explains it.
func recordCrash(st *inventory.State, r *inventory.Rollout, d *inventory.Droplet, crash inventory.Crash, log []string) (w Writes) {
	stored := r.Crashes[d.Name]
	if crash != stored {
		w.Rollout = new(*r)
		w.Rollout.Crashes = maps.Collect(maps.All(r.Crashes))
		w.Rollout.Crashes[d.Name] = crash
	}

	g := st.Generation(d.Pool, r.Generation)
	if hasHistory := g != nil && IsInProgress(r); !hasHistory || len(log) == 0 {
		return w
	}
	hasCrashed := crash != inventory.Crash{IsUnconnected: crash.IsUnconnected} // waiting for a connection is no crash
	isFirstLog := len(g.FailureLog) == 0 && hasCrashed
	becameFatal := crash.IsFatal && !stored.IsFatal
	if isFirstLog || becameFatal {
		w.Generation = new(*g)
		w.Generation.FailureLog = log
	}
	return w
}
