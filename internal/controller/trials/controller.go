// Package trials is the leader's controller for the trials that change no droplet. It runs those of first releases, declared checks,
// shifts and changes that all clients get at once, and stores their verdicts. It also records what clients get from a release that
// completed without passing.
package trials

import (
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/controller/probes"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/shift"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// machines are the state machines of a pool's trials.
var machines = []struct {
	kind      trial.Kind
	isPending func(*inventory.Pool) bool
	advance   func(known *trial.Trial, st *inventory.State, p *inventory.Pool, now time.Time) release.TrialStep
}{
	{trial.FirstRelease, release.IsFirstPending, release.AdvanceFirst},
	{trial.Checks, release.IsCheckRunPending, release.AdvanceChecks},
	{trial.Backend, release.IsRequestTrialPending, release.AdvanceRequestTrial},
	{trial.Shift, shift.IsPending, shift.Advance},
}

// key identifies a trial. A pool has at most one of each kind.
type key struct {
	pool string
	kind trial.Kind
}

type controller struct {
	keys      inventory.Keys
	scheduler *probes.Scheduler
	probe     probes.Prober
	trials    map[key]*trial.Trial
	reviews   map[string]release.Review // by pool
}

// New returns the controller for one term of leadership. probe must report client errors.
func New(keys inventory.Keys, scheduler *probes.Scheduler, probe probes.Prober) control.Controller {
	c := &controller{keys: keys, scheduler: scheduler, probe: probe}
	return control.Controller{
		Name: "trials", Plan: c.plan, IsUnused: isUnused, CallTimeout: verdict.MaxProbeTime,
		MinInterval: 200 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

func isUnused(st *inventory.State) bool {
	for p := range st.Pools.Values() {
		if hasPendingTrial(p) || release.IsUnderReview(st, p) {
			return false
		}
	}
	return true
}

func hasPendingTrial(p *inventory.Pool) bool {
	for _, m := range machines {
		if m.isPending(p) {
			return true
		}
	}
	return false
}

func (c *controller) plan(v control.View) (out control.Plan) {
	st := v.State
	if st.Err != nil || !st.Listed {
		return out
	}
	out.Report = &control.Report{}

	known := c.trials
	knownReviews := c.reviews
	c.trials = map[key]*trial.Trial{}
	c.reviews = map[string]release.Review{}
	for p := range st.Pools.Values() {
		if _, isQuarantined := st.Unreadable[c.keys.Pool(p.Name)]; isQuarantined {
			continue
		}
		for _, m := range machines {
			k := key{p.Name, m.kind}
			c.add(&out, k, m.advance(known[k], st, p, v.Now), v.Now)
		}
		c.review(&out, v, p, knownReviews[p.Name])
	}
	return out
}

// add adds the step of one trial to a plan.
func (c *controller) add(out *control.Plan, k key, step release.TrialStep, now time.Time) {
	c.write(out, step.Writes)
	if step.Wait != nil {
		out.Report.Waits = append(out.Report.Waits, *step.Wait)
	}
	wake(out, step.WakeAt)
	if step.Trial != nil {
		c.trials[k] = step.Trial
		c.scheduler.Plan(out, step.Trial.Need(now), c.probe, now)
	}
}

// review stores new evidence about a pool's release, unless a verdict is on its way.
func (c *controller) review(out *control.Plan, v control.View, p *inventory.Pool, known release.Review) {
	if !release.IsUnderReview(v.State, p) || release.IsFirstPending(p) || release.IsCheckRunPending(p) {
		return
	}

	review, next := known.Advance(v.State, p, v.Now)
	c.reviews[p.Name] = review
	wake(out, review.Due(v.Now))
	c.write(out, release.Writes{Pool: next})
}

// wake asks for another plan at a time, unless that is zero.
func wake(out *control.Plan, at time.Time) {
	if !at.IsZero() {
		out.Next = timing.Sooner(out.Next, at)
	}
}

func (c *controller) write(out *control.Plan, writes release.Writes) {
	if writes.IsEmpty() {
		return
	}
	group := control.Group{Events: writes.Events}
	writes.AddTo(&group.Writes, c.keys)
	out.Groups = append(out.Groups, group)
}
