package release

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Clients' requests and probes are judged separately, because a home page that works says nothing about the paths that clients use.

var (
	// broken is the threshold for new droplets. The scorecard in docs/benchmarks.md shows how often it errs.
	broken = verdict.Threshold{Ratio: 0.6, MinFailures: 5, MinIntervals: 4, MinRequests: 10, Span: 30 * time.Second}
	// working is what old droplets must meet to be worth a rollback, and new ones to be proven.
	working = verdict.Threshold{Ratio: 0.25, MinFailures: 2, MinIntervals: 1, MinRequests: 3, Span: 30 * time.Second}
	// down finds a site that fails most of its requests.
	down = verdict.Threshold{Ratio: 0.5, MinFailures: 5, MinIntervals: 2, MinRequests: 5, Span: 30 * time.Second}
	// useless finds old droplets that fail nearly every request.
	useless = verdict.Threshold{Ratio: 0.9, MinFailures: 5, MinIntervals: 2, MinRequests: 5, Span: 7 * time.Second}
)

const (
	// firstEvidence is how long the nodes take to report the first requests.
	firstEvidence = 5 * time.Second
	// maxSuspicion is how long failures that are too few for a verdict keep the decision pending.
	maxSuspicion = 90 * time.Second
	// maxSimilarRise keeps a site that failed half of its requests from being similar to one that fails all.
	maxSimilarRise = 0.25
	// fewClients is how many of the clients' requests must fail to confirm failing probes.
	fewClients = 3
)

// judgeRequests compares the requests and probes of the new droplets with those of the old ones.
func (m *machine) judgeRequests() Decision {
	w := m.Watch
	if w.hasStartup(neverReady) && !m.IsFrozen {
		return w.rejection(ProbesFail, w.describeProbes(m.Now))
	}
	if !w.hasBegun() {
		return Decision{}
	}
	outage := m.Rollout.Outage
	isInOutage := outage != nil && Reason(outage.Reason) != Unhealthy

	decision := w.judge(m.Now, situation{
		errorsBefore: float64(m.baseline().ErrorPercent) / 100,
		isCanary:     m.Rollout.Phase == inventory.RolloutCanary,
		isInOutage:   isInOutage,
		isRollback:   m.isRollingBack() || m.redeploysStable(),
		hasBaseline:  m.isAnyOldUp() && !m.isRollingBack(), // a rollback is watched, and never stopped
		patience:     patience(m.Pool),
		maxPatience:  maxPatience(m.Pool),
		firstClient:  timeToFirstClient(m.Pool),

		timeToFindHangs: TimeToFindHangs(m.Pool),
	})
	isInformed := m.hasPassed(m.informedAt()) && !w.awaitsResponse()
	isUndecided := !isInformed || decision.Verdict == Pending
	mayBlame := !m.IsFrozen && m.isAnyNewUp() // judgeHealth decides about droplets that are down
	switch {
	case decision.isFailing() && !mayBlame:
		return Decision{Verdict: Pending}
	case decision.isFailing():
		return decision
	case isInOutage && isUndecided: // as for a new leader, which has no evidence yet
		return Decision{Verdict: Outage, Reason: Reason(outage.Reason), Message: outage.Message}
	case !isInformed || outage != nil: // the watch starts again after an outage
		decision.Verdict = Pending
	}
	return decision
}

// isAnyUp reports whether one of the new droplets, or of the old ones, is in service and passes its health check.
func (m *machine) isAnyNewUp() bool {
	return slices.ContainsFunc(m.Droplets, func(d Droplet) bool {
		isUp := d.isServing() && !d.WasDown
		return isUp && m.isNew(d)
	})
}

// isAnyOldUp reports whether an old droplet could take the traffic back, which one that drains still can.
func (m *machine) isAnyOldUp() bool {
	return slices.ContainsFunc(m.Droplets, func(d Droplet) bool {
		if m.isNew(d) || d.WasDown {
			return false
		}
		return d.isServing() || d.Phase == inventory.Draining
	})
}

