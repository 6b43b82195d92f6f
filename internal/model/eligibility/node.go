package eligibility

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// node has the clocks of one node. A deadline is when a failing check fails the node. It is zero while the check passes.
type node struct {
	name   string
	member *inventory.Member // nil if it has no record

	// stopped says why the node does not run, or is empty. wasReporting means that it had a report at the last observation.
	stopped         string
	stoppedDeadline time.Time
	wasReporting    bool

	lag         lag
	lagDeadline time.Time
	lagLimit    time.Duration
	// isLagExcused and servesMost are known only while it lags or joins.
	isLagExcused, servesMost bool

	faults      map[fault]faultClock
	rank        rank
	isOutranked bool

	// settledAt is when it has recovered. A node that isFirstStart has nothing to recover from.
	settledAt    time.Time
	isFirstStart bool
}

// faultClock follows one fault of a node.
type faultClock struct {
	deadline time.Time
	// forgetAt is set while no other node passes the check either. That ends the fault only if it lasts, because reports lag behind records.
	forgetAt time.Time
}

// newNode returns a node as the records show its past. If it has no report, it has been missing at least since missingSince.
func newNode(name string, o observation, missingSince time.Time) *node {
	n := &node{name: name, faults: map[fault]faultClock{}}
	report, member := o.state.Nodes.Get(name), o.state.Members.Get(name)
	if isRunning(report) {
		n.settledAt = lastFailure(name, o).Add(o.settleAfter)
		return n
	}

	isStarting := report != nil && report.HAProxy == "starting"
	n.isFirstStart = isStarting || member == nil || o.now.Sub(member.Joined) < o.settleAfter
	if report == nil {
		if member != nil && !member.Silent.IsZero() {
			missingSince = timing.Sooner(missingSince, member.Silent)
		}
		n.stoppedDeadline = missingSince.Add(o.failAfter)
	}
	return n
}

// lastFailure returns when the records last show a running node as failed. It is never in the future, whichever clock wrote them.
func lastFailure(name string, o observation) (last time.Time) {
	if m := o.state.Members.Get(name); m != nil && !m.Silent.IsZero() {
		return o.now
	}
	for a := range o.state.Assignments.Values() {
		wasFailover := len(a.Moves) > 0 && a.Moves[len(a.Moves)-1].Equal(a.Since)
		if a.From == name && wasFailover {
			last = timing.Later(last, a.Since)
		}
	}
	if last.After(o.now) {
		return o.now
	}
	return last
}

// runChecks starts and stops the clocks.
func (n *node) runChecks(o observation) {
	report := o.state.Nodes.Get(n.name)
	n.checkRunning(o, report)
	n.checkLag(o, report)
	n.checkFaults(o, report)
}

func (n *node) checkRunning(o observation, report *inventory.Node) {
	n.stopped = stoppedReason(n.name, report)
	switch {
	case n.stopped == "":
		n.stoppedDeadline = time.Time{}
	case report == nil && n.wasReporting: // its lease has already taken long enough to expire
		n.stoppedDeadline = timing.Sooner(n.stoppedDeadline, o.now)
	default:
		n.stoppedDeadline = timing.Sooner(n.stoppedDeadline, o.now.Add(o.failAfter))
	}
	n.wasReporting = report != nil
}

func (n *node) checkLag(o observation, report *inventory.Node) {
	next, hasCaughtUp := n.lag.observe(report, o.latest, o.now)
	n.lag = next
	n.lagLimit = o.staleAfter
	n.lagDeadline = time.Time{}
	if n.hasJoinedNow(o, report, hasCaughtUp) {
		n.lag.joinedAt = time.Time{}
	}
	if n.lag.awaited == 0 && n.lag.joinedAt.IsZero() {
		return
	}

	n.isLagExcused = servesDespiteError(o.state, report)
	if n.lag.awaited != 0 && !n.isLagExcused {
		n.lagDeadline = n.lag.awaitedAt.Add(o.staleAfter)
	}
	if isLate := isPast(n.lagDeadline, o.now) || !n.lag.joinedAt.IsZero(); isLate {
		n.servesMost = servesMost(o.state, report)
	}
}

// hasJoinedNow reports whether a node that has just started has its servers, and has checked them or has had the time to.
func (n *node) hasJoinedNow(o observation, report *inventory.Node, hasCaughtUp bool) bool {
	if n.lag.joinedAt.IsZero() || !hasCaughtUp {
		return false
	}
	return o.now.Sub(n.lag.joinedAt) >= o.staleAfter || !isChecking(o.state, report)
}

