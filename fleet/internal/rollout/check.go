package rollout

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// checkAttempts is how many probes in a row must fail, and checkPause is the time between them.
	checkAttempts = 5
	checkPause    = time.Second
	// maxBaselineWait is how long a check continues if no request has worked without the change, as for a long poll.
	maxBaselineWait = 10 * time.Second
	// recheckInterval is how often a change that has failed is probed again.
	recheckInterval = 10 * time.Second
	// MaxCheckTime bounds one run of a check.
	MaxCheckTime = 2 * checkAttempts * verdict.MaxProbeTime
)

// breakingStatuses are the client errors that a wrong header causes. A 401 or 403 may be the purpose of a change.
var breakingStatuses = []verdict.ClientError{http.StatusBadRequest, http.StatusNotFound, http.StatusMisdirectedRequest}

// Prober sends a droplet the request that a client would under a state, and returns its failure or verdict.ClientError, if any.
type Prober func(context.Context, *inventory.State, *inventory.Droplet) (isKnown bool, failure error)

// Check finds out by probes whether a change of the configuration breaks a request that works without it. It stands in for clients,
// which must not be the first to try a moved route, and which rarely reach the node that tests a backend.
type Check struct {
	with, without side
	// isSameApplication means that both sides reach one application. Another one need not have the same pages.
	isSameApplication bool

	runs      int // that have ended
	isRunning bool
	next      time.Time
	failure   error // nil unless the change is to blame
}

// side is a configuration, and the droplets that get the request under it.
type side struct {
	state    *inventory.State
	droplets []*inventory.Droplet
}

// Finding is the result of one run. It is Unknown if nothing can be probed, or if the request also fails without the change.
type Finding struct {
	verdict verdict.Verdict
	failure error
}

// NextRun returns when to run the check, and false while it is running or once it has passed.
func (c *Check) NextRun() (time.Time, bool) {
	hasPassed := c.runs > 0 && c.failure == nil
	return c.next, !hasPassed && !c.isRunning
}

// Start records that a run has begun.
func (c *Check) Start(time.Time) { c.isRunning = true }

// End records the result of a run. Only a success clears a failure, so that an outage of both sides lets no bad change through.
func (c *Check) End(f Finding, now time.Time) {
	c.isRunning = false
	c.runs++
	c.next = now.Add(recheckInterval)
	if f.verdict != verdict.Unknown {
		c.failure = f.failure
	}
}

// Run sends probes until one succeeds with the change. They go one at a time: in a queue, they could exceed a timeout that suits clients.
// Call it on a copy, because plans continue meanwhile.
func (c *Check) Run(ctx context.Context, send Prober) Finding {
	var failure error
	failuresWithout := 0
	began := time.Now()
	for attempt := range checkAttempts {
		found := c.probeChange(ctx, send, c.runs+attempt)
		if found.verdict != verdict.Bad || c.failure != nil {
			return found
		}
		failure = found.failure

		if before := c.without.probe(ctx, send, attempt); before.verdict != verdict.Good && before.clientError() == 0 {
			failuresWithout++
		}
		hangsWithout := failuresWithout > attempt && time.Since(began) > maxBaselineWait
		if hangsWithout || failuresWithout > checkAttempts/2 {
			return Finding{}
		}

		select {
		case <-time.After(checkPause):
		case <-ctx.Done():
			return Finding{}
		}
	}
	return Finding{verdict.Bad, failure}
}

// probeChange sends a request with the change. A client error is a success, unless it is a breaking one and new.
func (c *Check) probeChange(ctx context.Context, send Prober, turn int) Finding {
	found := c.with.probe(ctx, send, turn)
	if found.clientError() == 0 {
		return found
	}
	isBreaking := c.isSameApplication && slices.Contains(breakingStatuses, found.clientError())
	if !isBreaking || c.without.probe(ctx, send, turn).clientError() != 0 {
		return Finding{verdict: verdict.Good}
	}
	return found
}

// clientError returns the status of a 4xx response, or 0.
func (f Finding) clientError() verdict.ClientError {
	status, _ := errors.AsType[verdict.ClientError](f.failure)
	return status
}

// probe sends one request. The droplets take turns.
func (s side) probe(ctx context.Context, send Prober, turn int) Finding {
	if len(s.droplets) == 0 {
		return Finding{}
	}
	switch isKnown, failure := send(ctx, s.state, s.droplets[turn%len(s.droplets)]); {
	case !isKnown:
		return Finding{}
	case failure != nil:
		return Finding{verdict.Bad, failure}
	}
	return Finding{verdict: verdict.Good}
}