// situation is what the records add to a watch.
type situation struct {
	errorsBefore float64 // the share of clients' requests that failed before the rollout
	isCanary     bool
	isInOutage   bool
	isRollback   bool
	hasBaseline  bool // old droplets could take the traffic back
	patience     time.Duration
	maxPatience  time.Duration
	firstClient  time.Duration // see timeToFirstClient

	timeToFindHangs time.Duration
}

// judge decides by clients' requests, and by probes while too few of those succeed.
func (w *Watch) judge(now time.Time, s situation) Decision {
	clients := w.clientResponses()
	byClients := clients.compare(now, s.errorsBefore, s.hasBaseline)
	byProbes := w.compareProbes(now, s)

	switch {
	case byClients == worse:
		return w.rejection(RequestsFail, clients.describe(now))
	case byProbes == worse && clients.streak().Since(w.since).Failures >= broken.MinRequests: // what clients got matters more
		return w.rejection(RequestsFail, clients.describeSince(clients.streak()[0].Time))
	case byProbes == worse:
		return w.rejection(ProbesFail, w.describeProbes(now)+w.describeSuccesses())
	case byClients == shared:
		return Decision{Verdict: Outage, Reason: RequestsFail, Message: "the old droplets fail too: " + clients.describe(now), Log: w.log}
	case byProbes == shared:
		return Decision{Verdict: Outage, Reason: ProbesFail, Message: "the old droplets fail too: " + w.describeProbes(now), Log: w.log}
	}

	decision := Decision{Guard: w.result(now, s), AreOldBroken: w.areOldBroken(now)}
	doOldWork := working.Judge(clients.old, now).Verdict == verdict.Good
	decision.AreNewWorse = doOldWork && decision.Guard.Verdict == inventory.VerdictFailed
	if decision.AreNewWorse {
		decision.Message = clients.describe(now)
	}
	if byClients == suspect || byProbes == suspect || w.awaitsClients(now, s) {
		decision.Verdict = Pending
	} else if decision.Guard.Verdict == inventory.VerdictPassed {
		decision.Verdict = Proven
	}
	return decision
}

func (w *Watch) rejection(reason Reason, evidence string) Decision {
	return Decision{Verdict: Bad, Reason: reason, Message: evidence + w.startupHint(), Log: w.log}
}

// compareProbes returns what probes show. Clients' successes outweigh them: enough of those void the probes, and fewer postpone them.
func (w *Watch) compareProbes(now time.Time, s situation) comparison {
	if w.servesClients(now) {
		return harmless
	}
	hasCanaryRequests := s.isCanary && w.clients.Canary.Requests >= broken.MinRequests
	if hasCanaryRequests && !w.isStalling() {
		return harmless
	}

	found := w.probeResponses().compare(now, 0, s.hasBaseline)
	isOldFailing := w.oldProbes().Ratio() >= working.Ratio
	hasWorked := w.passedBefore() || s.isInOutage // without a first probe, nothing shows that this path ever did
	mayBeShared := found == suspect && isOldFailing
	failsOnBoth := found == shared || mayBeShared
	switch {
	case found == harmless, failsOnBoth && !hasWorked:
		return harmless
	case s.hasBaseline && !isOldFailing && w.doClientsHangLikeProbes():
		return worse
	case now.Sub(w.since) >= maxSuspicion:
		return found
	case w.mayServeClients(), found == worse && w.mayClientsDisagree():
		return suspect
	}
	return found
}

// mayClientsDisagree reports whether clients could still show that they do not need the page on which the probes fail.
func (w *Watch) mayClientsDisagree() bool {
	if !w.haveOldClients() || w.isStalling() {
		return false
	}
	all := w.clients.Subject.Since(time.Time{})
	return all.Failures < fewClients || all.Ratio() < broken.Ratio
}

// doClientsHangLikeProbes reports whether open requests confirm a probe that has timed out, so that no further client waits for a timeout.
func (w *Watch) doClientsHangLikeProbes() bool {
	return w.probes.IsSlow() && w.hangsAlone() && !w.hasServedClients()
}

// haveOldClients reports whether the old droplets have had a client since the watch began.
func (w *Watch) haveOldClients() bool { return w.clients.Stable.Requests > 0 }

