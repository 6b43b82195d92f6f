package release

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// crashLoop is how many crashes fail a boot. The unit's restart delays add up to 15 s by then.
	crashLoop = 5
	// sharedCrashLoop is how many fail it if another droplet crashes in the same way. One may be a race at the first start.
	sharedCrashLoop = 2
	// crashPatience is how long a booting container may keep crashing while no client is at risk, as when its database is not reachable yet.
	crashPatience = 30 * time.Second
	// FrequentExits is how many recent clean exits suggest that a worker cannot work, such as one that has lost its database.
	FrequentExits = 3
)

// Container is what a droplet's status unit has reported. The zero value is a unit that has not responded.
type Container struct {
	// HasFailed means that the unit cannot get as far as starting the application.
	HasFailed bool
	// IsCrashed means that the application waits for its restart after a crash.
	IsCrashed bool
	// Crashes counts those since the boot. ExitCode is that of the last one, and FirstCrash when the leader learned of any.
	Crashes    int
	ExitCode   int
	FirstCrash time.Time
	// CleanExits counts a worker's recent exits with code 0 that were no crashes.
	CleanExits int
	// IsSteady means that the application is known to run now, and to have had no recent clean exit.
	IsSteady bool
	// IsUnconnected means that a worker is known to run now, and never to have connected. IsConnected means that it is known to hold a
	// connection now. ConnectedAfter is how long after its start it first did, or 0.
	IsUnconnected  bool
	IsConnected    bool
	ConnectedAfter time.Duration
	// IsUsuallyConnected means that it has held a connection for most of the time that it ran, even if it holds none now.
	IsUsuallyConnected bool
	// CheckStarted is since when a worker has run without passing its health command, or zero. CheckFailed is when its last result was last
	// seen to be a failure.
	CheckStarted time.Time
	CheckFailed  time.Time
}

// exitHints explain the exit codes that usually come without an error in the log.
var exitHints = map[int]string{0: " (its command must stay in the foreground)", 137: " (killed, probably for lack of memory)"}

// DescribeExit returns a clause about a container's exit.
func DescribeExit(code int) string {
	return fmt.Sprintf("the container exited with code %d%s", code, exitHints[code])
}

// Containers has the reports of a pool's droplets, by name.
type Containers map[string]Container

// IsBootFatal reports whether a booting droplet has failed, so that waiting for its deadline would be in vain.
func IsBootFatal(st *inventory.State, p *inventory.Pool, d *inventory.Droplet, reports Containers, now time.Time) bool {
	if d.Adopted || IsBootExcused(st, d) {
		return false
	}
	own := reports[d.Name]
	if own.HasFailed || isHealthCommandFatal(st, p, d, reports, now) {
		return true
	}
	if !own.IsCrashed || !isBootLooping(st, d, reports) {
		return false
	}
	return now.Sub(own.FirstCrash) >= timeToStopCrashing(st, p)
}

// timeToStopCrashing returns how long after its first crash a booting droplet may still recover. Waiting costs nothing while the pool has
// all its droplets, or has never served.
func timeToStopCrashing(st *inventory.State, p *inventory.Pool) time.Duration {
	droplets := st.PoolDroplets(p.Name)
	serving := 0
	for _, d := range droplets {
		if d.Phase == inventory.Serving && st.CountDown(d) == 0 {
			serving++
		}
	}
	isFirstAttempt := p.BootFailure == nil && !slices.ContainsFunc(droplets, hasServed)

	switch {
	case serving >= p.Desired, isFirstAttempt:
		return crashPatience
	case StateOf(st, p).HasEnded():
		return 0
	}
	return ComparisonDelay // the old droplets first get time to show the same
}

func isBootLooping(st *inventory.State, d *inventory.Droplet, reports Containers) bool {
	own := reports[d.Name]
	if own.Crashes >= crashLoop {
		return true
	}
	return slices.ContainsFunc(st.PoolDroplets(d.Pool), func(other *inventory.Droplet) bool {
		isPeer := other.Name != d.Name && other.TemplateHash == d.TemplateHash
		return isPeer && crashAlike(own, reports[other.Name])
	})
}

