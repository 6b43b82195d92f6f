package release

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// silenceGrace is how long a unit may be unreachable before that is reported.
	silenceGrace = 90 * time.Second
	// startGrace is how long after a container starts its failing health checks are not shown. A worker passes only when it has run for
	// five seconds, and then needs four checks.
	startGrace, workerStartGrace = 10 * time.Second, 30 * time.Second
	// diagnosisLead is how long before its boot or rollout deadline a droplet's log is stored.
	diagnosisLead = 20 * time.Second
)

var (
	bootRunning    = inventory.Boot{State: inventory.BootHeld, Message: "running the release command"}
	bootStopped    = inventory.Boot{State: inventory.BootAbandoned, Message: "its release command did not succeed"}
	bootSuperseded = inventory.Boot{State: inventory.BootAbandoned, Message: "its release was superseded"}
	bootUnheard    = inventory.Boot{State: inventory.BootProgressing, Message: "booting", IsUnheard: true}
)

// bootOf returns the state of a booting droplet. It is nil if health checks tell as much.
func (in input) bootOf(d *inventory.Droplet) *inventory.Boot {
	o := in.seen[d.Name]
	r := in.pool.Release(o.status.ReleaseID)
	if o.heard.IsZero() && !d.Adopted {
		r = in.pool.Release(in.containerOf(d).ReleaseID())
	}
	isWaiting := o.status.State == unit.Waiting
	// Only the current release's command is ever run, so not even the stable one's droplets can wait for theirs.
	waitsInVain := isWaiting && !r.State.IsDone() && r.ID != in.pool.CurrentRelease().ID
	switch {
	case in.pool.RunningRelease().Runner == d.Name:
		if o.err != nil && in.elapsed(o.heard) >= silenceGrace {
			return &inventory.Boot{State: inventory.BootHeld, Message: "unreachable; waiting for the release command's result or timeout"}
		}
		return &bootRunning
	case isSpent(d), o.heard.IsZero() && (o.err == nil || d.Adopted):
		return in.lastBoot(d)
	case r.State.NeedsOperator():
		return &bootStopped
	case waitsInVain, !in.isWanted(r.ID) && (isWaiting || !r.State.IsDone()):
		return &bootSuperseded
	case o.err != nil:
		return in.silentBoot(d, o)
	case isWaiting && !r.State.IsDone():
		return &inventory.Boot{State: inventory.BootHeld, Message: "waiting for " + cmp.Or(in.obstacle(), "the release command")}
	}
	if in.awaitsHealthCommand(o) {
		return in.checkedBoot(d, o)
	}
	if isWaiting && r.ID == "" {
		return cmp.Or(in.heldBoot(d), in.reportedBoot(d, o))
	}
	return in.reportedBoot(d, o)
}

// lastBoot returns the state of a droplet without news. A worker's health check goes to its unit, and so tells nothing until that responds.
func (in input) lastBoot(d *inventory.Droplet) *inventory.Boot {
	isChecked := d.PrivateIPv4.IsValid()
	isFirstBoot := d.Served.IsZero() && !d.Adopted
	awaitsUnit := isChecked && isFirstBoot && in.seen[d.Name].heard.IsZero()
	if in.pool.Worker && awaitsUnit {
		return cmp.Or(d.Boot, &bootUnheard)
	}
	return d.Boot
}

// heldBoot returns the state of a droplet that waits although it has no release command, or nil if it may start. It has booted early.
func (in input) heldBoot(d *inventory.Droplet) *inventory.Boot {
	isLatest := !d.Adopted && release.Same(in.containerOf(d), in.pool.Template.Container)
	switch hold := release.HoldOf(in.state, in.pool); {
	case !isLatest:
		return &bootSuperseded
	case !in.pool.IsAwaiting():
		return nil
	case hold.NeedsOperator():
		return &inventory.Boot{State: inventory.BootAbandoned, Message: "pool " + in.pool.Awaits.Pool + " does not release its image"}
	}
	return &inventory.Boot{State: inventory.BootHeld, Message: "ready to start, and waiting for pool " + in.pool.Awaits.Pool}
}

// silentBoot returns the state of a droplet whose unit does not respond.
func (in input) silentBoot(d *inventory.Droplet, o observation) *inventory.Boot {
	isExplained := d.Boot != nil && !d.Boot.IsUnheard
	if in.elapsed(d.Active, o.heard) < silenceGrace && (isExplained || !in.isNearDeadline(d)) {
		return in.lastBoot(d)
	}
	message := fmt.Sprintf("no logs, because its status unit at %s:%d does not respond; check that firewalls and VPCs let the load "+
		"balancers reach that port, and that template.image is Debian or Ubuntu with cloud-init", d.PrivateIPv4, unit.Port)
	switch {
	case errors.Is(o.err, container.ErrUnauthorized):
		message = "no logs, because its status unit rejects this cluster's token"
	case !o.heard.IsZero():
		message = "its status unit stopped responding; the droplet may be out of memory"
	}
	return &inventory.Boot{State: inventory.BootProgressing, Message: message, Log: o.log}
}

