package rollout

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
)

const (
	// checkAttempts is how many probes in a row must fail, and checkPause is the time between them.
	checkAttempts = 5
	checkPause    = time.Second
	// maxBaselineWait is how long a check continues if no request has worked without the change, as for a long poll.
	maxBaselineWait = 10 * time.Second
)

// breakingStatuses are the client errors that a wrong header causes. A 401 or 403 may be the purpose of a change.
var breakingStatuses = []verdict.ClientError{http.StatusBadRequest, http.StatusNotFound, http.StatusMisdirectedRequest}

// check finds out by probes whether a change of the configuration breaks a request that works without it. It stands in for clients,
// which must not be the first to try a moved route, and which rarely reach the node that tests a backend.
//
// A run sends probes until one succeeds with the change, and follows each failure with a probe without it. They go one at a time: in a
// queue, they could exceed a timeout that suits clients.
type check struct {
	with, without probing.Target
	// isSameApplication means that both sides reach one application. Another one need not have the same pages.
	isSameApplication bool
	// readyBy is until when an application that has just started may fail.
	readyBy time.Time

	probes  probing.Series
	run     checkRun
	runs    int // that have ended
	next    time.Time
	failure error // nil unless the change is to blame
}

// checkRun is the progress of one run.
type checkRun struct {
	began           time.Time
	attempts        int
	failuresWithout int
	uncompared      error // the last failure with the change, until the probe without it has ended
}

func (c *check) hasPassed() bool { return c.runs > 0 && c.failure == nil }

// need returns the next probe, and false while one is open or once the check has passed.
func (c *check) need() (probing.Need, bool) {
	need := probing.Need{Series: &c.probes, NotBefore: c.next, IsWaiting: true}
	if c.run.uncompared != nil {
		need.Old = c.without
	} else {
		need.New = c.with
	}
	return need, !c.hasPassed() && !c.probes.IsOpen(probing.New, probing.Old)
}

// update takes in the probes that have ended. A side without droplets has an unknown result.
func (c *check) update(now time.Time) {
	for _, r := range c.probes.Results() {
		if r.Side == probing.New {
			c.recordWith(r)
		} else {
			c.recordWithout(r)
		}
	}
	c.probes.ClearResults()

	_, needsProbe := c.need()
	switch {
	case !needsProbe:
	case c.run.uncompared != nil && len(c.without.Droplets) == 0:
		c.recordWithout(probing.Result{Ended: now})
	case len(c.with.Droplets) == 0:
		c.endRun(now)
	}
}

// recordWith takes in a probe with the change. A client error is a success, unless it is a breaking one.
func (c *check) recordWith(r probing.Result) {
	if c.run.attempts == 0 {
		c.run.began = r.Sent
	}
	c.run.attempts++

	status := clientError(r.Failure)
	isBreaking := c.isSameApplication && slices.Contains(breakingStatuses, status)
	switch {
	case !r.IsKnown:
		c.endRun(r.Ended)
	case r.Failure == nil, status != 0 && !isBreaking:
		c.conclude(nil, r.Ended)
	case c.failure != nil && status == 0: // it still fails
		c.conclude(r.Failure, r.Ended)
	default:
		c.run.uncompared = r.Failure
	}
}

// recordWithout compares the last failure with a probe without the change. If that fails too, the run shows nothing.
func (c *check) recordWithout(r probing.Result) {
	failure := c.run.uncompared
	c.run.uncompared = nil
	isClientError := clientError(r.Failure) != 0
	worksWithout := r.IsKnown && (r.Failure == nil || isClientError)
	if !worksWithout {
		c.run.failuresWithout++
	}

	lasted := r.Ended.Sub(c.run.began)
	hangsWithout := c.run.failuresWithout == c.run.attempts && lasted > maxBaselineWait
	isSlow := c.run.attempts >= probing.SlowFailures && lasted >= probing.SlowFailureTime
	isPersistent := c.run.attempts >= checkAttempts || isSlow
	switch {
	case isClientError && clientError(failure) != 0: // the client error is not new
		c.conclude(nil, r.Ended)
	case c.failure != nil:
		c.conclude(failure, r.Ended)
	case hangsWithout, c.run.failuresWithout > max(checkAttempts, c.run.attempts)/2:
		c.endRun(r.Ended)
	case isPersistent && c.run.failuresWithout < c.run.attempts && !r.Ended.Before(c.readyBy):
		c.conclude(failure, r.Ended)
	default:
		c.next = r.Ended.Add(checkPause)
	}
}

// conclude ends a run that has shown whether the change works.
func (c *check) conclude(failure error, now time.Time) {
	c.failure = failure
	c.endRun(now)
}

// endRun keeps the last conclusion. Only a success clears a failure, so that an outage of both sides lets no bad change through.
func (c *check) endRun(now time.Time) {
	c.run = checkRun{}
	c.runs++
	c.next = now.Add(probing.SlowPace)
}

// clientError returns the status of a 4xx response, or 0.
func clientError(failure error) verdict.ClientError {
	status, _ := errors.AsType[verdict.ClientError](failure)
	return status
}
