// Package worker is the controller that stops the containers of droplets that are being removed, and starts those that a rollback
// restores. A worker is stopped when it begins to drain, and any other container when the fleet planner sets Droplet.StopRequested. The
// planner deletes the droplet once Droplet.Stopped is set, or at a deadline.
package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

type controller struct {
	keys  inventory.Keys
	units container.Client
	tasks map[string]*task // by hostname
}

// New returns the controller for one term.
func New(keys inventory.Keys, units container.Client) control.Controller {
	c := &controller{keys: keys, units: units}
	return control.Controller{
		Name: "workers", Plan: c.plan, IsUnused: func(st *inventory.State) bool { return len(pending(st)) == 0 },
		CallTimeout: 10 * time.Second, MinInterval: 50 * time.Millisecond, RetryMin: 100 * time.Millisecond, RetryMax: 10 * time.Second,
	}
}

// pending returns the droplets whose containers must be stopped or started.
func pending(st *inventory.State) (all []*inventory.Droplet) {
	for _, d := range st.SortedDroplets() {
		if goalOf(st, d) != none {
			all = append(all, d)
		}
	}
	return all
}

func (c *controller) plan(v control.View) control.Plan {
	plan := control.Plan{Report: new(control.Report)}
	known := c.tasks
	c.tasks = map[string]*task{}
	for _, d := range pending(v.State) {
		t, goal := known[d.Name], goalOf(v.State, d)
		if goal == finishCommands && !d.IsRestorable() && !isShuttingDown(v.State, d, t) {
			until := "its one-off command ends, or at " + d.BusySince.Add(commandWait).UTC().Format("15:04 MST")
			if v.State.RunsJob(d.Name) {
				until = "its job ends or times out"
			}
			plan.Report.Conditions = append(plan.Report.Conditions, inventory.Condition{
				Key: "busy " + d.Name, Type: condition.DropletBusy, Pool: d.Pool, Droplet: d.Name,
				Message: fmt.Sprintf("%s is deleted when %s", d.Name, until),
				Fix:     "wait, or end it with `doproxy ssh " + d.Name + " podman stop --all`",
			})
		}
		if t != nil && t.isBusy { // also for an earlier goal, so that no start overtakes a stop
			c.tasks[d.Name] = t
			continue
		}
		if t == nil || t.goal != goal || !t.phaseSince.Equal(d.Since) {
			t = &task{goal: goal, phaseSince: d.Since, began: v.Now, responded: v.Now}
		}
		t.stopGrace = release.StopGrace(v.State, d)
		c.tasks[d.Name] = t
		switch next, due := t.outcome(v.State, d), t.polled.Add(pollIntervals[goal]); {
		case next != nil:
			var g control.Group
			g.Writes.Add(inventory.Put(c.keys, next))
			if r := t.nextRollout(v.State, next, v.Now); r != nil {
				g.Writes.Add(inventory.Put(c.keys, r))
			}
			plan.Groups = append(plan.Groups, g)
		case !v.Now.Before(due):
			r := t.nextRequest(v.State, d)
			plan.Calls = append(plan.Calls, control.NewCallFor(callNames[goal], r, t.begin, c.send, t.end, "droplet", d.Name))
		case plan.Next.IsZero() || due.Before(plan.Next):
			plan.Next = due
		}
	}
	return plan
}

// isShuttingDown reports whether a busy droplet may only be running its shutdown script, which is normal and brief. t may be nil.
func isShuttingDown(st *inventory.State, d *inventory.Droplet, t *task) bool {
	c := st.ContainerOf(st.Pools.Get(d.Pool), d)
	hasScript := c != nil && c.HostScripts != nil && c.HostScripts.Shutdown != ""
	hasOtherCommand := st.RunsJob(d.Name) || (t != nil && t.last.Busy && !t.last.IsShuttingDown)
	return hasScript && !hasOtherCommand
}

// request is a call to a status unit. Its action is idempotent, so it also serves to poll.
type request struct {
	target container.Target
	action unit.Action
	port   uint16 // on which a started application must listen, or zero
}

type response struct {
	unit.Status
	isReady bool // it runs, and listens if it has a port
}

func (c *controller) send(ctx context.Context, r request) (response, error) {
	status, err := c.units.Do(ctx, r.target, r.action)
	return response{status, status.State == unit.Running && (r.port == 0 || c.units.IsListening(ctx, r.target, r.port))}, err
}
