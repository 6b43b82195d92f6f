// Package firstrelease is the leader's controller that probes the first release of each new web pool, and stores the verdict. It does
// the same for checks that are set without a rollout, and records what clients get from a release that completed without passing. It
// changes no droplet. Package release in internal/model has the rules.
package firstrelease

import (
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/controller/probes"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

type controller struct {
	keys      inventory.Keys
	scheduler *probes.Scheduler
	probe     probes.Prober
	watches   map[string]*release.FirstWatch // by pool
	checks    map[string]*release.CheckWatch // by pool
	reviews   map[string]release.Review      // by pool
}

// New returns the controller for one term of leadership. probe must report client errors.
func New(keys inventory.Keys, scheduler *probes.Scheduler, probe probes.Prober) control.Controller {
	c := &controller{keys: keys, scheduler: scheduler, probe: probe}
	return control.Controller{
		Name: "first-release", Plan: c.plan, IsUnused: isUnused, CallTimeout: verdict.MaxProbeTime,
		MinInterval: 200 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

func isUnused(st *inventory.State) bool {
	for p := range st.Pools.Values() {
		if release.IsFirstPending(p) || release.IsCheckRunPending(p) || release.IsUnderReview(st, p) {
			return false
		}
	}
	return true
}

func (c *controller) plan(v control.View) (out control.Plan) {
	st := v.State
	if st.Err != nil || !st.Listed {
		return out
	}
	out.Report = &control.Report{}

	known := c.watches
	knownChecks := c.checks
	knownReviews := c.reviews
	c.reviews = map[string]release.Review{}
	c.watches = map[string]*release.FirstWatch{}
	c.checks = map[string]*release.CheckWatch{}
	for p := range st.Pools.Values() {
		if _, isQuarantined := st.Unreadable[c.keys.Pool(p.Name)]; isQuarantined {
			continue
		}
		if w := known[p.Name].Observe(st, p, v.Now); w != nil {
			c.watches[p.Name] = w
			c.add(&out, w.Advance(st, p, v.Now), v.Now)
		}
		if w := knownChecks[p.Name].Observe(st, p, v.Now); w != nil {
			c.checks[p.Name] = w
			c.add(&out, w.Advance(st, p, v.Now), v.Now)
		}
		c.review(&out, v, p, knownReviews[p.Name])
	}
	return out
}

// review stores new evidence about a pool's release, unless a verdict is on its way.
func (c *controller) review(out *control.Plan, v control.View, p *inventory.Pool, known release.Review) {
	if !release.IsUnderReview(v.State, p) || release.IsFirstPending(p) || release.IsCheckRunPending(p) {
		return
	}

	review, next := known.Advance(v.State, p, v.Now)
	c.reviews[p.Name] = review
	out.Next = timing.Sooner(out.Next, review.Due(v.Now))
	c.add(out, release.FirstStep{Writes: release.Writes{Pool: next}}, v.Now)
}

// add adds one pool's step to a plan.
func (c *controller) add(out *control.Plan, step release.FirstStep, now time.Time) {
	if !step.IsEmpty() {
		group := control.Group{Events: step.Events}
		step.AddTo(&group.Writes, c.keys)
		out.Groups = append(out.Groups, group)
	}
	if step.Need.Series != nil {
		out.Next = timing.Sooner(out.Next, step.WakeAt)
		c.scheduler.Plan(out, step.Need, c.probe, now)
	}
}
