package release

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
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

// judgeHealth compares the boots, exits and health checks of the new droplets with those of the old ones.
func (m *machine) judgeHealth() Decision {
	failure := m.healthFailure()
	isNewFailing := failure.Verdict == Bad || m.areNewDown()
	if !isNewFailing {
		return failure
	}

	followsSource := m.Pool.Template.Source() != "" && (m.Fallback == nil || LeavesSource(m.Pool, m.Fallback))
	switch wasDown := m.baseline().IsDown; {
	case !wasDown && m.areOldDown():
		return Decision{Verdict: Outage, Reason: Unhealthy, Message: "the new droplets are not healthy, and the old droplets fail too"}
	case wasDown && followsSource && (m.areOldDown() || !m.isAnyUp(false)): // a failure would roll back its source
		const message = "the new droplets are not healthy, and the old droplets already failed before the rollout"
		return Decision{Verdict: Outage, Reason: Unhealthy, IsPrior: true, Message: message}
	}
	return failure // also if the pool was down before: a fix that does not work either has nothing to wait for
}

// healthFailure returns why the new droplets are bad unless the old ones fail too, or the zero Decision.
func (m *machine) healthFailure() Decision {
	if boot := m.bootFailure(); boot.Verdict == Bad {
		return boot
	}
	crashed, check := m.crashed()
	if m.IsFrozen || len(crashed) < m.crashLimit() {
		return Decision{}
	}

	message := prose.List(crashed, listedNames) + " served and then failed the health check"
	if check != "" {
		message += " (" + healthcheck.Describe(check, 0) + ")"
	} else if m.Pool.Template.Container != nil {
		message = prose.List(crashed, listedNames) + " served and then crashed"
	}
	return Decision{Verdict: Bad, Reason: Crashed, Message: message}
}

// bootFailure returns why the new droplets do not start, or the zero Decision. In a rollout without a canary, only containers show that
// for certain. Other droplets are retried with backoff, until the rollout stalls.
func (m *machine) bootFailure() Decision {
	switch m.Rollout.Phase {
	case inventory.RolloutComplete: // a replacement for max_age or rebalancing
		if m.Pool.Failures < 2 { // one may be bad luck, and a stop needs an operator
			return Decision{}
		}
		return m.failedBoot()
	case inventory.RolloutCanary:
		return m.canaryBootFailure()
	}

	f := m.State.FatalBootFailure(m.State.Pools.Get(m.Pool.Name))
	if f == nil || m.Fallback == nil {
		return Decision{}
	}
	return Decision{Verdict: Bad, Reason: BootFailed, Message: f.Message, Log: f.Log}
}

func (m *machine) canaryBootFailure() Decision {
	if m.IsFrozen {
		return Decision{}
	}
	failed := m.Pool.FailedGeneration
	isOfCanary := failed == m.Rollout.Generation || (failed == 0 && !m.Rollout.IsStableRejected)
	if field := m.Pool.RefusedField; isOfCanary && strings.HasPrefix(field, "template.") {
		return Decision{Verdict: Bad, Reason: TemplateRejected, Message: "DigitalOcean rejected " + field + ": " + m.Pool.Reason}
	}
	return m.failedBoot()
}

// failedBoot returns the decision about a new droplet that is being deleted because it never became healthy, if there is one.
func (m *machine) failedBoot() Decision {
	for _, d := range m.Droplets {
		if m.isNew(d) && d.Phase == inventory.Deleting && d.ReasonType == inventory.ReasonUnhealthy {
			return Decision{Verdict: Bad, Reason: BootFailed, Message: fmt.Sprintf("%s was %s", d.Name, d.Reason), Log: bootLog(d)}
		}
	}
	return Decision{}
}

func bootLog(d Droplet) []string {
	if d.Boot == nil {
		return nil
	}
	return d.Boot.Log
}

// crashed returns the names of the new droplets that count as crashed, and a health check that one of them fails.
func (m *machine) crashed() (names []string, check string) {
	for name, crash := range lists.ByKey(m.Rollout.Crashes) {
		if crash.IsFatal {
			names = append(names, name)
		}
	}
	for _, d := range m.Droplets {
		if slices.Contains(names, d.Name) {
			check = cmp.Or(check, d.FailedCheck)
		}
	}
	return names, check
}

// crashLimit returns how many crashed droplets make a release bad. One may be bad luck, unless it is the only sample or nothing would
// replace it.
func (m *machine) crashLimit() int {
	isOnlySample := m.Rollout.Phase != inventory.RolloutProgressing || m.Pool.Desired <= 1
	if isOnlySample || m.Pool.Healing.WithDefaults().IsOff {
		return 1
	}
	return max(2, inventory.Percent(10).Of(m.Pool.Desired))
}

// areNewDown reports whether the new droplets have begun to fail, and none works.
func (m *machine) areNewDown() bool {
	isFailing := m.healthOutage() != nil // only a droplet that works ends it
	for _, d := range m.Droplets {
		switch {
		case !m.isNew(d) || d.Presence != Staying || d.IsInFailedRegion:
		case d.Phase == inventory.Serving && !m.isDown(d):
			return false
		case d.Phase == inventory.Serving, m.failsToStart(d):
			isFailing = true
		}
	}
	return isFailing
}

// failsToStart reports whether a booting droplet's application has run, and exits or responds with errors. A worker's health check says
// nothing before that.
func (m *machine) failsToStart(d Droplet) bool {
	if d.Boot != nil {
		return d.Boot.HasExited
	}
	return !m.Pool.Worker && healthcheck.IsErrorResponse(d.FailedCheck)
}

