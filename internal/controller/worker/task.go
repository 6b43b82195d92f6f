package worker

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// goal is what a droplet's record requires of its container.
type goal uint8

const (
	none       goal = iota
	finishJobs      // a worker exits when it is done
	shutDown        // any other container exits within release.StopGrace
	restart
	finishCommands // those beside the application end within commandWait
)

var (
	pollIntervals = map[goal]time.Duration{
		finishJobs: 2 * time.Second, shutDown: 500 * time.Millisecond, restart: 100 * time.Millisecond, finishCommands: 2 * time.Second,
	}
	callNames = map[goal]string{
		finishJobs: "stop worker", shutDown: "stop container", restart: "start container", finishCommands: "await commands",
	}
)

// The fleet planner's containerDeadline must exceed listenWait.
const (
	// restartGrace replaces release.StopGrace in a rollback, because clients are waiting.
	restartGrace = 2 * time.Second
	// listenWait is how long a restarted application may take to open its port. After that, health checks alone decide.
	listenWait = 30 * time.Second
	// workerSilence is how long a worker that no node reaches is assumed to be working, and unitSilence how long any other unit is retried.
	workerSilence, unitSilence = time.Minute, 5 * time.Second
	// commandWait is how long one-off commands may delay a deletion.
	commandWait = time.Hour
)

func goalOf(st *inventory.State, d *inventory.Droplet) goal {
	switch {
	case d.Phase == inventory.Serving || st.Pools.Get(d.Pool) == nil:
	case d.IsRestarting():
		return restart
	case d.Phase == inventory.Deleting && !d.BusySince.IsZero() && (d.Stopped != "" || d.StopRequested.IsZero()):
		return finishCommands
	case d.Stopped != "":
	case d.Phase == inventory.Draining && st.Pools.Get(d.Pool).Worker:
		return finishJobs
	case d.Phase == inventory.Deleting && !d.StopRequested.IsZero():
		return shutDown
	}
	return none
}

// task is the progress toward one goal during a term.
type task struct {
	goal       goal
	phaseSince time.Time // distinguishes a later task with the same goal
	stopGrace  time.Duration
	isBusy     bool
	last       response
	wasOverdue bool // the container outlasted its grace period

	began, polled time.Time
	responded     time.Time // initially began
}

func (t *task) begin(request, time.Time) { t.isBusy = true }

func (t *task) end(_ request, a control.Answer[response]) {
	if t.isBusy, t.polled = false, a.Ended; a.Err == nil {
		t.responded, t.last = a.Ended, a.Value
		t.wasOverdue = t.wasOverdue || t.isOverdue()
	}
}

// isOverdue reports whether the container is still exiting after its grace period.
func (t *task) isOverdue() bool {
	waited := t.responded.Sub(t.began)
	return t.last.State == unit.Stopping && (t.goal == shutDown && waited >= t.stopGrace || t.goal == restart && waited >= restartGrace)
}

func (t *task) nextRequest(st *inventory.State, d *inventory.Droplet) request {
	r := request{target: container.TargetOf(st, d), action: unit.StopApp}
	if p := st.Pools.Get(d.Pool); t.goal == restart {
		if r.action = unit.StartApp; !p.Worker {
			r.port = p.BackendOf(d).WithDefaults().Port
		}
	}
	// A worker that is past its drain deadline must not outlive it because of a command.
	if (t.isOverdue() || t.goal == finishCommands) && t.last.CanKill() {
		r.action = unit.KillApp
	}
	return r
}

// outcome returns the record with which the task ends, or nil while it continues.
func (t *task) outcome(st *inventory.State, d *inventory.Droplet) *inventory.Droplet {
	next, state := *d, t.last.State
	if t.goal == restart {
		if !t.last.isReady && state != unit.Crashed && (state != unit.Running || t.polled.Sub(t.began) < listenWait) {
			return nil
		}
		next.NeedsStart = false
		return &next
	}
	if t.goal == finishCommands {
		isBusy := (state == "" || t.last.Busy) && t.polled.Sub(d.BusySince) < commandWait || st.RunsJob(d.Name) // a job has its own timeout
		if isBusy && t.polled.Sub(t.responded) < workerSilence {
			return nil
		}
		next.BusySince = time.Time{}
		return &next
	}
	if (t.last.Busy || st.RunsJob(d.Name)) && d.BusySince.IsZero() {
		next.BusySince = t.responded
		return &next
	}
	subject, isUnreachable := "the container", t.polled.Sub(t.responded) >= unitSilence
	if t.goal == finishJobs {
		subject, isUnreachable = "the worker", t.polled.Sub(t.responded) >= workerSilence && st.CountDown(d) >= max(1, st.Nodes.Len())
	}
	switch {
	case state != "" && state != unit.Running && state != unit.Stopping:
		next.Stopped = subject + " has exited"
	case isUnreachable, d.PrivateIPv4.IsValid() && container.SharesAddress(st, d):
		next.Stopped, next.IsDiscarded = subject+" is unreachable", true
	case t.isOverdue() && (!t.last.CanKill() || t.polled.Sub(t.began) >= commandWait):
		next.Stopped, next.IsDiscarded = fmt.Sprintf("the container did not exit within %s", t.stopGrace), true
	default:
		return nil
	}
	return &next
}

// nextRollout returns the rollout to store with the task's outcome, or nil if it stays as it is.
func (t *task) nextRollout(st *inventory.State, outcome *inventory.Droplet, now time.Time) *inventory.Rollout {
	r := st.Rollouts.Get(outcome.Pool)
	switch {
	case t.goal == finishCommands && release.IsInProgress(r):
		return release.WithProgress(r, now) // otherwise the wait would now count as a stall
	case t.goal != shutDown:
		return nil
	}

	var next *inventory.Rollout
	if t.wasOverdue {
		next = release.WithKilled(r, outcome)
	}
	if t.stopGrace > release.MinStopGrace && release.IsInProgress(r) { // this wait, too, is no stall
		return release.WithProgress(cmp.Or(next, r), now)
	}
	return next
}
