package autoscaler

import (
	"errors"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// passInterval is the time between two passes while a pool follows its load: nobody is woken for samples.
const passInterval = time.Second

// Options are what the controller needs.
type Options struct {
	Keys inventory.Keys
	// Droplets and Prometheus read the further measures of the load that a policy may name.
	Droplets   cloud.Metrics
	Prometheus Querier
	Metrics    *Metrics // nil shows nothing
}

// New returns the controller for one term of leadership.
func New(o Options) (control.Controller, error) {
	if o.Keys == (inventory.Keys{}) || o.Droplets == nil || o.Prometheus == nil {
		return control.Controller{}, errors.New("autoscaler: keys or metric readers are missing")
	}
	c := &controller{Options: o, pools: map[string]*pool{}}
	return control.Controller{
		Name: "autoscaler", Plan: c.plan, CallTimeout: 10 * time.Second,
		MinInterval: passInterval / 2, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
		ConditionMemory: time.Minute,
	}, nil
}

type controller struct {
	Options

	pools map[string]*pool // that follow their load, by name
}

func (c *controller) plan(v control.View) control.Plan {
	s := v.State
	if !s.Listed || s.Err != nil || s.Meta == nil {
		return control.Plan{Next: v.Now.Add(passInterval)}
	}
	plan := control.Plan{Report: &control.Report{}}
	c.forget(s)
	held := heldPools(s)
	var later []control.Group // what can wait for the changes
	for _, record := range s.SortedPools() {
		var decided *pool
		if isAutoscaled(record) {
			p := c.pools[record.Name]
			if p == nil {
				p = newPool(s.Autoscalers.Get(record.Name), v.Now)
				c.pools[record.Name] = p
			}
			sized := s.AutoscaledAs(record)
			plan.Calls = append(plan.Calls, p.external.follow(c, v, sized)...)
			if p.decide(v, sized, held[record.Name]) {
				decided = p
				p.report(s, record)
				c.Metrics.set(record.Name, &p.decision)
			}
			plan.Report.Conditions = append(plan.Report.Conditions, p.conditions...)
			plan.Next = v.Now.Add(passInterval)
		}
		switch g := c.carryOut(s, record, decided, len(later) < maxRecords, v.Now); {
		case len(g.Events) > 0:
			plan.Groups = append(plan.Groups, g)
		case len(g.Writes.Ops) > 0:
			later = append(later, g)
		}
	}
	plan.Groups = append(plan.Groups, later...)
	if plan.Next.IsZero() {
		plan.Next = nextOverrideEnd(s)
	}
	return plan
}

// isAutoscaled reports whether a pool autoscales now.
func isAutoscaled(record *inventory.Pool) bool {
	return record.Autoscaling.IsActive() && !record.IsStopped()
}

// forget drops what is known of pools that do not follow their load any more.
func (c *controller) forget(s *inventory.State) {
	for name := range c.pools {
		if record := s.Pools.Get(name); record == nil || !isAutoscaled(record) {
			delete(c.pools, name)
			c.Metrics.remove(name)
		}
	}
}
