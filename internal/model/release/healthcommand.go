package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// A worker's health command is a declared check. Its droplet fails the health check until the command has passed, so the rules for boots,
// crashes and shared outages apply. Where declared checks may not hold a change, the leader waives the command, and only reports it.

const (
	// HealthCommandPatience is how long a new worker may fail its health command, because it may still be starting.
	HealthCommandPatience = 2 * time.Minute
	// reconnectTime is how long new workers may keep failing after the old ones have recovered.
	reconnectTime = time.Minute
)

// HasHealthCommand reports whether a droplet was created with a health command.
func HasHealthCommand(st *inventory.State, p *inventory.Pool, d *inventory.Droplet) bool {
	if !p.Worker {
		return false
	}
	c := st.ContainerOf(p, d)
	return c != nil && len(c.HealthCommand) > 0
}

// WaivesHealthCommand reports whether a worker counts as healthy without having passed its health command.
func WaivesHealthCommand(st *inventory.State, p *inventory.Pool, d *inventory.Droplet) bool {
	isUnguarded := p.Rollout.WithDefaults().Guard == inventory.ActionNone
	if isUnguarded && d.Phase == inventory.Booting {
		return true
	}

	r := CurrentRollout(st, p)
	if !IsRunning(r) || !IsNew(st, r, d) {
		return false
	}
	return r.SkipsGuard || IsRollback(st, r) || changesSettingsDuringOutage(st, p, r)
}

// changesSettingsDuringOutage reports whether a pool was down before a rollout that keeps its image and its health command.
func changesSettingsDuringOutage(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) bool {
	stable := st.Generation(p.Name, r.Stable)
	if !r.Baseline.IsDown || stable == nil {
		return false
	}
	old, next := stable.Template.Container, p.Template.Container
	if old == nil || next == nil {
		return false
	}
	return old.PinnedImage() == next.PinnedImage() && slices.Equal(old.HealthCommand, next.HealthCommand)
}

// CheckedOldWorkers returns the serving workers whose health commands show whether a booting one is to blame for its failures.
func CheckedOldWorkers(st *inventory.State, p *inventory.Pool) []*inventory.Droplet {
	r := CurrentRollout(st, p)
	return slices.DeleteFunc(slices.Clone(st.PoolDroplets(p.Name)), func(d *inventory.Droplet) bool {
		return !isServingWorker(d) || IsNew(st, r, d) || !HasHealthCommand(st, p, d)
	})
}

// isHealthCommandFatal reports whether a booting worker has had its time to pass its health command. A pool that sets its own deadline
// gets all of that.
func isHealthCommandFatal(st *inventory.State, p *inventory.Pool, d *inventory.Droplet, reports Containers, now time.Time) bool {
	began := reports[d.Name].CheckStarted
	if began.IsZero() || p.Policy.BootDeadline != 0 || WaivesHealthCommand(st, p, d) {
		return false
	}
	if now.Sub(began) < HealthCommandPatience+ComparisonDelay { // an outage is recorded first
		return false
	}

	r := CurrentRollout(st, p)
	if IsInProgress(r) && r.Baseline.IsDown { // their failures are no news
		return true
	}
	// The old workers count as down only after three failures, which may take longer.
	old := CheckedOldWorkers(st, p)
	failing := slices.DeleteFunc(slices.Clone(old), func(other *inventory.Droplet) bool {
		return now.Sub(reports[other.Name].CheckFailed) >= reconnectTime
	})
	return 2*len(failing) <= len(old)
}

// AwaitsPeers reports whether a booting worker fails its health command, and most serving workers with its template do too. Another
// droplet would do no better.
func AwaitsPeers(st *inventory.State, d *inventory.Droplet) bool {
	if d.HealthFailure == nil {
		return false
	}
	hasOtherTemplate := func(other *inventory.Droplet) bool { return other.TemplateHash != d.TemplateHash }
	return IsHealthFailureShared(slices.DeleteFunc(slices.Clone(st.PoolDroplets(d.Pool)), hasOtherTemplate))
}

