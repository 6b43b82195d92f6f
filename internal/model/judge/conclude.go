package judge

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// conclude has the last three rules, for a change that is neither rejected nor held.
func (t trial) conclude() Result {
	result := t.weighProbes(t.weighFailures())
	if result.Failing == NotFailing {
		result = t.weighSuccesses()
	}
	if t.Probes.Excused != nil {
		result.Message += fmt.Sprintf("; a check that already failed before the change still does (%s)", t.Probes.Excused)
	}
	return result
}

// weighFailures returns how the new side fails its clients.
func (t trial) weighFailures() Result {
	recent := t.recentClients()
	result := Result{Basis: inventory.BasisClients, Message: recent.String() + t.describePaths()}
	if t.areClientsDown() {
		result.Failing = StillDown
		if t.IsRepair || t.failsMoreThanBefore() {
			result.Failing = Down
		}
		return result
	}

	if regressed, isWorse := t.findWorseRollback(); isWorse {
		return regressed
	}
	if c, wouldPage := t.findPage(); wouldPage {
		result.Failing = Worse
		result.Message = t.describeClients(c)
	}
	return result
}

// findPage returns all requests, and whether the new side keeps failing enough of them to page, and more than would fail without it.
func (t trial) findPage() (comparison, bool) {
	clients := t.clients()
	c := clients.since(time.Time{}, verdict.Health.Ratio)
	hasLasted := c.isRepeated() && c.lasted >= minFailureTime/2
	isFirst := t.Role == Instead && c.old.Requests == 0
	isWorse := c.latest.Ratio() >= c.old.Ratio()+verdict.Health.Ratio && (isFirst || clients.blames(c))
	return c, hasLasted && isWorse
}

// weighProbes adds the probes to the result about clients, if those fail. Without a check, they count only if no client was served.
func (t trial) weighProbes(ofClients Result) Result {
	probes, haveFailed := t.findFailedProbes()
	isOnlyEvidence := t.New.served()+t.Old.served() == 0
	if !haveFailed || (!t.hasCheck() && !isOnlyEvidence) {
		return ofClients
	}

	result := Result{Basis: t.probeBasis(), Failing: StillDown, Message: DescribeProbes(probes, t.Probes.Failure)}
	wasToEndOutage := t.IsRepair && t.Before.Clients.Ratio() >= downRatio
	switch {
	case ofClients.Failing != NotFailing && !t.HasChecks:
		return ofClients
	case ofClients.Failing != NotFailing:
		result.Failing = ofClients.Failing
		result.Message += "; for clients, " + ofClients.Message
	case t.areClientsServed():
	case t.Probes.PassedBefore(), wasToEndOutage, t.doesOnlyOldPass() && !t.wasDown():
		result.Failing = Down
	}
	return result
}

// failsMoreThanBefore reports whether the recent failures of both sides together exceed those from before the change by more than chance.
func (t trial) failsMoreThanBefore() bool {
	before := t.Before.Clients
	recent := t.recentClients().Add(t.Old.Clients.Since(t.now.Add(-RecentSpan)))
	isClear := before.Failures == 0 || above(recent, before) >= clearOfOld
	return isClear && !isSimilar(before.Ratio(), recent.Ratio())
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

// weighSuccesses returns the result for a new side that is not known to fail.
func (t trial) weighSuccesses() Result {
	clients := total(t.New.Clients)
	recent := t.recentClients()
	probes := total(t.Probes.New)
	doProbesPass := t.doProbesPass()

	switch {
	case recent.Failures > 1 && recent.Ratio() >= min(FailingRatio, t.burstLimit()):
		return Result{Basis: inventory.BasisClients, Message: t.describeRecent()}
	case t.hasCheck() && t.Probes.Failure != nil && !doProbesPass:
		return Result{Basis: t.probeBasis(), Message: fmt.Sprintf("probes failed (%s)", t.Probes.Failure)}
	case t.mayStillHang():
		return Result{Basis: inventory.BasisClients, Message: "many of its requests have had no response yet"}
	case t.HasChecks && doProbesPass:
		message := fmt.Sprintf("the declared checks passed in %d of %d probes", probes.Requests-probes.Failures, probes.Requests)
		return Result{Verdict: Verified, Basis: inventory.BasisChecks, Message: message + describeBeside(clients)}
	case t.areClientsServed():
		return Result{Verdict: Verified, Basis: inventory.BasisClients, Message: t.describeRecent()}
	case t.Probes.ClientError != nil && t.isOnlyOldServing():
		message := fmt.Sprintf("none of %d requests got a response below 400, although %d did %s, and probes get only "+
			"a client error (%s): set rollout.checks to a path that must work", clients.Requests, t.Old.served(), t.Names.Old, t.Probes.ClientError)
		return Result{Basis: inventory.BasisClients, Message: message}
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

// isOnlyOldServing reports whether both sides have had clients, and only those of the old side were served.
func (t trial) isOnlyOldServing() bool {
	return t.New.Neutral >= minRequests && t.New.served() == 0 && t.Old.served() >= minRequests
}

// describeRecent returns the counts that decide a conclusion. If no request has failed at all, it returns the whole count.
func (t trial) describeRecent() string {
	all := total(t.New.Clients)
	recent := t.recentClients()
	if all.Failures == 0 || all == recent {
		return all.String() + t.describePaths()
	}

	message := fmt.Sprintf("%d of the last %d requests failed", recent.Failures, recent.Requests)
	if recent.Failures == 0 {
		return message
	}
	return message + t.describePaths()
}

// mayStillHang reports whether the new side has far more unanswered requests than is usual, which time has not shown to be harmless.
func (t trial) mayStillHang() bool {
	isUnusual := t.New.Open+t.New.Abandoned > max(1, 2*t.Before.Open)
	wouldHaveTimedOut := t.hasPassed(t.HangTime) && t.worstCase().Ratio() < grossRatio
	return t.hasMoreOpen() && isUnusual && !wouldHaveTimedOut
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

// DescribeProbes returns a clause such as "9 of 10 probes failed (GET /: status 500)".
func DescribeProbes(c verdict.Counts, failure error) string {
	return fmt.Sprintf("%d of %d probes failed (%s)", c.Failures, c.Requests, failure)
}

func (t trial) describeProbes(c comparison) string {
	if total(t.Probes.Old).Requests == 0 || (t.HasChecks && !t.Probes.PassedBefore()) {
		return DescribeProbes(c.latest, t.Probes.Failure)
	}
	return fmt.Sprintf("%d of %d probes failed %s, and %d of %d %s (%s)",
		c.latest.Failures, c.latest.Requests, t.Names.New, c.old.Failures, c.old.Requests, t.Names.Old, t.Probes.Failure)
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
