package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/controller/release"
	"github.com/doproxy/doproxy/internal/model/job"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

const (
	// startDeadline is how late a run may get a droplet, and startWindow how long that droplet is then asked to start it.
	startDeadline, startWindow = 10 * time.Minute, 2 * time.Minute
	// resultGrace is how long a result may take after the latest possible timeout, and the least time that a new leader asks for it.
	resultGrace = time.Minute
	keptRuns    = 10

	leftProcesses = "it left processes behind, which were killed"
)

// report is what a droplet responded about a run.
type report struct {
	unit.JobStatus

	droplet string
	err     error
	// isUnsupported means that the droplet's release lacks the job, or that its unit is too old for one-off commands.
	isUnsupported bool
}

// poll is what this term has learned about a run since it entered its state.
type poll struct {
	run                string
	state              inventory.JobState
	began, sent, ended time.Time // by the term's clock; sent and ended are of the last call
	reports            []report
	isBusy             bool
	hasStarted         bool // the droplet once reported the run, which it forgets if its disk is rebuilt
}

// input is everything that a job's plan depends on.
type input struct {
	now       time.Time // by the wall clock, which schedules refer to
	state     *inventory.State
	pool      string
	job       inventory.Job
	isRemoved bool // the serving release does not have the job
	serving   []*inventory.Droplet
	poll      poll
	// hasLostDroplet is set if one of the droplets that the pool had when this term began can no longer be asked.
	hasLostDroplet bool
}

// activeRun returns the oldest run that has not ended, or an empty one. Later runs wait for it.
func activeRun(h *inventory.JobHistory) *inventory.JobRun {
	if i := slices.IndexFunc(h.Runs, inventory.JobRun.IsActive); i >= 0 {
		return &h.Runs[i]
	}
	return new(inventory.JobRun)
}

// plan returns a job's next record, or nil to delete it. It is pure.
func plan(in input) *inventory.JobHistory {
	h := in.state.JobHistory(in.pool, in.job.Name)
	if h.OneOff == nil {
		in.addDueRuns(h)
	}
	in.skipStoppedRuns(h)
	first := activeRun(h)
	if in.isRemoved && first.State != inventory.JobRunning {
		return nil
	}
	for i := range h.Runs {
		switch r := &h.Runs[i]; {
		case r.State == inventory.JobRunning:
			in.collectResult(r)
		case r.State != inventory.JobPending:
		case in.now.Sub(r.Due) > startDeadline, !r.IsManual && i < len(h.Runs)-1:
			in.end(r, inventory.JobMissed, cmp.Or(r.Message, "the cluster had no leader when it was due"))
		case r != first:
			r.Message = "the previous run has not ended"
		case r.ID == in.poll.run && !in.poll.ended.IsZero():
			in.assignDroplet(r)
		}
	}
	for len(h.Runs) > keptRuns {
		h.Runs = withoutOldest(h)
	}
	return h
}

// skipStoppedRuns ends the pending runs that a maintenance forbids. A manual run is exempt if the API accepted it during the stop.
func (in input) skipStoppedRuns(h *inventory.JobHistory) {
	p := in.state.Pools.Get(in.pool)
	hasEnded := h.OneOff != nil && !h.IsActive()
	if p == nil || hasEnded {
		return
	}

	wasStopped := h.IsStopped
	h.IsStopped = in.state.WorkStoppedBy(p) != nil
	for i := range h.Runs {
		r := &h.Runs[i]
		isForbidden := h.IsStopped || wasStopped
		if r.IsManual {
			isForbidden = h.IsStopped && !wasStopped
		}
		if isForbidden && r.State == inventory.JobPending {
			in.end(r, inventory.JobSkipped, "a maintenance had stopped the pool's work")
		}
	}
}

// withoutOldest drops a run. It keeps active runs, the last result, and the last run that got a droplet, however many were missed or
// skipped since.
func withoutOldest(h *inventory.JobHistory) []inventory.JobRun {
	kept := []string{lastResult(h).ID}
	for _, r := range slices.Backward(h.Runs) {
		if r.Droplet != "" && !r.IsActive() {
			kept = append(kept, r.ID)
			break
		}
	}
	i := max(0, slices.IndexFunc(h.Runs, func(r inventory.JobRun) bool { return !r.IsActive() && !slices.Contains(kept, r.ID) }))
	return slices.Delete(h.Runs, i, i+1)
}

// addDueRuns adds the first and the last time that came due since the previous check, so a long outage causes one missed run and at most
// one late one. A changed schedule, or one that a wrong clock checked far ahead, begins now.
func (in input) addDueRuns(h *inventory.JobHistory) {
	if schedule := in.job.Cron + " " + in.job.TimeZone; h.Schedule != schedule || h.Checked.Sub(in.now) > 24*time.Hour {
		h.Schedule, h.Checked = schedule, in.now
	}
	isDue := func(t time.Time) bool { return !t.IsZero() && !t.After(in.now) }
	first := job.Next(in.job, h.Checked)
	if !isDue(first) {
		return
	}
	last := first
	for t := job.Next(in.job, in.now.Add(-startDeadline)); isDue(t); t = job.Next(in.job, t) {
		last = t
	}
	h.Checked = in.now
	for _, due := range []time.Time{first, last} {
		id := due.Format("20060102T1504Z")
		if !slices.ContainsFunc(h.Runs, func(r inventory.JobRun) bool { return r.ID == id }) {
			h.Runs = append(h.Runs, inventory.JobRun{ID: id, State: inventory.JobPending, Due: due})
		}
	}
}

