package agenttest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// driver is an agent's way to the HAProxy of its node. It implements agent.HAProxy, as
// *haproxy.Sync does for a real one.
type driver struct {
	haproxy  *HAProxy
	onStatus func(haproxy.Status)
	onSample func(haproxy.Sample)
	// startDelay is how long the status stays haproxy.Starting.
	startDelay time.Duration

	mu       sync.Mutex
	wanted   haproxy.Config
	status   haproxy.Status
	sample   haproxy.Sample
	sampled  int64 // the revision that was in effect at the last sample
	counters haproxy.Counters
	traffic  haproxy.Counters // see countTraffic
	changed  chan struct{}    // closed and replaced when status changes
	applying chan struct{}    // has room for one: something is to be applied
}

// The times of a real HAProxy and its driver.
const (
	applyDelay         = 2 * time.Millisecond
	sampleInterval     = 2 * time.Second
	fastSampleInterval = 250 * time.Millisecond // while a server boots or drains
	completeInterval   = 5 * time.Second        // after which all servers are asked for
)

func newDriver(h *HAProxy, onStatus func(haproxy.Status), onSample func(haproxy.Sample)) *driver {
	return &driver{
		haproxy: h, onStatus: onStatus, onSample: onSample,
		status: haproxy.Status{State: haproxy.Starting}, changed: make(chan struct{}), applying: make(chan struct{}, 1),
	}
}

// Run applies what is wanted and takes samples until ctx ends.
func (d *driver) Run(ctx context.Context) error {
	if d.startDelay > 0 {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(d.startDelay):
		}
	}
	for {
		d.followState()
		interval := sampleInterval
		if d.haproxy.isMoving() {
			interval = fastSampleInterval
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(interval):
			if d.Status().Error != "" {
				d.apply()
			}
			d.takeSample()
		case <-d.applying:
			time.Sleep(d.haproxy.applyDelay())
			d.apply()
			d.takeSample()
		}
	}
}

// followState reports whether HAProxy runs.
func (d *driver) followState() {
	state, isRunning := haproxy.Failed, d.haproxy.IsRunning()
	if isRunning {
		state = haproxy.Running
	}
	d.update(func(s *haproxy.Status) {
		if s.State != state {
			s.State, s.Since, s.Connected, s.Version = state, time.Now(), isRunning, "simulated"
		}
	})
}

func (d *driver) apply() {
	d.mu.Lock()
	wanted, revision := d.wanted, d.status.Wanted
	d.mu.Unlock()
	err := d.haproxy.apply(wanted)
	d.update(func(s *haproxy.Status) {
		if err != nil {
			s.Error, s.ErrorAt = err.Error(), time.Now()
			return
		}
		s.Error, s.Applied, s.ServersApplied = "", revision, revision
	})
}

func (d *driver) takeSample() {
	d.mu.Lock()
	now := time.Now()
	sample := d.sample
	servers, hasChanged := d.haproxy.sample()
	sample.Revision, sample.At, sample.Servers = d.sampled, now, servers
	if hasChanged || now.Sub(sample.Complete) >= completeInterval {
		sample.Complete = now
	}
	if pools := d.wanted.Counted; len(pools)+len(sample.Pools) > 0 && now.Sub(sample.Counted) >= sampleInterval {
		sample.Counted = now
		counts, times := d.haproxy.workerCounts()
		d.counters.Update(map[int]*haproxy.WorkerCounts{1: counts})
		sample.Pools = d.counters.Pools(now, pools, nil)
		d.counters.AddFailingPaths(d.haproxy.takeFailingPaths())
		d.counters.AddMonitored(d.haproxy.takeMonitored())
		d.counters.AddGenerations(sample.Pools, &d.wanted, times)
	}
	sample.Sessions = 0
	for _, s := range servers {
		sample.Sessions += s.Sessions
	}
	d.countTraffic(&sample)
	d.haproxy.addFigures(&sample)
	d.sample, d.sampled = sample, d.status.ServersApplied
	d.mu.Unlock()
	d.onSample(sample)
}

func (d *driver) update(change func(*haproxy.Status)) {
	d.mu.Lock()
	before := d.status
	change(&d.status)
	after := d.status
	if after != before {
		close(d.changed)
		d.changed = make(chan struct{})
	}
	d.mu.Unlock()
	if after != before {
		d.onStatus(after)
	}
}

// Apply makes cfg what is wanted.
func (d *driver) Apply(cfg haproxy.Config, revision int64) {
	d.mu.Lock()
	d.wanted, d.status.Wanted = cfg.WithoutEjected(), revision
	d.mu.Unlock()
	select {
	case d.applying <- struct{}{}:
	default:
	}
}

// Status returns the last status.
func (d *driver) Status() haproxy.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.status
}

// Sample returns the last figures.
func (d *driver) Sample() haproxy.Sample {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sample
}

// Wait blocks until isMet is true of the status.
func (d *driver) Wait(ctx context.Context, isMet func(haproxy.Status) bool) (haproxy.Status, error) {
	for {
		d.mu.Lock()
		status, changed := d.status, d.changed
		d.mu.Unlock()
		if isMet(status) {
			return status, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return status, context.Cause(ctx)
		}
	}
}

// Reload applies what is wanted once more, with a new worker.
func (d *driver) Reload(context.Context) error {
	d.haproxy.forgetChecks()
	d.apply()
	d.update(func(s *haproxy.Status) { s.Reloads++ })
	if s := d.Status(); s.Error != "" {
		return errors.New(s.Error)
	}
	return nil
}

// Audit finds no difference.
func (d *driver) Audit(context.Context) ([]haproxy.Drift, error) { return nil, nil }
