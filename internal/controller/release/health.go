package release

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// withHealth returns the observation after a response about a worker's health command.
func (o observation) withHealth(s unit.Status, now time.Time) observation {
	if s.Health.Failures > 0 {
		o.checkFailed = now
	}

	// A crash restarts the time, and has its own limit.
	if s.State != unit.Running || !s.Health.IsLacking() {
		o.checkStarted = time.Time{}
	} else if o.checkStarted.IsZero() {
		o.checkStarted = now
	}
	return o
}

// lastHealthFailure returns how a worker's health command last failed, or nil if it has passed since or has no result.
func (in input) lastHealthFailure(d *inventory.Droplet) *inventory.HealthFailure {
	s := in.seen[d.Name].status
	if s.Health.Failures == 0 || s.State == unit.Crashed {
		return nil
	}
	return &inventory.HealthFailure{Message: describeHealthFailure(s.Health, in.containerOf(d)), Log: LogTail(s.Health.Output)}
}

// notExecutable matches the errors of the container runtime about a program that it cannot start.
var notExecutable = regexp.MustCompile(`^Error: .*(OCI runtime attempted to invoke a command that was not found|OCI permission denied)`)

// describeHealthFailure says how a health command has failed. Only the first argument is quoted, because the others may be long.
func describeHealthFailure(h unit.Health, c *inventory.Container) string {
	if h.TimedOut {
		return fmt.Sprintf("the health command did not finish within %s", unit.HealthTimeout)
	}

	const cannotExecute, notFound = 126, 127
	message := fmt.Sprintf("the health command exited with code %d", h.ExitCode)
	hasNotStarted := c != nil && len(c.HealthCommand) > 0 && slices.ContainsFunc(h.Output, notExecutable.MatchString)
	switch {
	case hasNotStarted && h.ExitCode == notFound:
		return fmt.Sprintf("%s (the image lacks %q or its interpreter)", message, sanitize(c.HealthCommand[0]))
	case hasNotStarted && h.ExitCode == cannotExecute:
		return fmt.Sprintf("%s (%q is not executable)", message, sanitize(c.HealthCommand[0]))
	case h.ExitCode == notFound:
		return message + " (the image lacks a program that it runs)"
	}
	return message
}

// healthFailure returns what a droplet's record should say about its health command. A healthy worker's first failures are not news.
func (in input) healthFailure(d *inventory.Droplet) *inventory.HealthFailure {
	o := in.seen[d.Name]
	if !o.isCurrent() {
		return d.HealthFailure
	}
	if !o.status.Health.IsLacking() || o.status.State == unit.Crashed {
		return nil
	}

	failure := in.lastHealthFailure(d)
	if failure == nil && o.status.Health.IsWaived {
		return &inventory.HealthFailure{Message: "the health command has not passed yet"}
	}
	return failure
}

// withHealthFailure returns a droplet with its healthFailure, or d itself if only the command's output has changed.
func (in input) withHealthFailure(d *inventory.Droplet) *inventory.Droplet {
	old, failure := d.HealthFailure, in.healthFailure(d)
	if old == failure || (old != nil && failure != nil && old.Message == failure.Message) {
		return d
	}
	next := *d
	next.HealthFailure = failure
	return &next
}

// needsHealthPolls reports whether a serving worker is polled although no rollout judges it, because its health command may be failing.
func (in input) needsHealthPolls(d *inventory.Droplet) bool {
	if d.Phase != inventory.Serving || !release.HasHealthCommand(in.state, in.pool, d) {
		return false
	}
	return d.HealthFailure != nil || in.state.CountDown(d) > 0
}

// healthAction returns what a running worker should do about its health command, or "".
func (in input) healthAction(d *inventory.Droplet) unit.Action {
	o := in.seen[d.Name]
	health := o.status.Health
	if !o.isCurrent() || !health.IsLacking() || isSpent(d) || container.SharesAddress(in.state, d) {
		return ""
	}
	if !health.IsWaived && release.WaivesHealthCommand(in.state, in.pool, d) {
		return unit.WaiveHealth
	}

	isPaused := in.state.Pause != nil || in.pool.Paused != nil
	isLeftAlone := in.pool.Healing.WithDefaults().IsOff || isPaused || d.Protected
	if health.State != unit.Unhealthy || isLeftAlone {
		return ""
	}
	// If the queue is down, every job began before the failures. By this time it has ended, and a signal cannot lose it.
	return unit.RestartIfUnhealthy(time.Duration(in.pool.Policy.WithDefaults().DrainDeadline))
}

// awaitsHealthCommand reports whether the health command explains a worker's boot. Exits do so while they are frequent.
func (in input) awaitsHealthCommand(o observation) bool {
	if o.checkStarted.IsZero() || o.status.Health.IsWaived {
		return false
	}
	return o.status.Restarts == 0 || in.now.Sub(o.checkStarted) >= workerStartGrace
}

// checkedBoot returns the state of a booting worker that runs, and has not passed its health command.
func (in input) checkedBoot(d *inventory.Droplet, o observation) *inventory.Boot {
	boot := &inventory.Boot{State: inventory.BootProgressing, Message: "waiting for the health command to pass"}
	failure := in.lastHealthFailure(d)
	if failure != nil {
		boot.Message = failure.Message
	}

	isOverdue := in.now.Sub(o.checkStarted) >= release.HealthCommandPatience || in.isNearDeadline(d)
	if !isOverdue {
		return boot
	}
	boot.FailsHealthCommand = true
	boot.Log = o.log
	if failure != nil && len(failure.Log) > 0 {
		boot.Log = failure.Log
	}
	if release.IsBootFatal(in.state, in.pool, d, in.reports, in.now) {
		boot.State = inventory.BootFailed
		boot.Message += "; " + in.rejectionHint()
	}
	return boot
}

// rejectionHint says what else than the release may explain that a new worker has not passed its health command.
func (in input) rejectionHint() string {
	if release.IsHealthFailureShared(in.droplets()) {
		return "the old workers fail theirs too, so check the queue"
	}
	return fmt.Sprintf("it has not passed within %s, and policy.boot_deadline can allow longer",
		inventory.Duration(release.HealthCommandPatience))
}
