// Package shift analyzes each step of a traffic shift, and advances it or rolls it back. The steps are in the pool's record, so a new
// leader continues a shift. It repeats the analysis of the current step.
package shift

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/controller/probes"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// sampleInterval matches how often nodes write samples, which do not trigger a pass.
	sampleInterval = 2 * time.Second
	// candidate stands for the analyzed pool in a history, in place of a canary's generation.
	candidate = -1
)

// step identifies one step of one shift.
type step struct {
	pool      string
	started   int64
	remaining int
}

// history is the evidence about one step.
type history struct {
	clients verdict.Comparison
	probes  probing.Series
}

type controller struct {
	scheduler *probes.Scheduler
	probe     probes.Prober
	keys      inventory.Keys
	histories map[step]*history
}

// New returns the controller for one term of leadership.
func New(keys inventory.Keys, scheduler *probes.Scheduler, probe probes.Prober) control.Controller {
	c := &controller{keys: keys, scheduler: scheduler, probe: probe}
	return control.Controller{
		Name: "shift", Plan: c.plan, CallTimeout: verdict.MaxProbeTime,
		IsUnused:    func(st *inventory.State) bool { return len(shifting(st)) == 0 },
		MinInterval: 200 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

func shifting(st *inventory.State) (pools []*inventory.Pool) {
	for p := range st.Pools.Values() {
		if p.Shift.IsActive() || p.Shift != nil && p.Shift.IsHeld {
			pools = append(pools, p)
		}
	}
	return pools
}

func (c *controller) plan(v control.View) (plan control.Plan) {
	if v.State.Err != nil || !v.State.Listed {
		return plan
	}
	plan.Report = &control.Report{}
	known := c.histories
	c.histories = map[step]*history{}
	for _, p := range shifting(v.State) {
		plan.Next = timing.Sooner(plan.Next, v.Now.Add(sampleInterval))
		if p.Shift.IsHeld {
			if serving.CheckDeclared(v.State, p) == nil {
				plan.Groups = append(plan.Groups, c.write(p, nil, condition.TrafficShifted,
					fmt.Sprintf("traffic goes to %s, as declared", inventory.WeightsOf(p.Name, p.Backend.Split))))
			}
			continue
		}
		key := step{p.Name, p.Shift.Started.UnixNano(), len(p.Shift.Steps)}
		h, ok := known[key]
		if !ok {
			h = &history{clients: verdict.Begin(v.Now, candidate)}
		}
		h.clients = h.clients.Observe(v.Now, samples(v.State, p))
		c.histories[key] = h

		passed, failure := judge(v, p, &h.clients)
		isQuiet := verdict.Count(h.clients.Canary).Requests < alone.MinRequests
		if isQuiet && failure == "" {
			failure = h.probeRejection(p.Shift.Candidate, v.Now)
			c.scheduler.Plan(&plan, h.probeNeed(v.State, p.Shift, v.Now), c.probe, v.Now)
		}
		switch {
		case failure != "":
			next := fail(v.State, p, failure)
			plan.Groups = append(plan.Groups, c.write(p, next, condition.TrafficReverted, serving.DescribeFailedShift(next)))
		case awaitsResponses(v, p.Shift, &h.clients):
		case passed && !serving.IsShiftPaused(v.State, p):
			next, outcome := new(*p.Shift), "passed its analysis"
			if next.Steps = p.Shift.Steps[1:]; next.IsActive() {
				next.Weights = next.Steps[0]
			}
			if next.IsUnverified = isQuiet; isQuiet {
				outcome = "is unverified, because it got too few requests"
			}
			plan.Groups = append(plan.Groups, c.write(p, next, condition.TrafficShifted,
				fmt.Sprintf("pool %s %s; traffic goes to %s", p.Shift.Candidate, outcome, next.Weights)))
		}
	}
	return plan
}

// write returns the transaction that replaces a pool's shift.
func (c *controller) write(p *inventory.Pool, s *inventory.Shift, event inventory.EventType, message string) control.Group {
	next := *p
	next.Shift = s
	group := control.Group{Events: []inventory.Event{{Type: event, Pool: p.Name, Message: message}}}
	group.Writes.Add(inventory.Put(c.keys, &next))
	return group
}

// fail ends a pool's shift, and rolls it back if the previous pools can serve.
func fail(st *inventory.State, p *inventory.Pool, reason string) *inventory.Shift {
	next := p.Shift.RolledBack(reason)
	if o := serving.CheckMove(st, p.Name, p.Shift.Weights, next.Weights); o != nil {
		next.Weights, next.RollbackReason = p.Shift.Weights, fmt.Sprintf("%s, but %s", reason, o)
	}
	return next
}
