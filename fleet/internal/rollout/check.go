package rollout

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
)

const (
	// checkPause is the time between two probes with a change.
	checkPause = time.Second
	// baselineTime is how long after the first failure the scheduler adds to a baseline that fails.
	baselineTime = 10 * time.Second
)

// check collects the probes of a change of the configuration for the judge. They stand in for clients, which must not be the first to try
// a moved route, and which rarely reach the node that tests a backend.
//
// The side without the change is probed only once one with it has failed, so a change that works costs no further probes.
type check struct {
	with, without probing.Target

	probes probing.Series
	// began is when the first probe was sent, and firstFailure when the first one failed or got a 4xx. Each is zero until then.
	began, firstFailure time.Time
	// last is the latest probe with the change, or zero.
	last probing.Result
}

// update takes in the probes that have ended.
func (c *check) update() {
	for _, r := range c.probes.Results() {
		if r.Side != probing.New {
			continue
		}
		c.last = r
		if c.began.IsZero() {
			c.began = r.Sent
		}
		isUncompared := r.IsClientError() && !c.probes.AcceptsClientErrors
		if c.firstFailure.IsZero() && (r.HasFailed() || isUncompared) {
			c.firstFailure = r.Ended
		}
	}
}

func (c *check) isUnprobed() bool { return c.began.IsZero() }

// need returns the next probes. Each side has one at a time: in a queue, they could exceed a timeout that suits clients.
func (c *check) need() probing.Need {
	need := probing.Need{Series: &c.probes, NotBefore: c.last.Ended.Add(checkPause), IsWaiting: true}
	if !c.probes.IsOpen(probing.New) {
		need.New = c.with
	}
	if !c.firstFailure.IsZero() && !c.probes.IsOpen(probing.Baseline, probing.Old) {
		need.Baseline = c.without
		need.Old = c.without
	}
	return need
}

// isProbing reports whether the judge must wait for the first probe, or for the baseline that says whether its failure is new.
func (c *check) isProbing(now time.Time) bool {
	switch {
	case c.isUnprobed():
		return len(c.with.Droplets) > 0
	case c.firstFailure.IsZero(), len(c.without.Droplets) == 0:
		return false
	case c.probes.IsOpen(probing.Baseline):
		return true
	}

	baseline := c.probes.Baseline()
	if baseline.Requests == 0 { // it may wait for its turn, or have no known result
		return !slices.ContainsFunc(c.probes.Results(), func(r probing.Result) bool { return r.Side == probing.Old })
	}
	hasPassed := probing.Evidence{Before: baseline}.PassedBefore()
	return !hasPassed && baseline.Requests < probing.MaxBaseline && now.Sub(c.firstFailure) < baselineTime
}
