package judge

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// breakdownTime is how long a side whose last requests have failed gets to show that it is down.
const breakdownTime = 90 * time.Second

// awaitFirstEvidence is the part of the third rule that applies to every change.
func (t trial) awaitFirstEvidence() (Result, bool) {
	if t.IsProbing {
		return Result{Verdict: Pending, Basis: t.probeBasis(), Message: "the response to the first probe"}, true
	}
	return t.waitUntil(t.MinTime, "", "the first requests")
}

// awaitSample is the rest of the third rule.
func (t trial) awaitSample() (Result, bool) {
	if result, matches := t.awaitBreakdown(); matches {
		return result, true
	}
	mayShareOutage := t.Probes.PassedBefore() && t.areProbesInDoubt() && lately(t.Probes.New, 1).Failures > 0
	if t.isOldWorseForClients() || (t.isOldBroken() && !mayShareOutage) { // any wait would cost requests
		return Result{}, false
	}
	for _, wait := range []func() (Result, bool){t.awaitRequests, t.awaitProbes, t.awaitResponses, t.awaitFirstClient, t.awaitTabs} {
		if result, matches := wait(); matches {
			return result, true
		}
	}
	return Result{}, false
}

// awaitBreakdown waits while the new side's last requests fail as they did not before, which may be the start of an outage of both sides.
func (t trial) awaitBreakdown() (Result, bool) {
	last := lately(t.New.Clients, minRequests)
	hasBrokenDown := last.Failures > 1 && last.Ratio() >= grossRatio && !isSimilar(t.Before.Clients.Ratio(), last.Ratio())
	if t.Role != Beside || !hasBrokenDown || t.clients().haveFailuresMoved(t.clients().since(time.Time{}, t.MaxErrorRate)) {
		return Result{}, false
	}

	// A long change can break down after its patience is over.
	end := t.Patience
	if since := failingSince(t.New.Clients); !since.IsZero() {
		end = max(end, since.Sub(t.Began)+min(t.Patience, breakdownTime))
	}
	return t.waitUntil(end, inventory.BasisClients, "more requests, because the last ones have failed"+t.describePaths())
}

// failingSince returns when the intervals began that have all had failures until the last one, or zero.
func failingSince(w verdict.Window) (since time.Time) {
	for i := len(w) - 1; i >= 0 && w[i].Failures > 0; i-- {
		since = w[i].Time
	}
	return since
}

// awaitReport lets failures that have just begun become enough to say whether the new side is down.
func (t trial) awaitReport() (Result, bool) {
	clients := lately(t.New.Clients, minRequests)
	doClientsFail := clients.Failures > 1 && clients.Ratio() >= downRatio
	hasProbeFailed := lately(t.Probes.New, 1).Failures > 0 && !t.doClientsDecide()
	_, haveMostFailed := t.findFailedProbes()
	isUnclear := doClientsFail || (hasProbeFailed && !haveMostFailed)
	if !isUnclear || t.areClientsDown() {
		return Result{}, false
	}
	return t.waitUntil(min(breakdownTime, t.Patience), "", "more requests, because the last ones have failed")
}

// waitUntil returns a wait that ends some time after the change began, and false once it has.
func (t trial) waitUntil(end time.Duration, basis inventory.Basis, what string) (Result, bool) {
	return Result{Verdict: Pending, Basis: basis, Message: what, Until: t.Began.Add(end)}, !t.hasPassed(end)
}

func (t trial) awaitRequests() (Result, bool) {
	clients := t.clients()
	hasComparison := clients.hasOld || clients.isLimitAbsolute || clients.before.Requests > 0
	if !hasComparison || !clients.mayBeWorse(t.now, t.MaxErrorRate) {
		return Result{}, false
	}
	counts := t.describeClients(clients.since(time.Time{}, t.MaxErrorRate))
	return t.waitUntil(t.Patience, inventory.BasisClients, "more requests, because "+counts)
}