func (w *Watch) describeProbes(now time.Time) string {
	return fmt.Sprintf("%s, in probes of %s", w.probeResponses().describe(now), w.probes.Failure)
}

// describeSuccesses returns a clause about the clients that the new droplets have served although their probes fail, or "".
func (w *Watch) describeSuccesses() string {
	if !w.mayServeClients() {
		return ""
	}
	served := w.clients.Subject.Since(time.Time{}).Requests
	return fmt.Sprintf("; its good responses to clients (%d) are too few to outweigh the probes", served)
}

// servesClients reports whether enough of the clients' requests succeed to make probes irrelevant.
func (w *Watch) servesClients(now time.Time) bool {
	return broken.Judge(w.clients.Subject, now).Verdict == verdict.Good && !w.isStalling()
}

// mayServeClients reports whether the new droplets have had requests from clients, and none has failed.
func (w *Watch) mayServeClients() bool {
	all := w.clients.Subject.Since(time.Time{})
	return all.Requests > 0 && all.Failures == 0 && !w.isStalling()
}

// areOldBroken reports whether the old droplets fail nearly every request. Probes decide only if no client has had a good response.
func (w *Watch) areOldBroken(now time.Time) bool {
	clients := useless.Judge(w.clients.Baseline, now)
	if clients.Verdict == verdict.Bad {
		return true
	}
	probes := w.oldProbes()
	doProbesFail := probes.Failures >= probing.MaxBaseline && probes.Ratio() >= useless.Ratio
	return clients.Counts.Requests == clients.Counts.Failures && doProbesFail
}

// result returns what is known about the requests of new droplets that were not rejected.
func (w *Watch) result(now time.Time, s situation) *inventory.GuardResult {
	passed := func(message string) *inventory.GuardResult {
		return &inventory.GuardResult{Verdict: inventory.VerdictPassed, Message: message}
	}
	unverified := func(message string) *inventory.GuardResult {
		return &inventory.GuardResult{Verdict: inventory.VerdictInconclusive, Message: message}
	}
	clients := working.Judge(w.clients.Subject, now)
	probes := w.judgeProbes(now)
	clientsDown := down.Judge(w.clients.Subject, now)
	probesDown := w.probes.Threshold(down).Judge(w.probes.New, now)
	// The probed path may always have failed. Probes count if it has not, or if they confirm the outage that a rollback was to end.
	wasToEndOutage := s.isRollback && s.errorsBefore >= down.Ratio
	doProbesCount := (w.passedBefore() || wasToEndOutage) && !w.mayServeClients()

	switch {
	case clientsDown.Verdict == verdict.Bad:
		isOutage := s.isRollback || !isSimilar(s.errorsBefore, clientsDown.Counts) // a rollback is meant to end the failures
		return &inventory.GuardResult{Verdict: inventory.VerdictFailed, Message: clientsDown.Counts.String(), IsOutage: isOutage}
	case clients.Verdict == verdict.Bad:
		return &inventory.GuardResult{Verdict: inventory.VerdictFailed, Message: clients.Counts.String()}
	case w.isStalling():
		return unverified("probes failed (" + w.probes.Failure.Error() + ")")
	case w.hasStoppedWaiting(now, s):
		return unverified("many of its requests have had no response yet")
	case clients.Verdict == verdict.Good:
		return passed(clients.Counts.String())
	case probes.Verdict == verdict.Good && w.leavesClientsWaiting():
		return unverified("probes succeeded, but no client has had a good response yet")
	case probes.Verdict == verdict.Good:
		return passed(probes.Counts.String() + " (probes)")
	case probesDown.Verdict == verdict.Bad && doProbesCount:
		message := fmt.Sprintf("%s, in probes of %s", probesDown.Counts, w.probes.Failure)
		return &inventory.GuardResult{Verdict: inventory.VerdictFailed, Message: message, IsOutage: true}
	case w.probes.Failure != nil:
		return unverified("it got too few requests, and probes failed (" + w.probes.Failure.Error() + ")")
	}
	return unverified("it got too few requests, and could not be probed")
}
