package fleet

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// baselineGrace is how long a round waits for the old droplets once the new ones have succeeded.
const baselineGrace = time.Second

// guardCalls returns the calls to droplets that collect evidence for the rollout guard.
func (c *controller) guardCalls(s *inventory.State, now time.Time) (all []control.Call) {
	for pool, w := range c.evidence.Watches() {
		p := s.Pools.Get(pool)
		if round := w.DueProbes(s, p, now); !round.IsEmpty() && c.Probe != nil {
			call := control.NewCall("probe droplets", func(now time.Time) { w.StartProbes(round, now) },
				func(ctx context.Context) (release.Round, error) { return c.sendProbes(ctx, s, round), nil },
				func(a control.Answer[release.Round]) { w.EndProbes(a.Value, a.Ended) }, "pool", pool)
			call.Timeout = verdict.MaxProbeTime
			all = append(all, call)
		}
		if d := w.DueLog(s, p, now); d != nil && c.ReadLog != nil {
			all = append(all, control.NewCall("read application log", w.StartLog,
				func(ctx context.Context) ([]string, error) { return c.ReadLog(ctx, s, d), nil },
				func(a control.Answer[[]string]) { w.EndLog(a.Value, a.Ended) }, "droplet", d.Name))
		}
	}
	return all
}

// sendProbes sends a round concurrently, so that an outage of a shared service affects both generations alike.
func (c *controller) sendProbes(ctx context.Context, s *inventory.State, round release.Round) release.Round {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	send := func(probes []release.Probe) *sync.WaitGroup {
		var sent sync.WaitGroup
		for i := range probes {
			sent.Go(func() { probes[i].IsKnown, probes[i].Failure = c.Probe(ctx, s, probes[i].Droplet) })
		}
		return &sent
	}
	baseline := send(round.Old)
	send(round.New).Wait()
	if len(round.New) > 0 && !slices.ContainsFunc(round.New, func(p release.Probe) bool { return p.Failure != nil }) {
		defer time.AfterFunc(baselineGrace, cancel).Stop()
	}
	baseline.Wait()
	return round
}

// planChecks adds the probes of moved routes and changed backends to a plan, or the time at which they are due.
func (c *controller) planChecks(plan *control.Plan, now time.Time) {
	for check := range c.evidence.Checks() {
		switch due, isNeeded := check.NextRun(); {
		case !isNeeded:
		case !now.Before(due):
			plan.Calls = append(plan.Calls, c.checkCall(check))
		case plan.Next.IsZero() || due.Before(plan.Next):
			plan.Next = due
		}
	}
}

func (c *controller) checkCall(check *rollout.Check) control.Call {
	planned := *check
	call := control.NewCall("probe a change", check.Start,
		func(ctx context.Context) (rollout.Finding, error) { return planned.Run(ctx, c.ProbeChange), nil },
		func(a control.Answer[rollout.Finding]) { check.End(a.Value, a.Ended) })
	call.Timeout = rollout.MaxCheckTime
	return call
}
