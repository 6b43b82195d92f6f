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
	// wasDrained is about the observation before the last one.
	wasDrained bool

	// stopped says why the node does not run, or is empty. wasReporting means that it had a report at the last observation.
	stopped         string
	stoppedDeadline time.Time
	wasReporting    bool
	restart         restart

	lag         lag
	lagDeadline time.Time
	lagLimit    time.Duration
	// isLagExcused and servesMost are known only while it lags or joins.
	isLagExcused, servesMost bool

	// isCutOff lasts until one of its signs is disproved, because the node that is its witness may come and go.
	isCutOff, lacksAPI bool
	// closedAt is when peers will have failed to connect to its public address for long. It is zero unless they fail.
	closedAt time.Time

	results    results
	comparison comparison
	// deficits are the checks that it fails and some node passes, drained or not.
	deficits gains

	// settledAt is when it has recovered. A node that isFirstStart has nothing to recover from.
	settledAt    time.Time
	isFirstStart bool
}

// newNode returns a node as the records show its past. If it has no report, it has been missing at least since missingSince.
func newNode(name string, o observation, missingSince time.Time) *node {
	n := &node{name: name}
	report, member := o.state.Nodes.Get(name), o.state.Members.Get(name)
	if isRunning(report) {
		n.settledAt = lastFailure(name, o).Add(o.settleAfter)
		if o.missesPool(report) { // it may have failed for that, and the node that did better may be restarting
			n.settledAt = o.now.Add(o.settleAfter)
		}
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

// runChecks starts and stops the clocks, apart from those of the lag.
func (n *node) runChecks(o observation) {
	n.wasDrained = isDrained(n.member)
	n.member = o.state.Members.Get(n.name)

	report := o.state.Nodes.Get(n.name)
	n.checkRunning(o, report)
	n.checkUplink(o, report)
	n.results = n.results.updated(o, n.name)
}

func (n *node) checkRunning(o observation, report *inventory.Node) {
	n.stopped = stoppedReason(n.name, report)
	switch {
	case n.stopped == "", n.restart.isExcused:
		n.stoppedDeadline = time.Time{}
	case report == nil && n.wasReporting: // its lease has already taken long enough to expire
		n.stoppedDeadline = timing.Sooner(n.stoppedDeadline, o.now)
	default:
		n.stoppedDeadline = timing.Sooner(n.stoppedDeadline, o.now.Add(o.failAfter))
	}
	n.wasReporting = report != nil
}

func (n *node) checkUplink(o observation, report *inventory.Node) {
	if report != nil && IsPublicAddressClosed(o.state, n.name) {
		n.closedAt = timing.Sooner(n.closedAt, o.now.Add(o.staleAfter))
	} else {
		n.closedAt = time.Time{}
	}
	n.lacksAPI = report != nil && checkAPI(o.state, report) == fails

	if report == nil {
		n.isCutOff = false
	} else if result := checkInternet(o.state, report); result != unknown {
		n.isCutOff = result == fails
	}
}

func (n *node) checkLag(o observation) {
	report := o.state.Nodes.Get(n.name)
	if n.restart.isExcused { // its agent has not asked HAProxy for its servers yet
		report = nil
	}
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

// isWitness reports whether the node would be able to take traffic, so that others can be compared with it.
func (n *node) isWitness(now time.Time) bool {
	hasServers := !n.isJoining() && !isPast(n.lagDeadline, now)
	return n.stopped == "" && hasServers && !n.isCutOff
}

// followRecovery starts the time that a node needs to settle after a failure. An operator's undrain ends it.
func (n *node) followRecovery(o observation, hadFailed bool) {
	switch {
	case n.wasDrained && !isDrained(n.member):
		n.settledAt = time.Time{}
	case hadFailed && !n.isFirstStart:
		n.settledAt = o.now.Add(o.settleAfter)
	}
	if n.stopped == "" && !n.hasFailed(o.now) {
		n.isFirstStart = false
	}
}

func (n *node) hasFailed(now time.Time) bool {
	isLate := func(deadline time.Time) bool { return isPast(deadline, now) }
	return n.isCutOff || slices.ContainsFunc([]time.Time{n.stoppedDeadline, n.lagDeadline, n.comparison.outrankedAt}, isLate)
}

// isPast reports whether a deadline is set and has come.
func isPast(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// standing returns the node's standing apart from a drain.
func (n *node) standing(now time.Time) Standing {
	s := Standing{
		Serves: n.servesClients(now), Next: n.nextChange(now), Deficits: len(n.deficits),
		Unreachable: poolsOf(n.deficits.steadyAt(now)), ReachesNoPool: n.comparison.reachesNoPool,
		IsClosedToPeers: isPast(n.closedAt, now), LacksAPI: n.lacksAPI,
	}
	s.Cause, s.Reason = n.cause(now)
	switch {
	case n.hasFailed(now):
		s.State = Failed
	case s.Cause != "":
		s.State = Suspect
	case now.Before(n.settledAt):
		s.State = Recovering
	default:
		s.State = Eligible
	}
	return s
}

// cause says why the node may not take traffic. Both results are empty if it may.
func (n *node) cause(now time.Time) (cause Cause, reason string) {
	switch {
	case n.stopped != "":
		return Stopped, n.stopped
	case n.isCutOff:
		return CutOff, n.name + " is cut off from the internet"
	case isPast(n.lagDeadline, now):
		return Lagging, fmt.Sprintf("%s's HAProxy has lagged behind the inventory for %s", n.name, n.lagLimit)
	case !n.comparison.outrankedAt.IsZero():
		return Outranked, n.comparison.describe(n.name)
	case n.isJoining():
		return Lagging, n.name + "'s HAProxy has not loaded and health-checked the current servers yet"
	}
	return "", ""
}

// servesClients reports whether a node is known to serve clients, whatever it lacks.
func (n *node) servesClients(now time.Time) bool {
	switch {
	case n.stopped != "", n.isCutOff, n.comparison.reachesNoPool:
		return false
	case isPast(n.lagDeadline, now):
		return n.servesMost
	case n.isJoining():
		return n.servesMost && now.Sub(n.lag.joinedAt) >= n.lagLimit
	}
	return true
}

func (n *node) nextChange(now time.Time) (next time.Time) {
	times := []time.Time{n.stoppedDeadline, n.lagDeadline, n.lag.joinedAt.Add(n.lagLimit), n.closedAt, n.comparison.outrankedAt}
	if !n.hasFailed(now) {
		times = append(times, n.settledAt)
	}
	if n.restart.isExcused {
		times = append(times, n.restart.probesDue)
	}
	times = slices.AppendSeq(times, maps.Values(n.deficits))
	for _, t := range times {
		if t.After(now) {
			next = timing.Sooner(next, t)
		}
	}
	return next
}