func (n *node) isJoining() bool { return !n.lag.joinedAt.IsZero() && !n.isLagExcused }

// checkFaults compares the node with the others. An unknown outcome neither begins a fault nor ends one.
func (n *node) checkFaults(o observation, report *inventory.Node) {
	for f, clock := range n.faults {
		switch {
		case report == nil, o.run(report, f) == passes:
			delete(n.faults, f)
		case o.isPassedByAny(f):
			n.faults[f] = faultClock{deadline: clock.deadline}
		case isPast(clock.forgetAt, o.now):
			delete(n.faults, f)
		case clock.forgetAt.IsZero():
			n.faults[f] = faultClock{deadline: clock.deadline, forgetAt: o.now.Add(o.staleAfter / 2)}
		}
	}
	for _, f := range o.faultsOf(report) {
		if _, isKnown := n.faults[f]; !isKnown {
			n.faults[f] = faultClock{deadline: o.now.Add(o.patience(f))}
		}
	}
	n.rank = o.rankOf(report, slices.Collect(maps.Keys(n.faults)))
}

// patience returns for how long a node may have a fault.
func (o observation) patience(f fault) time.Duration {
	if f.check == reachesServers {
		return o.staleAfter + o.checksApart
	}
	return o.staleAfter
}

// followRecovery starts the time that a node needs to settle after a failure. An operator's undrain ends it.
func (n *node) followRecovery(o observation, hadFailed bool) {
	wasDrained := isDrained(n.member)
	n.member = o.state.Members.Get(n.name)
	switch {
	case wasDrained && !isDrained(n.member):
		n.settledAt = time.Time{}
	case hadFailed && !n.isFirstStart:
		n.settledAt = o.now.Add(o.settleAfter)
	}
	if n.stopped == "" && !n.hasFailed(o.now) {
		n.isFirstStart = false
	}
}

// faultDeadline returns when the node's faults fail it, or zero if no other node does better.
func (n *node) faultDeadline() (first time.Time) {
	if n.isOutranked {
		for _, clock := range n.faults {
			first = timing.Sooner(first, clock.deadline)
		}
	}
	return first
}

func (n *node) hasFailed(now time.Time) bool {
	return isPast(n.stoppedDeadline, now) || isPast(n.lagDeadline, now) || isPast(n.faultDeadline(), now)
}

// isPast reports whether a deadline is set and has come.
func isPast(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// standing returns the node's standing apart from a drain.
func (n *node) standing(now time.Time) Standing {
	s := Standing{Reason: n.reason(now), Next: n.nextChange(now), IsCutOff: n.rank.isCutOff}
	switch {
	case n.hasFailed(now):
		s.State = Failed
	case s.Reason != "":
		s.State = Suspect
	case now.Before(n.settledAt):
		s.State = Recovering
	default:
		s.State = Eligible
	}
	s.IsLastResort = !s.MayTake() && n.servesClients(now)
	s.Unreachable = slices.DeleteFunc(n.rank.pools(reachesServers), func(pool string) bool {
		return now.Before(n.faults[fault{reachesServers, pool}].deadline)
	})
	return s
}

// reason says why the node may not take traffic, or returns "".
func (n *node) reason(now time.Time) string {
	switch {
	case n.stopped != "":
		return n.stopped
	case isPast(n.lagDeadline, now):
		return fmt.Sprintf("%s's HAProxy has lagged behind the inventory for %s", n.name, n.lagLimit)
	case n.isOutranked:
		return n.rank.describe(n.name)
	case n.isJoining():
		return n.name + "'s HAProxy has not loaded and health-checked the current servers yet"
	}
	return ""
}

// servesClients reports whether a node is known to serve clients, whatever it lacks.
func (n *node) servesClients(now time.Time) bool {
	switch {
	case n.stopped != "", n.rank.isCutOff:
		return false
	case isPast(n.lagDeadline, now):
		return n.servesMost
	case n.isJoining():
		return n.servesMost && now.Sub(n.lag.joinedAt) >= n.lagLimit
	}
	return true
}

func (n *node) nextChange(now time.Time) (next time.Time) {
	times := []time.Time{n.stoppedDeadline, n.lagDeadline, n.lag.joinedAt.Add(n.lagLimit)}
	if !n.hasFailed(now) {
		times = append(times, n.settledAt)
	}
	for _, clock := range n.faults {
		times = append(times, clock.deadline, clock.forgetAt)
	}
	for _, t := range times {
		if t.After(now) {
			next = timing.Sooner(next, t)
		}
	}
	return next
}
