// Package worker is the controller that stops the containers of draining workers. The fleet planner deletes such a droplet once
// Droplet.Stopped is set, or at its drain deadline.
package worker

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// pollInterval is how often the stop request, which is idempotent, is repeated.
	pollInterval = 2 * time.Second
	// unreachableAfter is how long a droplet that no node reaches is assumed to be working.
	unreachableAfter = time.Minute
)

// stop is the progress of one droplet during a term.
type stop struct {
	isBusy, hasExited bool
	polled            time.Time
	responded         time.Time // initially when the drain was first seen
}

type controller struct {
	keys  inventory.Keys
	units container.Client
	stops map[string]*stop // by hostname
}

// New returns the controller for one term.
func New(keys inventory.Keys, units container.Client) control.Controller {
	c := &controller{keys: keys, units: units}
	return control.Controller{
		Name: "workers", Plan: c.plan, IsUnused: func(st *inventory.State) bool { return len(stopping(st)) == 0 },
		CallTimeout: 10 * time.Second, MinInterval: 250 * time.Millisecond, RetryMin: time.Second, RetryMax: 10 * time.Second,
	}
}

// stopping returns the draining workers whose containers may still run.
func stopping(st *inventory.State) (all []*inventory.Droplet) {
	for p := range st.Pools.Values() {
		if !p.Worker {
			continue
		}
		for _, d := range st.PoolDroplets(p.Name) {
			if d.Phase == inventory.Draining && d.Stopped == "" {
				all = append(all, d)
			}
		}
	}
	return all
}

func (c *controller) plan(v control.View) control.Plan {
	plan := control.Plan{Report: new(control.Report)}
	known := c.stops
	c.stops = map[string]*stop{}
	for _, d := range stopping(v.State) {
		s := known[d.Name]
		if s == nil {
			s = &stop{responded: v.Now}
		}
		c.stops[d.Name], plan.Next = s, v.Now.Add(pollInterval)
		next := *d
		if next.Stopped = s.outcome(v.State, d); next.Stopped != "" {
			var g control.Group
			g.Writes.Add(inventory.Put(c.keys, &next))
			plan.Groups = append(plan.Groups, g)
		} else if !s.isBusy && v.Now.Sub(s.polled) >= pollInterval {
			plan.Calls = append(plan.Calls, control.NewCallFor("stop worker", container.TargetOf(v.State, d), s.begin, c.send, s.end,
				"droplet", d.Name))
		}
	}
	return plan
}

// outcome returns the droplet's Stopped, which is empty while it may be working.
func (s *stop) outcome(st *inventory.State, d *inventory.Droplet) string {
	switch {
	case s.hasExited:
		return "the worker has exited"
	case s.polled.Sub(s.responded) >= unreachableAfter && st.CountDown(d) >= max(1, st.Nodes.Len()):
		return "the worker is unreachable"
	}
	return ""
}

func (c *controller) send(ctx context.Context, t container.Target) (unit.Status, error) {
	return c.units.Do(ctx, t, unit.StopApp)
}

func (s *stop) begin(container.Target, time.Time) { s.isBusy = true }

func (s *stop) end(_ container.Target, a control.Answer[unit.Status]) {
	s.isBusy, s.polled = false, a.Ended
	if a.Err == nil {
		s.responded = a.Ended
		s.hasExited = a.Value.State != unit.Running && a.Value.State != unit.Stopping
	}
}
