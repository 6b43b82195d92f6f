// Package shift collects the evidence about each step of a traffic shift for package judge, and advances the shift or rolls it back. The
// steps are in the pool's record, so a new leader continues a shift. It repeats the analysis of the current step.
package shift

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/controller/probes"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// sampleInterval matches how often nodes write samples, which do not trigger a pass.
	sampleInterval = 2 * time.Second
	// recountInterval is how often the counts in a wait's message are renewed, which costs a write to the store.
	recountInterval = 10 * time.Second
)

// step identifies one step of one shift.
type step struct {
	pool      string
	started   int64
	remaining int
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
				message := fmt.Sprintf("traffic goes to %s, as declared", inventory.WeightsOf(p.Name, p.Backend.Split))
				plan.Groups = append(plan.Groups, c.write(p, nil, inventory.Event{Type: condition.TrafficShifted, Pool: p.Name, Message: message}))
			}
			continue
		}
		key := step{p.Name, p.Shift.Started.UnixNano(), len(p.Shift.Steps)}
		c.histories[key] = cmp.Or(known[key], &history{began: v.Now})
		c.planStep(&plan, v, p, c.histories[key])
	}
	return plan
}

// planStep adds the probes of a pool's current step to a plan, and its wait or the write that ends it.
func (c *controller) planStep(plan *control.Plan, v control.View, p *inventory.Pool, h *history) {
	if o := serving.CheckAvailable(v.State, p.Name, p.Shift.Candidate); o != nil {
		plan.Groups = append(plan.Groups, c.fail(v.State, p, outcome{failure: o.String()}))
		return
	}
	if awaitsCheck(p.Shift) {
		c.planCheck(plan, v, p, h)
		return
	}

	result := c.judgeStep(plan, v, p, h)
	switch o := h.outcomeOf(v.State, p, result, v.Now); {
	case o.failure != "":
		plan.Groups = append(plan.Groups, c.fail(v.State, p, o))
	case o.wait != nil:
		plan.Report.Waits = append(plan.Report.Waits, reportedWait(v, p, *o.wait))
	case !serving.IsShiftPaused(v.State, p):
		plan.Groups = append(plan.Groups, c.advance(p, h, result))
	}
}

// judgeStep observes a step, adds the probes that it needs to a plan, and returns the judge's result.
func (c *controller) judgeStep(plan *control.Plan, v control.View, p *inventory.Pool, h *history) judge.Result {
	s := p.Shift
	target := v.State.Pools.Get(s.Candidate)
	if h.clients.Since.IsZero() {
		h.restart(target, v.Now)
	}
	h.clients = h.clients.Observe(v.Now, samples(v.State, p))

	evidence := h.evidence(v.State, p, v.Now)
	rules := h.rules(target, s)
	result := judge.Change(evidence, rules, v.Now)
	switch {
	case result.Verdict == judge.Outage:
		h.outage = new(result)
	case h.outage == nil:
	case hasRecovered(evidence, h.outage.Basis): // the failures so far say nothing about the candidate
		h.restart(target, v.Now)
		return c.judgeStep(plan, v, p, h)
	default:
		result = *h.outage
	}

	c.scheduler.Plan(plan, h.probeNeed(v.State, s, judge.NeedsProbes(evidence, rules, v.Now)), c.probe, v.Now)
	return result
}

// reportedWait completes the wait of a pool's shift. It keeps the one in the report if that differs only in counts, and is recent.
func reportedWait(v control.View, p *inventory.Pool, w inventory.Wait) inventory.Wait {
	w.Pool = p.Name
	w.Counted = v.Now.Truncate(recountInterval).UTC()
	w.Until = w.Until.Round(0).UTC() // as it is read back from the store

	reported := serving.ShiftWait(v.State, p)
	isSameWait := reported != nil && reported.Reason == w.Reason && reported.Until.Equal(w.Until)
	if isSameWait && (reported.Message == w.Message || reported.Counted.Equal(w.Counted)) {
		return *reported
	}
	return w
}

// advance returns the transaction that ends a step which has passed.
func (c *controller) advance(p *inventory.Pool, h *history, result judge.Result) control.Group {
	next := *p.Shift
	next.Steps = next.Steps[1:]
	if next.IsActive() {
		next.Weights = next.Steps[0]
	}
	next.Before = h.before(p.Shift)
	next.Result = recordOf(result)
	next.IsUnverified = next.Result.Verdict != inventory.VerdictPassed

	how := "passed its analysis"
	if next.IsUnverified {
		how = "is unverified"
	}
	message := fmt.Sprintf("pool %s %s: %s; traffic goes to %s", next.Candidate, how, next.Result.Message, next.Weights)
	return c.write(p, &next, inventory.Event{Type: condition.TrafficShifted, Pool: p.Name, Message: message})
}

// fail returns the transaction that ends a pool's shift. It rolls back unless clients would fare worse with the previous pools.
func (c *controller) fail(st *inventory.State, p *inventory.Pool, o outcome) control.Group {
	next := p.Shift.RolledBack(o.failure)
	if obstacle := serving.CheckMove(st, p.Name, p.Shift.Weights, next.Weights); obstacle != nil {
		o.whyStay = obstacle.String()
	}
	if o.whyStay != "" {
		next.Weights = p.Shift.Weights
		next.RollbackReason += ", but " + o.whyStay
	}
	return c.write(p, next, inventory.Event{Type: condition.TrafficReverted, Pool: p.Name, Message: serving.DescribeFailedShift(next)})
}

// write returns the transaction that replaces a pool's shift.
func (c *controller) write(p *inventory.Pool, s *inventory.Shift, events ...inventory.Event) control.Group {
	next := *p
	next.Shift = s
	group := control.Group{Events: events}
	group.Writes.Add(inventory.Put(c.keys, &next))
	return group
}
