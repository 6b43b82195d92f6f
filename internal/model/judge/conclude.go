package judge

import (
	"fmt"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// conclude has the last two rules, for a change that is neither rejected nor held.
func (t trial) conclude() Result {
	result := t.withFailingChecks(t.weighFailures())
	if result.Failing == NotFailing {
		result = t.weighSuccesses()
	}
	if t.Probes.Excused != nil {
		result.Message += fmt.Sprintf("; a check that already failed before the change still does (%s)", t.Probes.Excused)
	}
	return result
}

// weighFailures returns an Unverified result that says how badly the new side fails.
func (t trial) weighFailures() Result {
	byClients := func(failing Failing, c verdict.Counts) Result {
		return Result{Basis: inventory.BasisClients, Failing: failing, Message: c.String() + t.describePaths()}
	}

	if t.areClientsDown() {
		if t.IsRepair || t.failsMoreThanBefore() {
			return byClients(Down, t.recentClients())
		}
		return byClients(AsBefore, t.recentClients())
	}
	if result, isWorse := t.findWorseRollback(); isWorse {
		return result
	}
	if c, isWorse := t.clients().findMoreFailures(); isWorse {
		return Result{Basis: inventory.BasisClients, Failing: Worse, Message: t.describeClients(c)}
	}
	if recent := t.recentClients(); recent.Failures > 1 && recent.Ratio() >= min(FailingRatio, t.MaxErrorRate) {
		return byClients(AsBefore, recent)
	}

	probes := t.judgeLastProbes()
	if probes.Verdict != verdict.Bad {
		return Result{}
	}
	byProbes := Result{Basis: t.probeBasis(), Message: fmt.Sprintf("%s, in probes of %s", probes.Counts, t.Probes.Failure)}
	// The guessed page may always have failed. It counts if it has not, or if it confirms the outage that a rollback was to end.
	wasToEndOutage := t.IsRepair && t.Before.Clients.Ratio() >= downRatio
	clients := total(t.New.Clients)
	servesClients := clients.Requests > 0 && clients.Failures == 0 && !t.isFailureHidden()
	doProbesCount := t.Probes.PassedBefore() || wasToEndOutage
	doClientsDisagree := servesClients || t.doClientsOutweighProbes()
	switch {
	case doProbesCount && !doClientsDisagree:
		byProbes.Failing = Down
	case t.HasChecks:
		byProbes.Failing = AsBefore
	}
	return byProbes
}

// withFailingChecks makes the declared checks the basis of a result about failing clients, if those keep failing too.
func (t trial) withFailingChecks(r Result) Result {
	probes := t.judgeLastProbes()
	doChecksFail := t.HasChecks && probes.Verdict == verdict.Bad
	if doChecksFail && r.Basis == inventory.BasisClients {
		r.Basis = inventory.BasisChecks
		r.Message = fmt.Sprintf("%s, in probes of %s; for clients, %s", probes.Counts, t.Probes.Failure, r.Message)
	}
	return r
}

// failsMoreThanBefore reports whether the recent failures of both sides together exceed those from before the change by more than chance.
func (t trial) failsMoreThanBefore() bool {
	before := t.Before.Clients
	recent := t.recentClients().Add(t.Old.Clients.Since(t.now.Add(-RecentSpan)))
	isClear := before.Failures == 0 || above(recent, before) >= clearOfOld
	return isClear && !isSimilar(before.Ratio(), recent.Ratio())
}

// judgeLastProbes returns Bad if most of the new side's last probes failed, however long ago they were sent.
func (t trial) judgeLastProbes() verdict.Result {
	probes := t.Probes.New
	if len(probes) == 0 {
		return verdict.Result{}
	}
	return t.Probes.Threshold(down).Judge(probes, probes[len(probes)-1].Time)
}

// areClientsDown reports whether most requests to the new side have failed lately, and still do.
func (t trial) areClientsDown() bool {
	return IsDown(t.New.Clients, t.now) && t.recentClients().Ratio() >= downRatio
}

// recentClients returns the requests of the new side in RecentSpan, or its last few if that has fewer.
func (t trial) recentClients() verdict.Counts {
	if recent := t.New.Clients.Since(t.now.Add(-RecentSpan)); recent.Requests >= manyRequests {
		return recent
	}
	return lately(t.New.Clients, manyRequests)
}

// weighSuccesses returns the result for a new side that does not fail many requests.
func (t trial) weighSuccesses() Result {
	clients := total(t.New.Clients)
	probes := total(t.Probes.New)
	doProbesPass := t.doProbesPass()
	doClientsPass := clients.Requests >= minRequests && t.recentClients().Ratio() < FailingRatio
	ofClients := clients.String() + t.describePaths()

	switch {
	case t.isFailureHidden(), t.HasChecks && t.Probes.Failure != nil && !doProbesPass:
		return Result{Basis: t.probeBasis(), Message: fmt.Sprintf("probes failed (%s)", t.Probes.Failure)}
	case t.mayStillHang():
		return Result{Basis: inventory.BasisClients, Message: "many of its requests have had no response yet"}
	case t.HasChecks && doProbesPass:
		message := fmt.Sprintf("the declared checks passed in %d of %d probes", probes.Requests-probes.Failures, probes.Requests)
		return Result{Verdict: Verified, Basis: inventory.BasisChecks, Message: message + describeBeside(clients)}
	case doClientsPass && t.Probes.IsClientErrorNew:
		caveat := fmt.Sprintf("; probes now get a client error (%s), which counts as no failure: set rollout.checks", t.Probes.ClientError)
		return Result{Verdict: Verified, Basis: inventory.BasisClients, Message: ofClients + caveat}
	case doClientsPass:
		return Result{Verdict: Verified, Basis: inventory.BasisClients, Message: ofClients}
	case doProbesPass && clients.Failures > 1:
		return Result{Basis: inventory.BasisClients, Message: "probes succeeded, but " + ofClients}
	case doProbesPass && t.Probes.ClientError != nil:
		message := fmt.Sprintf("%d probes got only a client error (%s), which shows little: set rollout.checks to a path that must work",
			probes.Requests, t.Probes.ClientError)
		return Result{Verdict: Verified, Basis: inventory.BasisClientErrors, Message: message}
	case doProbesPass:
		return Result{Verdict: Verified, Basis: inventory.BasisProbes, Message: probes.String()}
	case t.Probes.Failure != nil:
		return Result{Basis: t.probeBasis(), Message: fmt.Sprintf("it got too few requests, and probes failed (%s)", t.Probes.Failure)}
	case t.Probes.Excused != nil:
		return Result{Message: "it got too few requests"}
	}
	return Result{Message: "it got too few requests, and was not probed"}
}

// mayStillHang reports whether the new side has far more unanswered requests than is usual, which time has not shown to be harmless.
func (t trial) mayStillHang() bool {
	isUnusual := t.New.Open+t.New.Abandoned > max(1, 2*t.Before.Open)
	wouldHaveTimedOut := t.hasPassed(t.HangTime) && t.worstCase().Ratio() < grossRatio
	return t.hasMoreOpen() && isUnusual && !wouldHaveTimedOut
}

// doProbesPass reports whether the new side passed its last probe, and most of those before.
func (t trial) doProbesPass() bool {
	last := lately(t.Probes.New, 1)
	if last.Requests == 0 || t.Probes.Excused != nil {
		return false
	}
	return last.Failures == 0 && lately(t.Probes.New, manyRequests).Ratio() < FailingRatio
}

func (t trial) probeBasis() inventory.Basis {
	if t.HasChecks {
		return inventory.BasisChecks
	}
	return inventory.BasisProbes
}

func describeBeside(clients verdict.Counts) string {
	if clients.Requests == 0 {
		return ""
	}
	return fmt.Sprintf(", and %d of %d clients' requests failed", clients.Failures, clients.Requests)
}

func (t trial) describeClients(c comparison) string {
	return t.describe(c, t.Role != Instead) + t.describePaths()
}

func (t trial) describeProbes(c comparison) string {
	if total(t.Probes.Old).Requests == 0 || (t.HasChecks && !t.Probes.PassedBefore()) {
		return fmt.Sprintf("%s, in probes of %s", c.latest, t.Probes.Failure)
	}
	return fmt.Sprintf("%s, in probes of %s", t.describe(c, true), t.Probes.Failure)
}

func (t trial) describe(c comparison, hasOld bool) string {
	if !hasOld && c.old.Requests == 0 {
		return fmt.Sprintf("%s %s", c.latest, t.Names.New)
	}
	if !hasOld {
		return fmt.Sprintf("%s %s, and %d of %d before the change", c.latest, t.Names.New, c.old.Failures, c.old.Requests)
	}
	return fmt.Sprintf("%s %s, and %d of %d %s", c.latest, t.Names.New, c.old.Failures, c.old.Requests, t.Names.Old)
}

func (t trial) describePaths() string {
	if total(t.New.Clients).Failures == 0 {
		return ""
	}
	return verdict.DescribePaths(t.New.FailingPaths)
}
