package judge

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Change returns the result for a change at a time. The package's documentation has the rules.
func Change(e Evidence, rules Rules, now time.Time) Result {
	t := trial{Evidence: e, Rules: rules, now: now}.withAbandoned()
	result := t.decide()
	result.IsOldBroken = t.isOldBroken()
	return result
}

// trial is one call of Change.
type trial struct {
	Evidence
	Rules

	now time.Time
	// abandonedBefore count as failures in a comparison with the time before. It is 0 unless those of the new side do too.
	abandonedBefore int64
}

func (t trial) decide() Result {
	rules := []func() (Result, bool){t.findOutage, t.findBad, t.awaitFirstEvidence, t.awaitSample}
	switch {
	case t.Role == Reported:
		rules = []func() (Result, bool){t.awaitFirstEvidence, t.awaitReport, t.awaitRollbackSample}
	case t.wasDown():
		rules = []func() (Result, bool){t.awaitFirstEvidence}
	}

	for _, rule := range rules {
		if result, matches := rule(); matches {
			return result
		}
	}
	return t.conclude()
}

func (t trial) clients() responses {
	r := responses{latest: t.New.Clients, old: t.Old.Clients, before: t.Before.Clients, hasOld: t.Role != Instead}
	r.before.Failures += t.abandonedBefore
	r.areShared = r.hasOld
	r.burstLimit = t.burstLimit()
	r.isLimitAbsolute = t.IsLimitBinding && !r.hasOld && r.before.Failures == 0
	return r
}

// burstLimit is the limit for evidence that may mislead: a few seconds, a few probes, or requests that are still open.
func (t trial) burstLimit() float64 {
	if t.IsLimitBinding {
		return t.MaxErrorRate
	}
	return max(t.MaxErrorRate, FailingRatio)
}

// areClientsServed reports whether some clients of the new side have got responses below 400, and few of the last ones have failed.
func (t trial) areClientsServed() bool {
	return t.New.served() >= minRequests && t.recentClients().Ratio() < FailingRatio
}

func (t trial) hasPassed(d time.Duration) bool { return t.now.Sub(t.Began) >= d }

// wasDown reports whether most clients failed before the change, and the old side has not recovered. The change may be the fix.
func (t trial) wasDown() bool {
	before := t.Before.Clients
	if before.Failures < minRequests || before.Ratio() < downRatio {
		return false
	}
	if old := lately(t.Old.Clients, manyRequests); old.Requests >= minRequests {
		return old.Ratio() >= FailingRatio
	}
	if t.doesOnlyOldPass() { // a few clients may have been unlucky
		return aboveLimit(before, downRatio) >= clearOfLimit
	}
	// Once its clients have stopped coming, only probes can show that.
	return t.Role != Beside || !t.Probes.PassedBefore()
}

// findOutage is the first rule.
func (t trial) findOutage() (Result, bool) {
	if c, isShared := t.clients().findOutage(t.now); isShared {
		return Result{Verdict: Outage, Basis: inventory.BasisClients, Message: t.describeClients(c)}, true
	}
	if !t.Probes.PassedBefore() || t.doClientsDecide() {
		return Result{}, false
	}
	if c, isShared := t.probes().findOutage(t.now); isShared {
		return Result{Verdict: Outage, Basis: t.probeBasis(), Message: t.describeProbes(c)}, true
	}
	return Result{}, false
}

// findBad is the second rule. Once the patience is over, a share above the limit is enough, however small the sample is.
func (t trial) findBad() (Result, bool) {
	margin := float64(clearOfLimit)
	if t.hasPassed(t.Patience) {
		margin = 0
	}
	if c, isWorse := t.clients().findWorse(t.now, t.MaxErrorRate, margin); isWorse && !t.mayOldFailToo() {
		return Result{Verdict: Bad, Basis: inventory.BasisClients, Message: t.describeClients(c)}, true
	}
	if t.isOldWorseForClients() {
		return Result{}, false
	}

	if c, isFailing := t.findFailingCheck(margin); isFailing && t.hasPassed(t.ReadyTime) {
		return Result{Verdict: Bad, Basis: t.probeBasis(), Message: t.describeProbes(c)}, true
	}
	if t.AnalysisFailure != "" && !t.isOldBroken() {
		return Result{Verdict: Bad, Basis: inventory.BasisClients, Message: t.AnalysisFailure}, true
	}
	return Result{}, false
}

// mayOldFailToo reports whether an old side without clients has begun to fail its probes, or has yet to pass one that the new side fails.
func (t trial) mayOldFailToo() bool {
	if t.Role != Instead || !t.Probes.PassedBefore() || lately(t.Probes.New, 1).Failures == 0 {
		return false
	}
	old := lately(t.Probes.Old, minRequests)
	if old.Requests == 0 {
		return !t.hasPassed(t.Patience)
	}
	return old.Ratio() >= downRatio
}

// isOldWorseForClients reports whether a return to the old side would fail more clients.
func (t trial) isOldWorseForClients() bool {
	old := t.Before.Clients
	if t.Role != Instead {
		old = t.Old.Clients.Since(t.now.Add(-RecentSpan))
	}
	latest := t.New.Clients.Since(t.now.Add(-RecentSpan))
	return old.Ratio() >= latest.Ratio()+worseMargin && above(old, latest) >= clearOfOld
}

// isOldBroken reports whether the old side fails nearly every request. Probes decide only if it has no clients that could show it.
func (t trial) isOldBroken() bool {
	broken := down
	broken.Ratio = brokenRatio
	clients := broken.Judge(t.Old.Clients, t.now)
	probes := total(t.Probes.Old)
	if probes.Requests == 0 {
		probes = t.Probes.Before
	}

	doProbesFail := probes.Failures >= probing.MaxBaseline && probes.Ratio() >= brokenRatio
	doProbesPass := probes.Requests > 0 && probes.Failures == 0
	if clients.Verdict == verdict.Bad {
		isShownByClients := total(t.New.Clients).Requests > total(t.New.Clients).Failures
		return !doProbesPass || isShownByClients
	}
	if t.HasChecks { // the old side may merely lack their paths
		return false
	}
	return doProbesFail && clients.Counts.Requests == clients.Counts.Failures
}
