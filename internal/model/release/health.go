package release

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// judgeHealth compares the boots, exits and health checks of the new droplets with those of the old ones.
func (m *machine) judgeHealth() Decision {
	failure := m.healthFailure()
	isNewFailing := failure.Verdict == Bad || m.areNewDown()
	if !isNewFailing {
		return failure
	}

	isStillDown := m.baseline().IsDown && !m.haveOldRecovered()
	switch {
	case !m.baseline().IsDown && m.areOldDown():
		return Decision{Verdict: Outage, Reason: Unhealthy, Message: "the new droplets are not healthy, and the old droplets fail too"}
	case isStillDown && m.followsSource(): // a failure would roll back its source
		const message = "the new droplets are not healthy, and the old droplets already failed before the rollout"
		return Decision{Verdict: Outage, Reason: Unhealthy, IsPrior: true, Message: message}
	}
	return failure // also if the pool was down before: a fix that does not work either has nothing to wait for
}

func (m *machine) haveOldRecovered() bool { return m.isAnyOldUp() && !m.areOldDown() }

// followsSource reports whether a linked pool rolls out a release of its source, as opposed to a change of its own.
func (m *machine) followsSource() bool {
	if m.Pool.Template.Source() == "" {
		return false
	}
	return m.Fallback == nil || LeavesSource(m.Pool, m.Fallback)
}

// healthFailure returns why the new droplets are bad unless the old ones fail too, or the zero Decision.
func (m *machine) healthFailure() Decision {
	if boot := m.bootFailure(); boot.Verdict == Bad {
		return boot
	}
	if m.IsFrozen {
		return Decision{}
	}
	if connection := m.connectionFailure(); connection.Verdict == Bad {
		return connection
	}
	crashed, check := m.crashed()
	if len(crashed) < m.crashLimit() {
		return Decision{}
	}

	how := m.describeCrash(m.Rollout.Crashes[crashed[0]], check)
	return Decision{Verdict: Bad, Reason: Crashed, Message: prose.List(crashed, listedNames) + " " + how}
}

// describeCrash says what droplets did that count as crashed. check is a health check that one of them fails, or "".
func (m *machine) describeCrash(crash inventory.Crash, check string) string {
	switch {
	case crash.IsClean:
		return "kept exiting with code 0, and the old workers with the same command did not"
	case crash.HealthFailure != "":
		return "ran and then became unhealthy: " + crash.HealthFailure
	case crash.ExitCode != 0:
		return "served and then crashed: " + DescribeExit(crash.ExitCode)
	case check != "":
		return "served and then failed the health check (" + healthcheck.Describe(check, 0) + ")"
	case m.Pool.Template.Container != nil:
		return "served and then crashed"
	}
	return "served and then failed the health check"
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
		if m.isNew(d) && d.Phase.Leaving() && d.ReasonType == inventory.ReasonUnhealthy {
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
		case !m.isNew(d), d.Presence != Staying, d.IsInFailedRegion:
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
		return d.Boot.HasExited || d.Boot.FailsHealthCommand
	}
	return !m.Pool.Worker && healthcheck.IsErrorResponse(d.FailedCheck)
}

// areOldDown reports whether most old droplets fail. After an outage that stays true for healing.unhealthy_after, so that the new ones
// have time to recover too.
func (m *machine) areOldDown() bool {
	if m.areMostOldDown() {
		return true
	}
	return m.healthOutage() != nil && !m.hasPassed(m.recoveryDeadline())
}

func (m *machine) areMostOldDown() bool {
	old := 0
	down := 0
	for _, d := range m.Droplets {
		if m.isNew(d) || d.Phase != inventory.Serving || d.IsInFailedRegion {
			continue
		}
		old++
		if d.WasDown || failsUnseen(m.State, d.Droplet) {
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
	return isRecovering && !m.hasPassed(m.steadyAt(crash))
}

// healthOutage returns the stored outage if health checks show it, and otherwise nil.
func (m *machine) healthOutage() *inventory.RolloutOutage {
	if outage := m.Rollout.Outage; outage != nil && Reason(outage.Reason) == Unhealthy {
		return outage
	}
	return nil
}

// failsUnseen reports whether the leader has found a fault that a droplet's health check may miss.
func failsUnseen(st *inventory.State, d *inventory.Droplet) bool {
	return d.HealthFailure != nil || isInCrashLoop(st, d)
}

// isInCrashLoop reports whether the leader has found that a droplet's container keeps exiting.
func isInCrashLoop(st *inventory.State, d *inventory.Droplet) bool {
	return st.Report != nil && slices.ContainsFunc(st.Report.Conditions, func(c inventory.Condition) bool {
		return c.Type == condition.DropletCrashLoop && c.Droplet == d.Name
	})
}
