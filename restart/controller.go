package restart

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// storeInterval is the least time between two questions whether a node has all that the integrated store has.
const storeInterval = 500 * time.Millisecond

// Options are what the controller needs.
type Options struct {
	Keys inventory.Keys
	// Members returns those of the integrated store; nil: the inventory is in etcd, whose members stay as they are.
	Members func(context.Context) (inventory.Membership, error)
}

// New returns the controller for one term of leadership.
func New(o Options) (control.Controller, error) {
	if o.Keys == (inventory.Keys{}) {
		return control.Controller{}, errors.New("restart: no keys")
	}
	c := &controller{Options: o}
	return control.Controller{
		Name: "restart", Plan: c.plan, CallTimeout: 10 * time.Second,
		IsUnused:    func(s *inventory.State) bool { return s.Restart == nil || s.Restart.Current() == nil },
		MinInterval: 50 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}, nil
}

// controller turns what is decided into a control.Plan.
type controller struct {
	Options

	seen               inventory.Revision // of the record, since when the rest is so
	since, unreachable time.Time          // see Input
	asked              time.Time          // when members were asked for last
	isAsking, hasStore bool
}

func (c *controller) plan(v control.View) control.Plan {
	if v.State.Err != nil || !v.State.Listed {
		return control.Plan{}
	}
	plan := control.Plan{Report: &control.Report{}}
	if v.State.Restart == nil {
		return plan
	}
	c.observe(v)
	d := Plan(Input{Now: v.Now, State: v.State, Since: c.since, Unreachable: c.unreachable, HasStore: c.hasStore || c.Members == nil})
	plan.Next, plan.Report.Conditions = d.Next, nil
	plan.Report.Conditions = append(plan.Report.Conditions, d.Conditions...)
	if d.AskStore && !c.isAsking {
		if next := c.asked.Add(storeInterval); v.Now.Before(next) {
			plan.Next = next
		} else {
			node := v.State.Restart.Current().Node
			plan.Calls = append(plan.Calls, control.NewCallFor("list members of the store", node, c.begin, c.hasAll, c.end))
		}
	}
	if d.Restart == nil {
		return plan
	}
	group := control.Group{Events: d.Events}
	group.Writes.Add(inventory.Put(c.Keys, d.Restart))
	if d.Member != nil {
		group.Writes.Add(inventory.Put(c.Keys, d.Member))
		v.State.GuardOthers(&group.Writes, c.Keys, d.Member.Name)
	}
	plan.Groups = []control.Group{group}
	return plan
}

// observe keeps since when the present step is as it is.
func (c *controller) observe(v control.View) {
	r := v.State.Restart
	if r.Mod != c.seen {
		c.seen, c.since, c.unreachable, c.hasStore = r.Mod, v.Now, time.Time{}, false
	}
	step := r.Current()
	if step == nil {
		return
	}
	machine := v.State.Identity(step.Node)
	isReached := slices.ContainsFunc(slices.Collect(v.State.Assignments.Values()), machine.IsReachedBy)
	for name := range v.State.DNS.Values() {
		isReached = isReached || slices.ContainsFunc(name.Records, machine.IsNamedBy)
	}
	switch {
	case isReached:
		c.unreachable = time.Time{}
	case c.unreachable.IsZero():
		c.unreachable = v.Now
	}
}

func (c *controller) begin(_ string, now time.Time) { c.isAsking, c.asked = true, now }

// hasAll says whether a node's member of the store has all that the store has.
func (c *controller) hasAll(ctx context.Context, node string) (bool, error) {
	m, err := c.Members(ctx)
	return err == nil && !slices.ContainsFunc(m.Members, func(m inventory.StoreMember) bool { return m.Node == node && !m.Healthy }), err
}

func (c *controller) end(_ string, a control.Answer[bool]) { c.isAsking, c.hasStore = false, a.Value }