func crashAlike(a, b Container) bool {
	return min(a.Crashes, b.Crashes) >= sharedCrashLoop && a.ExitCode == b.ExitCode
}

// IsBootExcused reports whether a droplet's failure to start probably has an outside cause, such as a registry or a database, so that a
// new droplet would do no better: the same template serves, or the old droplets fail too. A replacement on trial has the first by nature.
func IsBootExcused(st *inventory.State, d *inventory.Droplet) bool {
	if IsInOutage(st.Rollouts.Get(d.Pool)) {
		return true
	}
	return !d.IsOnTrial && slices.ContainsFunc(st.PoolDroplets(d.Pool), func(other *inventory.Droplet) bool {
		return other.Phase == inventory.Serving && other.TemplateHash == d.TemplateHash
	})
}

// AreCleanExitsFatal reports whether a new worker's clean exits count against its release. A worker that frees its memory looks like one
// that has lost its database, so only old workers that have the same command and do not exit can tell them apart. An operator
// who knows better skips the guard.
func AreCleanExitsFatal(st *inventory.State, p *inventory.Pool, d *inventory.Droplet, reports Containers) bool {
	if reports[d.Name].CleanExits < FrequentExits || CurrentRollout(st, p).SkipsGuard {
		return false
	}
	old := comparableWorkers(st, p, d, isServingWorker)
	mayExit := func(other *inventory.Droplet) bool { return !reports[other.Name].IsSteady }
	return len(old) > 0 && !slices.ContainsFunc(old, mayExit)
}

// GroupExitWarnings returns the conditions of the serving workers that exit frequently, in a pool whose rollout has ended and in its
// linked pools.
func GroupExitWarnings(st *inventory.State, p *inventory.Pool) (found []inventory.Condition) {
	if st.Report == nil || IsInProgress(CurrentRollout(st, p)) {
		return nil
	}
	group := append(Linked(st, p.Name), p)
	for _, c := range st.Report.Conditions {
		d := st.Droplets.Get(c.Droplet)
		if c.Type != condition.DropletFrequentExits || d == nil {
			continue
		}
		if d.Phase == inventory.Serving && slices.Contains(group, st.Pools.Get(d.Pool)) {
			found = append(found, c)
		}
	}
	return found
}

// PreviousWorkers returns the old workers that a new one is compared with: those that serve, or else those that its rollout has stopped
// and kept, as it does first if only one copy may run.
func PreviousWorkers(st *inventory.State, p *inventory.Pool, d *inventory.Droplet) []*inventory.Droplet {
	if serving := comparableWorkers(st, p, d, isServingWorker); len(serving) > 0 {
		return serving
	}
	generation := CurrentRollout(st, p).Generation
	return comparableWorkers(st, p, d, func(other *inventory.Droplet) bool { return other.IsKept() && other.KeptBy == generation })
}

func isServingWorker(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }

// comparableWorkers returns the matching droplets of an earlier release that have a new worker's command. A rollback has none: its
// template has served before, and may be working off the backlog that the other one left.
func comparableWorkers(
	st *inventory.State, p *inventory.Pool, d *inventory.Droplet, matches func(*inventory.Droplet) bool,
) (old []*inventory.Droplet) {
	r := CurrentRollout(st, p)
	if !IsInProgress(r) || IsRollback(st, r) {
		return nil
	}
	for _, other := range st.PoolDroplets(p.Name) {
		hasKnownCommand := !other.Adopted
		isOtherRelease := !IsNew(st, r, other) && other.TemplateHash != d.TemplateHash
		if !matches(other) || !isOtherRelease {
			continue
		}
		if hasKnownCommand && haveSameCommand(st.ContainerOf(p, d), st.ContainerOf(p, other)) {
			old = append(old, other)
		}
	}
	return old
}

func haveSameCommand(a, b *inventory.Container) bool {
	if a == nil || b == nil {
		return false
	}
	return slices.Equal(a.Entrypoint, b.Entrypoint) && slices.Equal(a.Command, b.Command)
}