// IsHealthFailureShared reports whether most of the serving workers among some droplets fail their health command.
func IsHealthFailureShared(droplets []*inventory.Droplet) bool {
	serving := slices.DeleteFunc(slices.Clone(droplets), func(d *inventory.Droplet) bool { return !isServingWorker(d) })
	return 2*len(failingWorkers(serving)) > len(serving)
}

// failingWorkers returns the serving workers among some droplets that fail their health command.
func failingWorkers(droplets []*inventory.Droplet) []*inventory.Droplet {
	return slices.DeleteFunc(slices.Clone(droplets), func(d *inventory.Droplet) bool { return !isServingWorker(d) || d.HealthFailure == nil })
}

func isWorkerPool(st *inventory.State, pool string) bool {
	p := st.Pools.Get(pool)
	return p != nil && p.Worker
}

// RecordHealthCommand returns the writes that keep a new worker from replacing old ones while its health command fails again, which its
// health check shows only after three failures. failure is nil once it passes.
func RecordHealthCommand(
	st *inventory.State, p *inventory.Pool, d *inventory.Droplet, failure *inventory.HealthFailure, now time.Time,
) Writes {
	r := CurrentRollout(st, p)
	crash := r.Crashes[d.Name]
	switch {
	case crash.IsFatal:
	case failure != nil && !WaivesHealthCommand(st, p, d):
		crash.HealthFailure = failure.Message
		return recordCrash(st, r, d, crash, failure.Log)
	case crash.HealthFailure != "":
		crash.HealthFailure = ""
		crash.Recovered = now
	}
	return recordCrash(st, r, d, crash, nil)
}

// healthCommandDeadline returns until when a rollback waits to report on a worker whose command it has waived, or zero.
func (m *machine) healthCommandDeadline(d Droplet) time.Time {
	if d.HealthFailure == nil || !m.isRollingBack() {
		return time.Time{}
	}
	return m.Clock.Deadline(timing.Later(d.Since, m.Rollout.Started), HealthCommandPatience)
}

// healthCommandWait returns the wait for new workers that serve, and do not pass their health command.
func (m *machine) healthCommandWait() *inventory.Wait {
	for _, d := range m.staying() {
		until := m.healthCommandDeadline(d)
		isHeld := m.Rollout.Crashes[d.Name].HealthFailure != ""
		if d.isServing() && m.isNew(d) && (isHeld || !m.hasPassed(until)) {
			return &inventory.Wait{Reason: inventory.WaitEvidence, Message: d.Name + " to pass its health command", Until: until}
		}
	}
	return nil
}

// HealthCommandResult returns what the health commands of the serving workers among some droplets show.
func HealthCommandResult(droplets []*inventory.Droplet) *inventory.GuardResult {
	result := &inventory.GuardResult{Verdict: inventory.VerdictPassed, Basis: inventory.BasisChecks}
	failing := failingWorkers(droplets)
	if len(failing) == 0 {
		result.Message = "the workers passed their health command"
		return result
	}

	names := lists.Map(failing, func(d *inventory.Droplet) string { return d.Name })
	result.Verdict = inventory.VerdictInconclusive
	result.Message = "on " + prose.List(names, listedNames) + ", " + failing[0].HealthFailure.Message
	return result
}

// waivedCommandResult returns what a rollout that completes records about workers whose command it has waived, or nil if all have passed.
// Only an operator who does without the guard has accepted their failures, and not those of a rollback.
func (m *machine) waivedCommandResult() *inventory.GuardResult {
	var workers []*inventory.Droplet
	for _, d := range m.staying() {
		if m.isNew(d) {
			workers = append(workers, d.Droplet)
		}
	}
	if len(failingWorkers(workers)) == 0 {
		return nil
	}

	result := HealthCommandResult(workers)
	isUnguarded := m.Rollout.SkipsGuard || m.policy.Guard == inventory.ActionNone
	isAccepted := isUnguarded && !m.isRollingBack()
	if !isAccepted && IsHealthFailureShared(workers) {
		result.Verdict = inventory.VerdictFailed
		result.IsOutage = m.isRollingBack()
	}
	return result
}