// reportedBoot translates the status of a droplet that no release command delays.
func (in input) reportedBoot(d *inventory.Droplet, o observation) *inventory.Boot {
	s := o.status
	boot := &inventory.Boot{State: inventory.BootProgressing, HasExited: s.Restarts > 0}
	check, isRejected := in.rejectedCheck(d)
	stray := in.strayListeners(d, o)
	// A first boot's other users of apt often make a try fail. The unit reports Failed if that lasts.
	isErrorExpected := s.State == unit.Installing && !in.isNearDeadline(d)
	switch {
	case s.Message != "" && !isErrorExpected:
		boot.Message = sanitize(s.Message)
	case s.State == unit.Installing:
		boot.Message = "installing the container runtime"
	case s.State == unit.SettingUp:
		boot.Message = "running the setup script"
	case s.State == unit.Pulling:
		boot.Message = "pulling the image"
	case isOOMKilled(s):
		boot.Message = "the container ran out of memory: " + memoryFix
	case isRejected && o.rejectedFor() >= rejectionLimit:
		return &inventory.Boot{State: inventory.BootFailed, Message: describeRejection(check), Log: o.log}
	case stray != "":
		boot.Message = stray
		boot.ListensElsewhere = true
	case s.Restarts > 0:
		c := cmp.Or(in.containerOf(d), new(inventory.Container))
		boot.Message = describeExit(c, s.ExitCode, o.log)
	case in.isNearDeadline(d) && s.State != unit.Waiting:
		boot.Message = "the container is " + sanitize(string(s.State))
	case s.State == unit.Waiting || d.Boot != nil && in.now.Sub(o.notStarted) < in.startGrace():
		boot.Message = "starting the container"
	default:
		return nil
	}
	isFatal := release.IsBootFatal(in.state, in.pool, d, in.reports, in.now)
	if isFatal {
		boot.State = inventory.BootFailed
	}
	if isFatal || boot.HasExited || in.isNearDeadline(d) {
		boot.Log = o.log
	}
	return boot
}

// needsPID1 matches the errors of s6-overlay and other init systems that are not the first process.
var needsPID1 = regexp.MustCompile(`(?i)\b(?:only|must)\b.* as pid 1\b`)

// describeExit explains an exit, given the log before it.
func describeExit(c *inventory.Container, code int, log []string) string {
	hint := missingProgramHint(c.Entrypoint, c.Command, log)
	if hint == "" && slices.ContainsFunc(log, needsPID1.MatchString) {
		hint = " (it must be PID 1: set template.container.init to false)"
	}
	if hint == "" {
		return release.DescribeExit(code)
	}
	return fmt.Sprintf("the container exited with code %d%s", code, hint)
}

// programNotFound matches the error of the init process, which does not name the program.
var programNotFound = regexp.MustCompile(`catatonit.*failed to exec pid1: (No such file or directory|Not a directory)`)

// missingProgramHint names the program that a container could not find, given its log. It returns "" after any other exit.
func missingProgramHint(entrypoint, command, log []string) string {
	if !slices.ContainsFunc(log, programNotFound.MatchString) {
		return ""
	}

	program := sanitize(cmp.Or(slices.Concat(entrypoint, command)...))
	name, _, isAssignment := strings.Cut(program, "=")
	switch {
	case program == "":
		return " (the image lacks the program in its ENTRYPOINT or CMD, or that program's interpreter)"
	case isAssignment: // its value may be a secret
		return fmt.Sprintf(" (%q is no program: set the variable in env, or start the command with env)", name+"=...")
	case len(entrypoint) == 0: // only the droplet knows whether the image has one
		return fmt.Sprintf(" (the image lacks %q, its interpreter, or the program in its ENTRYPOINT)", program)
	}
	return fmt.Sprintf(" (the image lacks %q or its interpreter)", program)
}

func (in input) startGrace() time.Duration {
	if in.pool.Worker {
		return workerStartGrace
	}
	return startGrace
}

func isHeld(b *inventory.Boot) bool { return b != nil && b.State == inventory.BootHeld }

func (in input) isNearDeadline(d *inventory.Droplet) bool {
	within := time.Duration(min(in.pool.Policy.WithDefaults().BootDeadline, in.pool.Rollout.WithDefaults().HealthyDeadline))
	return d.Phase == inventory.Booting && !isHeld(d.Boot) && in.now.Sub(d.Since) >= within-min(diagnosisLead, within/2)
}

// withBoot returns a droplet with a new boot state, or d itself if only the log has grown. The boot deadline restarts after a hold.
func (in input) withBoot(d *inventory.Droplet, boot *inventory.Boot) *inventory.Droplet {
	old := d.Boot
	if old == boot || old != nil && boot != nil && old.State == boot.State && old.Message == boot.Message &&
		old.HasExited == boot.HasExited && old.FailsHealthCommand == boot.FailsHealthCommand && (len(old.Log) > 0 || len(boot.Log) == 0) {
		return d
	}
	next := *d
	if next.Boot = boot; isHeld(old) && !isHeld(boot) {
		next.Since = in.now
	}
	return &next
}
