// Package jobs runs each due time of a scheduled job at most once, and never two runs of a job together.
//
// As for a release command, the leader records a run's droplet before it asks that droplet to start it. A status unit starts each run
// only once, so any leader may repeat the request, and no run moves to a second droplet.
//
//	pending ──▶ running ──▶ succeeded, failed or unknown
//	   └──▶ missed or skipped
//
// A one-off command is a job with one run. Its record holds the command, because no template does.
//
// The store may be older than the droplets, after a restore or a rebuild. Before each run, the leader therefore asks all of the pool's
// droplets whether they have seen it, or still run the job.
package jobs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/job"
	"github.com/doproxy/doproxy/inventory"
)

// pollIntervals are by the state of the run. A pending one queries the whole pool.
var pollIntervals = map[inventory.JobState]time.Duration{inventory.JobPending: 5 * time.Second, inventory.JobRunning: time.Second}

type controller struct {
	keys      inventory.Keys
	units     container.Client
	polls     map[string]*poll     // by the key of State.Jobs
	inherited []*inventory.Droplet // from this term's first state
}

// New returns the controller for one term of leadership.
func New(keys inventory.Keys, units container.Client) control.Controller {
	c := &controller{keys: keys, units: units}
	return control.Controller{
		Name: "jobs", Plan: c.plan, IsUnused: func(st *inventory.State) bool { return st.Jobs.Len() == 0 && len(inputs(st)) == 0 },
		CallTimeout: 10 * time.Second, MinInterval: 200 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

// inputs returns the jobs that are declared or recorded. A new pool's schedules begin when it serves.
func inputs(st *inventory.State) map[string]input {
	all := map[string]input{}
	for key, h := range st.Jobs.All() {
		all[key] = input{state: st, pool: h.Pool, job: inventory.Job{Name: h.Job}, isRemoved: true}
	}
	for p := range st.Pools.Values() {
		addOneOffs(all, st, p)
		declared, serving := job.Serving(st, p)
		for _, j := range declared {
			if key := p.Name + "/" + j.Name; len(serving) > 0 || p.Desired == 0 || st.Jobs.Get(key) != nil {
				all[key] = input{state: st, pool: p.Name, job: j, serving: serving}
			}
		}
	}
	return all
}

func (c *controller) plan(v control.View) (out control.Plan) {
	st := v.State
	if st.Err != nil || !st.Listed || st.Meta == nil {
		return out
	}
	if c.polls == nil {
		c.inherited = st.SortedDroplets()
	}
	all, polls, now := inputs(st), c.polls, v.Now.Add(v.WallAhead)
	out.Report, c.polls = new(control.Report), map[string]*poll{}
	wait := time.Minute - now.Sub(now.Truncate(time.Minute))
	for _, key := range slices.Sorted(maps.Keys(all)) {
		in := all[key]
		stored := st.JobHistory(in.pool, in.job.Name)
		if guard, _ := inventory.Delete(c.keys, stored); st.Unreadable[c.keys.Pool(in.pool)] != "" || st.Unreadable[guard.Key] != "" {
			continue
		}
		run := activeRun(stored)
		p := pollOf(run, polls[key], v.Now)
		c.polls[key], in.poll, in.now = p, *p, now
		in.hasLostDroplet = c.hasLostDroplet(st, in.pool)
		out.Report.Conditions = append(out.Report.Conditions, conditions(stored)...)

		if next := plan(in); !reflect.DeepEqual(next, stored) {
			out.Groups = append(out.Groups, c.write(st, stored, next))
		} else if run.IsActive() {
			wait = min(wait, time.Second)
			if p.isDue(v.Now) {
				out.Calls = append(out.Calls, c.call(in, run, p))
			}
		}
		out.Next = v.Now.Add(wait)
	}
	return out
}

// pollOf returns the previous poll, which may be nil, if that is about the same run in the same state, and otherwise a new one.
func pollOf(run *inventory.JobRun, previous *poll, now time.Time) *poll {
	if previous != nil && previous.run == run.ID && previous.state == run.State {
		return previous
	}
	return &poll{run: run.ID, state: run.State, began: now}
}

func (p *poll) isDue(now time.Time) bool {
	return !p.isBusy && now.Sub(p.sent) >= pollIntervals[p.state]
}

func (c *controller) hasLostDroplet(st *inventory.State, pool string) bool {
	return slices.ContainsFunc(c.inherited, func(d *inventory.Droplet) bool {
		return d.Pool == pool && !d.Phase.Leaving() && st.Droplets.Get(d.Name) == nil
	})
}

// write replaces a record with next, or deletes it if next is nil.
func (c *controller) write(st *inventory.State, stored, next *inventory.JobHistory) (g control.Group) {
	if next == nil {
		g.Writes.Add(inventory.Delete(c.keys, stored))
		return g
	}

	g.Writes.Add(inventory.Put(c.keys, next))
	run := activeRun(next)
	if d := st.Droplets.Get(run.Droplet); d != nil { // a concurrent decision to remove it conflicts
		unchanged, _ := inventory.Put(c.keys, d)
		g.Writes.Guards = append(g.Writes.Guards, unchanged)
	}
	isAssigned := run.State == inventory.JobRunning && activeRun(stored).State == inventory.JobPending
	if p := st.Pools.Get(next.Pool); p != nil && isAssigned { // so does a maintenance that stops the work
		g.Writes.Guards = append(g.Writes.Guards, st.WorkGuards(c.keys, p)...)
	}
	return g
}

// call asks droplets about a stored run: its own droplet, which starts it if necessary, or else all that could have started it.
func (c *controller) call(in input, run *inventory.JobRun, p *poll) control.Call {
	starts := run.State == inventory.JobRunning && !p.hasStarted && in.now.Sub(run.Started) < startWindow
	send := func(ctx context.Context) ([]report, error) {
		droplets := in.witnesses(run)
		reports := make([]report, len(droplets))
		var requests sync.WaitGroup
		for i, d := range droplets {
			requests.Go(func() { reports[i] = c.query(ctx, in, d, run.ID, starts) })
		}
		requests.Wait()
		return reports, nil
	}
	return control.NewCall("query job", func(now time.Time) { p.isBusy, p.sent = true, now }, send, func(a control.Answer[[]report]) {
		p.isBusy, p.reports, p.ended = false, a.Value, a.Ended
		p.hasStarted = p.hasStarted || len(a.Value) > 0 && a.Value[0].Run.State != ""
	})
}

// witnesses returns a run's droplet, or else all that could have started it.
func (in input) witnesses(run *inventory.JobRun) (droplets []*inventory.Droplet) {
	for _, d := range in.state.PoolDroplets(in.pool) {
		mayHaveStarted := run.Droplet == "" && (d.Adopted || !d.Served.IsZero())
		if (mayHaveStarted || d.Name == run.Droplet) && !container.SharesAddress(in.state, d) {
			droplets = append(droplets, d)
		}
	}
	return droplets
}

// query asks one droplet about a run.
func (c *controller) query(ctx context.Context, in input, d *inventory.Droplet, run string, starts bool) report {
	r := report{droplet: d.Name}
	target := container.TargetOf(in.state, d)
	if oneOff := in.oneOff(); oneOff != nil {
		r.JobStatus, r.err = c.units.Command(ctx, target, run, commandRequest(oneOff, starts))
	} else {
		r.JobStatus, r.err = c.units.Job(ctx, target, in.job.Name, run, starts)
	}
	if errors.Is(r.err, container.ErrNotFound) {
		r.isUnsupported = true
		r.err = nil
	}
	return r
}

// schedulerAdvice is for jobs that behave like a framework's scheduler, which starts tasks in the background and must run every minute.
const schedulerAdvice = "a framework's scheduler belongs in a worker pool, with the framework's lock, because old and new " +
	"workers overlap during a deploy"

// conditions reports the newest run that has ended, unless it succeeded and left nothing behind. The result of a one-off command is
// only for its caller: no later run would clear the condition.
func conditions(h *inventory.JobHistory) []inventory.Condition {
	if h.OneOff != nil {
		return nil
	}
	last := lastResult(h)
	names := h.Pool + " " + h.Job
	found := func(kind inventory.EventType, verb, fix string) []inventory.Condition {
		message := fmt.Sprintf("job %s of pool %s %s: %s", h.Job, h.Pool, verb, last.Message)
		return []inventory.Condition{{Key: string(kind) + " " + names, Type: kind, Pool: h.Pool, Message: message, Fix: fix}}
	}
	repeat := fmt.Sprintf("see `doproxy job list %s`, then run it with `doproxy job run %[1]s`", names)

	switch last.State {
	case inventory.JobFailed, inventory.JobUnknown:
		return found(condition.JobFailed, "failed", repeat)
	case inventory.JobMissed:
		if wasDueDuringRun(h, last) {
			repeat += "; " + schedulerAdvice
		}
		return found(condition.JobMissed, "missed a run", repeat)
	}
	if last.LeftProcesses {
		return found(condition.JobLeftProcesses, "exited with code 0", "make its command wait for its children; "+schedulerAdvice)
	}
	return nil
}

// lastResult returns the newest run that has ended and was not skipped, or an empty one. A missed run does not hide a failure.
func lastResult(h *inventory.JobHistory) (last inventory.JobRun) {
	for _, r := range h.Runs {
		hidesFailure := last.State == inventory.JobFailed && r.State == inventory.JobMissed
		if !r.IsActive() && r.State != inventory.JobSkipped && !hidesFailure {
			last = r
		}
	}
	return last
}

// wasDueDuringRun reports whether another run was in progress when one came due.
func wasDueDuringRun(h *inventory.JobHistory, due inventory.JobRun) bool {
	return slices.ContainsFunc(h.Runs, func(r inventory.JobRun) bool {
		hadStarted := !r.Started.IsZero() && r.Started.Before(due.Due)
		return hadStarted && (r.IsActive() || r.Ended.After(due.Due))
	})
}
