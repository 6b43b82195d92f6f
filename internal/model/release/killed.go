package release

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// killWarningTime is for how long after a rollout its killed containers are reported.
const killWarningTime = time.Hour

// The bounds of StopGrace. A drain deadline of days is meant for connections, and must not keep an application that ignores its signal.
const (
	MinStopGrace = 30 * time.Second
	maxStopGrace = time.Hour
)

// StopGrace returns the time between the stop signal and SIGKILL for a container that is not a worker. Work can outlast its request, so
// a pool that sets a drain deadline gets that long. A faulty droplet may hang, and does not.
func StopGrace(st *inventory.State, d *inventory.Droplet) time.Duration {
	p := st.Pools.Get(d.Pool)
	if p == nil || !hasServed(d) || mayHang(st, d) {
		return MinStopGrace
	}
	return min(max(MinStopGrace, time.Duration(p.Policy.DrainDeadline)), maxStopGrace)
}

// mayHang reports whether a droplet is faulty. A rollback counts only if the release failed: an operator may have any other reason.
func mayHang(st *inventory.State, d *inventory.Droplet) bool {
	drained := *d
	drained.Phase = inventory.Draining // IsFaulty reads why a droplet leaves only in this phase

	g := st.Generation(d.Pool, d.Generation)
	hasFailed := g != nil && g.Failure != ""
	if !hasFailed && !isAtFault(g) {
		drained.TemplateHash = "" // IsFaulty then ignores rollbacks
	}
	return st.IsFaulty(&drained)
}

// IsStopping reports whether a droplet that has served waits for its container to exit, for at most StopGrace.
func IsStopping(d *inventory.Droplet) bool {
	isRequested := d.Phase == inventory.Deleting && !d.StopRequested.IsZero()
	return isRequested && hasServed(d) && d.Stopped == ""
}

// WithKilled returns a rollout which records that a droplet's container was killed. It returns nil if r is nil or has that already, or
// if no rollout replaced the droplet.
func WithKilled(r *inventory.Rollout, d *inventory.Droplet) *inventory.Rollout {
	if r == nil || d.ReasonType != inventory.ReasonOutdated {
		return nil
	}
	if slices.Contains(r.Killed, d.Name) {
		return nil
	}
	next := *r
	next.Killed = append(slices.Clone(r.Killed), d.Name)
	return &next
}

// recordKilledWorkers records the workers whose drain has ended without their exit, so that their droplet's deletion kills them.
func (m *machine) recordKilledWorkers() {
	if !m.Pool.Worker || !IsInProgress(m.Rollout) {
		return
	}
	for _, d := range m.Droplets {
		if !isCutOff(d.Droplet) {
			continue
		}
		if next := WithKilled(m.Rollout, d.Droplet); next != nil {
			m.editRollout().Killed = next.Killed
		}
	}
}

// isCutOff reports whether the drain of a worker has ended without its exit.
func isCutOff(d *inventory.Droplet) bool {
	mayHaveWorked := hasServed(d) && d.PrivateIPv4.IsValid()
	return mayHaveWorked && d.Phase == inventory.Deleting && d.Stopped == ""
}

// KilledByScaleIn names the surplus or removed droplets of a worker pool that are being deleted although their worker has not exited.
func KilledByScaleIn(st *inventory.State, p *inventory.Pool) (names []string) {
	for _, d := range st.PoolDroplets(p.Name) {
		isScaledIn := d.ReasonType == inventory.ReasonSurplus || d.ReasonType == inventory.ReasonRemoved
		if isScaledIn && isCutOff(d) {
			names = append(names, d.Name)
		}
	}
	return names
}

// KillWarning returns the condition of a pool whose rollout has killed containers, if there is one. Its end is zero until the rollout's.
func KillWarning(st *inventory.State, p *inventory.Pool, now time.Time) (found []inventory.Condition, end time.Time) {
	r := CurrentRollout(st, p)
	if !IsInProgress(r) {
		end = r.Since.Add(killWarningTime)
	}
	hasEnded := !end.IsZero() && !now.Before(end)
	if len(r.Killed) == 0 || hasEnded {
		return nil, time.Time{}
	}
	return []inventory.Condition{KillCondition(p, r.Killed)}, end
}

// KillCondition returns the warning that the containers on some droplets of a pool were killed.
func KillCondition(p *inventory.Pool, droplets []string) inventory.Condition {
	names := prose.List(droplets, listedNames)
	message := fmt.Sprintf("the container on %s did not exit after its stop signal, and was killed", names)
	fix := "set template.container.stop_signal to a signal that the application handles, or set policy.drain_deadline to give it longer"
	if p.Worker {
		message = fmt.Sprintf("the worker on %s did not exit within %s of its stop signal, and was killed, possibly during a job",
			names, p.Policy.WithDefaults().DrainDeadline)
		fix = "set template.container.stop_signal to a signal that the worker handles, or raise policy.drain_deadline for longer jobs"
	}
	return inventory.Condition{Key: "killed " + p.Name, Type: condition.RolloutContainersKilled, Pool: p.Name, Fix: fix}.WithDetail(message)
}

// GroupKillWarnings returns the KillWarning of a pool whose rollout has ended, and of the linked pools that followed it.
func GroupKillWarnings(st *inventory.State, p *inventory.Pool, now time.Time) []inventory.Condition {
	r := CurrentRollout(st, p)
	if IsInProgress(r) {
		return nil
	}

	all, _ := KillWarning(st, p, now)
	for _, linked := range Linked(st, p.Name) {
		if hasFollowed := !CurrentRollout(st, linked).Started.Before(r.Started); hasFollowed {
			found, _ := KillWarning(st, linked, now)
			all = append(all, found...)
		}
	}
	return all
}
