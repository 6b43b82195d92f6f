// Package preflight finds out whether each pool's next droplet could be made, and whether the load balancers
// could reach it: a deleted image, SSH key or VPC is otherwise noticed when a droplet is needed.
package preflight

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// callInterval is the time between two checks for each request that one takes, so that they take less than a twentieth of the
	// account's 5,000 an hour, however many pools there are.
	callInterval = 15 * time.Second
	// minInterval is the least time between two checks.
	minInterval = time.Minute
	// changeInterval is that time when a template has changed.
	changeInterval = 5 * time.Second
	// calmDown is how long a new leader leaves the account's calls to what is urgent.
	calmDown = 10 * time.Second
)

// Check asks the cloud about pools, as they are or as they would be, and returns what would keep their next droplets from being made
// or reached.
func Check(ctx context.Context, c cloud.Templates, s *inventory.State, pools ...*inventory.Pool) ([]inventory.Condition, error) {
	if pools = withTemplates(pools); len(pools) == 0 {
		return nil, nil
	}
	a, err := ask(ctx, c, s, pools, nil)
	if err != nil {
		return nil, err
	}
	var all []inventory.Condition
	for _, p := range pools {
		all = append(all, a.conditions(s, p)...)
	}
	return all, nil
}

func withTemplates(pools []*inventory.Pool) []*inventory.Pool {
	return slices.DeleteFunc(slices.Clone(pools), func(p *inventory.Pool) bool { return p.Members != nil })
}

// New returns the controller that checks all pools now and then, for one term of leadership. It changes nothing.
func New(c cloud.Templates) (control.Controller, error) {
	if c == nil {
		return control.Controller{}, errors.New("preflight: no cloud")
	}
	return control.Controller{
		Name: "preflight", Plan: (&controller{cloud: c}).plan, CallTimeout: time.Minute,
		MinInterval: time.Second, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}, nil
}

type controller struct {
	cloud cloud.Templates

	asking bool
	asked  time.Time // when it was last begun to ask
	// about are the pools that were asked about then.
	about  []*inventory.Pool
	answer *answer // the last one; nil before the first
}

func (c *controller) plan(v control.View) control.Plan {
	s := v.State
	if !s.Listed || s.Err != nil || s.Meta == nil {
		return control.Plan{Next: v.Now.Add(minInterval)}
	}
	plan := control.Plan{Report: &control.Report{}}
	pools := withTemplates(s.SortedPools())
	for _, p := range pools {
		plan.Report.Conditions = append(plan.Report.Conditions, unreachableRegions(s, p)...)
		if c.answer != nil {
			plan.Report.Conditions = append(plan.Report.Conditions, c.answer.conditions(s, p)...)
		}
	}
	if c.asking || len(pools) == 0 {
		return plan
	}
	due := v.Began.Add(calmDown)
	if !c.asked.IsZero() {
		due = c.asked.Add(c.interval(pools))
	}
	if v.Budget != nil && v.Budget[cloud.Poll].N < calls(pools) {
		due = latest(due, v.Now.Add(minInterval), v.Budget[cloud.Poll].Until)
	}
	if v.Now.Before(due) {
		plan.Next = due
		return plan
	}
	var known map[int64]string
	if c.answer != nil {
		known = c.answer.balancers
	}
	plan.Calls = append(plan.Calls, control.NewCall("check templates",
		func(now time.Time) { c.asking, c.asked, c.about = true, now, pools },
		func(ctx context.Context) (*answer, error) { return ask(ctx, c.cloud, s, pools, known) },
		func(a control.Answer[*answer]) {
			if c.asking = false; a.Err == nil { // otherwise what was known stands
				c.answer = a.Value
			}
		}))
	return plan
}

// interval returns the time from one check to the next, which is about these pools.
func (c *controller) interval(pools []*inventory.Pool) time.Duration {
	isSame := slices.EqualFunc(pools, c.about, func(a, b *inventory.Pool) bool {
		return a == b || a.Name == b.Name && a.Template.Equals(&b.Template)
	})
	if !isSame {
		return changeInterval
	}
	return max(minInterval, time.Duration(calls(pools))*callInterval)
}

// calls returns about how many requests a check of pools takes: the lists of sizes, regions and VPCs, and one for each image, VPC and
// SSH key.
func calls(pools []*inventory.Pool) int {
	named := map[string]bool{}
	for _, p := range pools {
		for _, v := range p.Template.Resolve() {
			t := p.Template.Of(&v)
			named["image "+t.Image], named["vpc "+t.VPC] = true, true
		}
		for _, key := range p.Template.SSHKeys {
			named["key "+key] = true
		}
	}
	delete(named, "vpc ")
	return 3 + len(named)
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
