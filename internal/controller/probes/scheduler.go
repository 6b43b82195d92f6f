// Package probes sends the leader's probes for rollouts, shifts, backend changes and route moves. Package probing in internal/model has
// the limits that they share.
package probes

import (
	"context"
	"sync"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Prober sends a droplet the request that a client would under a state, and returns its failure, if any.
type Prober func(context.Context, *inventory.State, *inventory.Droplet) (isKnown bool, failure error)

// Scheduler serves all controllers of one term. The zero value is ready for use.
type Scheduler struct {
	mu     sync.Mutex
	limits probing.Scheduler
}

// Plan adds the probes that may start now to a controller's plan, and the time at which further ones may. Their results reach the need's
// series between two plans of that controller.
func (s *Scheduler) Plan(plan *control.Plan, need probing.Need, send Prober, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	due, next := s.limits.Start(need, now)
	if !next.IsZero() {
		plan.Next = timing.Sooner(plan.Next, next)
	}
	for _, probe := range due {
		plan.Calls = append(plan.Calls, s.call(probe, send))
	}
}

// response is the outcome of a probe. took excludes the time that it waits for the controller, unlike the times of a control.Answer.
type response struct {
	isKnown bool
	failure error
	took    time.Duration
}

func (s *Scheduler) call(probe probing.Probe, send Prober) control.Call {
	run := func(ctx context.Context) (response, error) {
		began := time.Now()
		isKnown, failure := send(ctx, probe.State, probe.Droplet)
		return response{isKnown, failure, time.Since(began)}, nil
	}
	end := func(a control.Answer[response]) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.limits.End(probe, probing.Result{Sent: a.Sent, Ended: a.Sent.Add(a.Value.took), IsKnown: a.Value.isKnown, Failure: a.Value.failure})
	}

	call := control.NewCall("probe droplets", func(time.Time) {}, run, end, "droplet", probe.Droplet.Name)
	call.Timeout = verdict.MaxProbeTime
	return call
}
