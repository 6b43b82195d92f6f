package release

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// crashLoop is how many exits fail a boot. The unit's restart delays add up to 15 s by then.
	crashLoop = 5
	// sharedCrashLoop is how many fail it if another droplet exits in the same way. One exit may be a race at the first start.
	sharedCrashLoop = 2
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
)

// bootOf returns the state of a booting droplet. It is nil if health checks tell as much.
func (in input) bootOf(d *inventory.Droplet) *inventory.Boot {
	o := in.seen[d.Name]
	r := in.pool.Release(o.status.ReleaseID)
	if o.heard.IsZero() && !d.Adopted {
		r = in.pool.Release(in.containerOf(d).ReleaseID())
	}
	isWaiting := o.status.State == unit.Waiting
	switch {
	case in.pool.RunningRelease().Runner == d.Name:
		if o.err != nil && in.elapsed(o.heard) >= silenceGrace {
			return &inventory.Boot{State: inventory.BootHeld, Message: "unreachable; waiting for the release command's result or timeout"}
		}
		return &bootRunning
	case isSpent(d), o.heard.IsZero() && (o.err == nil || d.Adopted):
		return d.Boot
	case r.State.NeedsOperator():
		return &bootStopped
	case !in.isWanted(r.ID) && (isWaiting || !r.State.IsDone()):
		return &bootSuperseded
	case o.err != nil:
		return in.silentBoot(d, o)
	case isWaiting && !r.State.IsDone():
		return &inventory.Boot{State: inventory.BootHeld, Message: "waiting for " + cmp.Or(in.obstacle(), "the release command")}
	}
	if isWaiting && r.ID == "" {
		return cmp.Or(in.heldBoot(d), in.reportedBoot(d, o))
	}
	return in.reportedBoot(d, o)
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
	if in.elapsed(d.Active, o.heard) < silenceGrace && (d.Boot != nil || !in.isNearDeadline(d)) {
		return d.Boot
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
	switch {
	case s.Message != "":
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
	case s.Restarts > 0:
		boot.Message = fmt.Sprintf("the container exited with code %d%s", s.ExitCode, exitHints[s.ExitCode])
	case in.isNearDeadline(d) && s.State != unit.Waiting:
		boot.Message = "the container is " + sanitize(string(s.State))
	case s.State == unit.Waiting || d.Boot != nil && in.now.Sub(o.notStarted) < in.startGrace():
		boot.Message = "starting the container"
	default:
		return nil
	}
	isFatal := (s.State == unit.Failed || in.keepsExiting(d)) && !d.Adopted && !release.IsBootExcused(in.state, d)
	if isFatal {
		boot.State = inventory.BootFailed
	}
	if isFatal || boot.HasExited || in.isNearDeadline(d) {
		boot.Log = o.log
	}
	return boot
}

// exitHints explain the exit codes that usually come without an error in the log.
var exitHints = map[int]string{0: " (its command must stay in the foreground)", 137: " (killed, probably for lack of memory)"}

// keepsExiting reports whether a booting container is in a crash loop. In a rollout, the old droplets first get time to show the same.
func (in input) keepsExiting(d *inventory.Droplet) bool {
	o := in.seen[d.Name]
	isLooping := o.status.Restarts >= crashLoop || slices.ContainsFunc(in.droplets(), func(other *inventory.Droplet) bool {
		return other != d && other.TemplateHash == d.TemplateHash && crashAlike(o.status, in.seen[other.Name].status)
	})
	isCompared := release.StateOf(in.state, in.pool).HasEnded() || in.now.Sub(o.firstExit) >= release.ComparisonDelay
	return o.status.State == unit.Crashed && isLooping && isCompared
}

func crashAlike(a, b unit.Status) bool {
	return min(a.Restarts, b.Restarts) >= sharedCrashLoop && a.ExitCode == b.ExitCode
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
		old.HasExited == boot.HasExited && (len(old.Log) > 0 || len(boot.Log) == 0) {
		return d
	}
	next := *d
	if next.Boot = boot; isHeld(old) && !isHeld(boot) {
		next.Since = in.now
	}
	return &next
}