func (t trial) awaitProbes() (Result, bool) {
	if !t.areProbesInDoubt() {
		return Result{}, false
	}
	end := max(t.Patience, t.ReadyTime)
	hasOldSide := t.Role != Instead || t.Probes.Before.Requests+total(t.Probes.Old).Requests > 0
	if !t.HasChecks && !hasOldSide {
		end = t.ReadyTime // nothing could blame the change
	}
	counts := t.describeProbes(t.probes().since(time.Time{}, t.burstLimit()))
	return t.waitUntil(end, t.probeBasis(), "more requests, because "+counts)
}

// areProbesInDoubt reports whether further probes could show that failed probes are the change's fault.
func (t trial) areProbesInDoubt() bool {
	if t.doClientsDecide() {
		return false
	}
	isLastFailure := lately(t.Probes.New, 1).Failures > 0
	if isLastFailure && (t.HasChecks || t.Probes.PassedBefore() || t.doesOnlyOldPass()) {
		return true
	}
	failedBefore := t.Probes.Before.Requests > 0 && !t.Probes.PassedBefore()
	if old := total(t.Probes.Old).Add(t.Probes.Before); failedBefore && old.Requests == old.Failures {
		return false
	}
	return t.probes().mayBeWorse(t.now, t.burstLimit())
}

// awaitResponses waits for open requests. One that hangs fails only at its timeout, and until then looks like a long poll.
func (t trial) awaitResponses() (Result, bool) {
	if !t.hasMoreOpen() {
		return Result{}, false
	}
	end := t.Patience
	if t.New.Open >= minFailures && t.worstCase().Ratio() >= grossRatio {
		end = t.HangTime
	}
	what := fmt.Sprintf("responses, because %d requests %s have had none", t.New.Open+t.New.Abandoned, t.Names.New)
	return t.waitUntil(end, inventory.BasisClients, what)
}

// hasMoreOpen reports whether the new side would exceed the limit if its unanswered requests failed, and has over twice as many of them
// as the old side, and more than the whole pool had before.
func (t trial) hasMoreOpen() bool {
	latest := t.New.Open + t.New.Abandoned
	old := t.Old.Open + t.Old.Abandoned
	if latest <= 2*old || latest+old <= t.Before.Open {
		return false
	}
	return t.worstCase().Ratio() > t.burstLimit()
}

// worstCase returns the counts of the new side if all of its unanswered requests fail.
func (t trial) worstCase() verdict.Counts {
	unanswered := t.New.Open + t.New.Abandoned
	return total(t.New.Clients).Add(verdict.Counts{Requests: unanswered, Failures: unanswered})
}

// awaitFirstClient waits while slow start has kept all clients away from the new side.
func (t trial) awaitFirstClient() (Result, bool) {
	hasHadClient := total(t.New.Clients).Requests+t.New.Open+t.New.Abandoned > 0
	if t.Role != Beside || hasHadClient || total(t.Old.Clients).Requests <= 1 {
		return Result{}, false
	}
	return t.waitUntil(t.FirstClientTime, inventory.BasisClients, "the first client "+t.Names.New)
}

// awaitTabs waits while errors are excused as those of stale tabs. A broken action looks the same until it fails after a reload.
func (t trial) awaitTabs() (Result, bool) {
	if t.Role != Beside || t.New.Stale <= 1 {
		return Result{}, false
	}
	return t.waitUntil(t.FirstClientTime, inventory.BasisClients, "open tabs to reload, and to try their actions again")
}

// NeedsProbes reports whether further probes of the new side could change the result.
func NeedsProbes(e Evidence, rules Rules, now time.Time) bool {
	const minProbeTime = 6 * time.Second

	t := trial{Evidence: e, Rules: rules, now: now}.withAbandoned()
	switch {
	case len(t.Probes.New) == 0: // even with many clients, because only probes notice a response that stalls
		return true
	case t.New.served() >= manyRequests && t.areClientsServed():
	case !t.hasPassed(minProbeTime), lately(t.New.Clients, 1).Ratio() >= downRatio:
		return true
	}
	return t.areProbesInDoubt()
}