// assignDroplet gives a pending run the droplet that already has it, or else the first that is ready, or records what it waits for.
func (in input) assignDroplet(r *inventory.JobRun) {
	find := func(matches func(report) bool) string {
		if i := slices.IndexFunc(in.poll.reports, matches); i >= 0 {
			return in.poll.reports[i].droplet
		}
		return ""
	}
	owner, busy := find(func(o report) bool { return o.Run.State != "" }), find(func(o report) bool { return o.IsBusy })
	ready := find(func(o report) bool { return o.IsReady && slices.Contains(in.serving, in.state.Droplets.Get(o.droplet)) })
	unreachable := find(func(o report) bool { return o.err != nil })
	// If this node has not followed the store since the due time, it may be reading a copy that lacks the run's start.
	p, mayBeCopy := in.state.Pools.Get(in.pool), r.Due.Before(in.state.Since)
	switch {
	case owner == "" && (mayBeCopy && in.state.Restored > 0 || p.RestoredAt.After(r.Due) || p.AcceptedRestore.After(r.Due)):
		in.end(r, inventory.JobMissed, "the store was restored from an older copy, so it may already have run")
	case owner == "" && mayBeCopy && (unreachable != "" || in.hasLostDroplet):
		in.end(r, inventory.JobMissed, "it may already have run on a droplet that is unreachable or gone")
	case owner != "", busy == "" && ready != "":
		r.State, r.Droplet, r.Message = inventory.JobRunning, cmp.Or(owner, ready), ""
		r.Started, r.Timeout = in.now, schema.WithDefaults(in.job).Timeout
	case in.isTooOld():
		in.end(r, inventory.JobFailed, "the pool's droplets are too old for one-off commands: replace them with `doproxy rollout restart "+
			in.pool+"`")
	case busy != "":
		r.Message = "the previous run has not ended on " + busy
	case unreachable != "":
		r.Message = "the status unit of " + unreachable + " is unreachable, or rejects this cluster's token"
	default:
		r.Message = "no droplet of the serving release is ready"
	}
}

// collectResult ends a run whose droplet has reported a result, or never will.
func (in input) collectResult(r *inventory.JobRun) {
	const unknown = "its result is unknown, because "
	var o report
	if len(in.poll.reports) > 0 {
		o = in.poll.reports[0]
	}
	age, hasWaited := in.now.Sub(r.Started), in.poll.ended.Sub(in.poll.began) >= resultGrace
	switch {
	case o.Run.State == unit.ReleaseSucceeded && o.Run.LeftProcesses:
		in.end(r, inventory.JobSucceeded, leftProcesses)
	case o.Run.State == unit.ReleaseSucceeded:
		in.end(r, inventory.JobSucceeded, "")
	case o.Run.TimedOut:
		in.end(r, inventory.JobFailed, fmt.Sprintf("it was killed after its timeout of %s", r.Timeout))
	case o.Run.State == unit.ReleaseFailed && in.stoppedBy() != "":
		in.end(r, inventory.JobFailed, "it was stopped by "+in.stoppedBy())
	case o.Run.State == unit.ReleaseFailed && o.Run.LeftProcesses:
		in.end(r, inventory.JobFailed, fmt.Sprintf("it exited with code %d, and %s", o.Run.ExitCode, leftProcesses))
	case o.Run.State == unit.ReleaseFailed:
		in.end(r, inventory.JobFailed, fmt.Sprintf("it exited with code %d", o.Run.ExitCode))
	case o.Run.State == unit.ReleaseUnknown:
		in.end(r, inventory.JobUnknown, unknown+"a restart of "+r.Droplet+" interrupted it")
	case in.state.Droplets.Get(r.Droplet) == nil:
		in.end(r, inventory.JobUnknown, unknown+r.Droplet+" was deleted")
	case hasWaited && age >= startWindow+resultGrace && o.err == nil && o.Run.State == "":
		in.end(r, inventory.JobUnknown, unknown+r.Droplet+" has no record of it")
	case hasWaited && age >= startWindow+time.Duration(r.Timeout)+resultGrace:
		in.end(r, inventory.JobUnknown, fmt.Sprintf("%s%s reported none within the timeout of %s", unknown, r.Droplet, r.Timeout))
	default:
		return
	}
	r.ExitCode, r.Output = o.Run.ExitCode, release.LogTail(o.Output)
	r.LeftProcesses = o.Run.LeftProcesses
}

func (in input) end(r *inventory.JobRun, state inventory.JobState, message string) {
	r.State, r.Message, r.Ended = state, message, in.now
}