// areOldDown reports whether most old droplets fail. After an outage that stays true for healing.unhealthy_after, so that the new ones
// have time to recover too.
func (m *machine) areOldDown() bool {
	if m.areMostOldDown() {
		return true
	}
	outage := m.healthOutage()
	return outage != nil && !m.hasPassed(m.Clock.Deadline(outage.Recovered, m.unhealthyAfter()))
}

func (m *machine) areMostOldDown() bool {
	old, down := 0, 0
	for _, d := range m.Droplets {
		if m.isNew(d) || d.Phase != inventory.Serving || d.IsInFailedRegion {
			continue
		}
		old++
		if d.WasDown || isInCrashLoop(m.State, d.Droplet) {
			down++
		}
	}
	return 2*down > old
}

// isDown reports whether a new droplet fails its health check or keeps exiting.
func (m *machine) isDown(d Droplet) bool {
	crash := m.Rollout.Crashes[d.Name]
	if d.WasDown || !crash.Since.IsZero() || crash.IsFatal {
		return true
	}
	// An outage does not end each time that a container restarts.
	isRecovering := m.healthOutage() != nil && !crash.Recovered.IsZero()
	return isRecovering && !m.hasPassed(m.Clock.Deadline(crash.Recovered, time.Duration(m.policy.MinHealthyTime)))
}

// healthOutage returns the stored outage if health checks show it, and otherwise nil.
func (m *machine) healthOutage() *inventory.RolloutOutage {
	if outage := m.Rollout.Outage; outage != nil && Reason(outage.Reason) == Unhealthy {
		return outage
	}
	return nil
}

func (m *machine) unhealthyAfter() time.Duration {
	return time.Duration(m.Pool.Healing.WithDefaults().UnhealthyAfter)
}

// isInCrashLoop reports whether the leader has found that a droplet's container keeps exiting.
func isInCrashLoop(st *inventory.State, d *inventory.Droplet) bool {
	return st.Report != nil && slices.ContainsFunc(st.Report.Conditions, func(c inventory.Condition) bool {
		return c.Type == EventCrashLoop && c.Droplet == d.Name
	})
}

// recordHealth stores what the health checks show now, so that the next leader judges them over the same time.
func (m *machine) recordHealth() {
	if outage := m.healthOutage(); outage != nil && outage.Recovered.IsZero() != m.areMostOldDown() {
		next := *outage
		next.Recovered = time.Time{}
		if outage.Recovered.IsZero() {
			next.Recovered = m.Now
		}
		m.editRollout().Outage = &next
	}

	crashes := maps.Collect(maps.All(m.Rollout.Crashes))
	maps.DeleteFunc(crashes, func(_ string, c inventory.Crash) bool { return !c.IsFatal }) // only those outlive their droplets
	areOldDown := m.areOldDown()
	for _, d := range m.Droplets {
		if !m.isNew(d) || !d.hasServed() || d.IsInFailedRegion {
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

// nextCrash returns a new droplet's crash record, updated with its health. An outage that the old droplets share restarts its
// min_healthy_time, and does not count against it unless healing has paid for a replacement.
func (m *machine) nextCrash(d Droplet, areOldDown bool) inventory.Crash {
	c := m.Rollout.Crashes[d.Name]
	wasDown := !c.Since.IsZero()
	switch {
	case d.Phase != inventory.Serving:
		c.IsFatal = c.IsFatal || (wasDown && d.ReasonType == inventory.ReasonDown)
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
		c.IsFatal = isWorkerCanary || c.Count >= fatalOutages || m.hasPassed(m.Clock.Deadline(c.Since, m.unhealthyAfter()))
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

// IsJudged reports whether a droplet's failures could still stop its rollout or its replacement.
func IsJudged(st *inventory.State, p *inventory.Pool, d *inventory.Droplet) bool {
	r := inventory.CurrentRollout(st, p)
	isStopped := r.Paused != nil || AreReplacementsStopped(r)
	return !isStopped && IsNew(st, r, d)
}

// RecordExits returns the writes that add the exits of a serving container to the evidence. exits are their times, oldest first, and log
// explains them. Each exit restarts the droplet's min_healthy_time.
func RecordExits(st *inventory.State, p *inventory.Pool, d *inventory.Droplet, exits []time.Time, log []string, now time.Time) (w Writes) {
	r := inventory.CurrentRollout(st, p)
	stored := r.Crashes[d.Name]
	exits = slices.DeleteFunc(slices.Clone(exits), func(at time.Time) bool { return !at.After(timing.Later(d.Served, r.Since)) })

	crash := stored
	if len(exits) > 0 {
		isBlamed := r.Outage == nil && len(exits) >= fatalExits && now.Sub(exits[0]) >= ComparisonDelay
		crash.Recovered = timing.Later(crash.Recovered, exits[len(exits)-1])
		crash.IsFatal = crash.IsFatal || isBlamed
	}
	if crash != stored {
		w.Rollout = new(*r)
		w.Rollout.Crashes = maps.Collect(maps.All(r.Crashes))
		w.Rollout.Crashes[d.Name] = crash
	}

	g := st.Generation(p.Name, r.Generation)
	if g == nil || r.Phase == inventory.RolloutComplete || len(log) == 0 {
		return w
	}
	isFirstLog := len(g.FailureLog) == 0 && crash != (inventory.Crash{})
	if isFirstLog || crash.IsFatal != stored.IsFatal {
		w.Generations = []*inventory.Generation{new(*g)}
		w.Generations[0].FailureLog = log
	}
	return w
}
