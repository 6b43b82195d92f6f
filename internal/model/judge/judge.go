package judge

import (
	"errors"
	"fmt"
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
	r.isLimitAbsolute = t.IsLimitBinding && !r.hasOld && r.before.Failures == 0
	return r
}

func (t trial) probes() responses {
	if t.HasChecks && !t.Probes.PassedBefore() { // the declaration is enough
		return responses{latest: t.Probes.New, isLimitAbsolute: true}
	}
	return responses{latest: t.Probes.New, old: t.Probes.Old, before: t.Probes.Before, hasOld: true}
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
	// Once its clients have stopped coming, only probes can show that.
	return t.Role != Beside || !t.Probes.PassedBefore()
}

// findOutage is the first rule.
func (t trial) findOutage() (Result, bool) {
	if c, isShared := t.clients().findOutage(t.now); isShared {
		return Result{Verdict: Outage, Basis: inventory.BasisClients, Message: t.describeClients(c)}, true
	}
	if !t.Probes.PassedBefore() || t.doClientsOutweighProbes() {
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

	if c, isFailing := t.findFailingProbes(margin); isFailing && t.mayProbesReject() {
		return t.rejectByProbes(c), true
	}
	if t.AnalysisFailure != "" && !t.isOldBroken() {
		return Result{Verdict: Bad, Basis: inventory.BasisClients, Message: t.AnalysisFailure}, true
	}
	return Result{}, false
}

// rejectByProbes returns the result for failing probes. If many clients have failed too, it says what they got.
func (t trial) rejectByProbes(probes comparison) Result {
	clients := t.clients().since(time.Time{}, t.MaxErrorRate)
	if clients.latest.Failures >= manyRequests && !t.HasChecks {
		return Result{Verdict: Bad, Basis: inventory.BasisClients, Message: t.describeClients(clients)}
	}

	message := t.describeProbes(probes)
	if served := clients.latest.Requests - clients.latest.Failures; served > clients.latest.Failures && !t.HasChecks && !t.isFailureHidden() {
		message += fmt.Sprintf("; its good responses to clients (%d) are too few to outweigh the probes", served)
	}
	return Result{Verdict: Bad, Basis: t.probeBasis(), Message: message}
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

// findFailingProbes returns the probes that the new side keeps failing. A guessed one must succeed on the old side.
func (t trial) findFailingProbes(margin float64) (comparison, bool) {
	probes := t.probes()
	if c, isWorse := probes.findWorse(t.now, t.MaxErrorRate, margin); isWorse {
		return c, true
	}

	// A side that hangs fails only one probe in each timeout.
	last := lately(t.Probes.New, probing.SlowFailures)
	keepsHanging := t.Probes.IsSlow() && last.Failures >= probing.SlowFailures
	isConfirmed := t.Probes.IsSlow() && t.New.Open >= minFailures && t.hasMoreOpen()
	c := probes.since(time.Time{}, t.MaxErrorRate)
	doesOldPass := c.old.Requests > 0 && c.old.Ratio() < FailingRatio
	return c, (keepsHanging || isConfirmed) && (doesOldPass || probes.isLimitAbsolute)
}

// mayProbesReject reports whether failing probes decide. The page that doproxy guesses may be unused, so clients get their turn first.
func (t trial) mayProbesReject() bool {
	switch {
	case !t.hasPassed(t.ReadyTime), t.doClientsOutweighProbes():
		return false
	case t.HasChecks, t.isFailureHidden(): // clients' successes cannot outweigh these
		return true
	case t.Role == Ahead, t.hasPassed(t.Patience): // no client will come in time
		return true
	}

	latest := total(t.New.Clients)
	failed := latest.Failures + t.New.Open
	doClientsAgree := failed >= minRequests && latest.Requests-latest.Failures <= failed
	return doClientsAgree || !t.doClientsKeepComing()
}

// doClientsKeepComing reports whether the site has had several clients, and one within maxClientGap. Otherwise a wait may be in vain.
func (t trial) doClientsKeepComing() bool {
	const maxClientGap = time.Minute

	if t.Before.Clients.Requests > 0 && !t.hasPassed(maxClientGap) {
		return true
	}
	if total(t.New.Clients).Requests+total(t.Old.Clients).Requests <= 1 {
		return false
	}
	start := t.now.Add(-maxClientGap)
	return t.New.Clients.Since(start).Requests+t.Old.Clients.Since(start).Requests > 0
}

// doClientsOutweighProbes reports whether enough clients get good responses to make a guessed probe irrelevant.
func (t trial) doClientsOutweighProbes() bool {
	if t.HasChecks || t.isFailureHidden() {
		return false
	}
	needed := int64(manyRequests)
	if t.hasPassed(t.Patience) || !t.doClientsKeepComing() {
		needed = minRequests
	}
	latest := lately(t.New.Clients, needed)
	return latest.Requests >= needed && latest.Ratio() < FailingRatio
}

// isFailureHidden reports whether the last probe failed in a way that the clients' counts show as a success.
func (t trial) isFailureHidden() bool {
	_, isLoop := errors.AsType[verdict.RedirectLoopError](t.Probes.Failure)
	isHidden := isLoop || errors.Is(t.Probes.Failure, verdict.ErrStalled)
	return isHidden && lately(t.Probes.New, 1).Failures > 0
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
