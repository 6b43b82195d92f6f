package shift

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// outcome is what becomes of a step. It has passed unless it has a wait or a failure.
type outcome struct {
	wait    *inventory.Wait
	failure string
	// whyStay is why a failure is not rolled back, or "".
	whyStay string
}

// outcomeOf turns the judge's result into the outcome of a pool's current step.
func outcomeOf(t *trial.Trial, st *inventory.State, p *inventory.Pool, result judge.Result, now time.Time) outcome {
	s := p.Shift
	minEnd := t.Began(now).Add(time.Duration(s.Policy.Duration))
	switch {
	case result.Verdict == judge.Bad:
		return outcome{failure: describeFailure(st, p, result)}
	case result.Verdict == judge.Outage:
		return awaitRecovery(t, s, result, now)
	case now.Before(minEnd):
		what := fmt.Sprintf("pool %s to serve for %s (rollout.canary.duration)", s.Candidate, s.Policy.Duration)
		return waitFor(inventory.WaitCanary, what, minEnd)
	case !takesAll(s) && t.Clients().Judge(s.Policy, now).Verdict != inventory.VerdictPassed:
		return awaitAnalysis(t.Clients(), s, result, now)
	case result.Verdict == judge.Pending:
		return waitFor(inventory.WaitEvidence, result.Message, result.Until)
	case result.Failing == judge.Down && result.Basis != inventory.BasisProbes: // the judge has found the previous pools no better
		return failDown(s, result)
	}
	return outcome{}
}

// failDown ends a step that is down, although the judge could not blame its candidate. It is not rolled back to pools that were down too.
func failDown(s *inventory.Shift, result judge.Result) outcome {
	failed := outcome{failure: "pool " + s.Candidate + " is down: " + result.Message}
	if result.IsOldBroken || countsOf(s.Before).Ratio() >= verdict.Gross.Ratio {
		failed.whyStay = "the previous pools failed most of their requests too"
	}
	return failed
}

func waitFor(reason inventory.WaitReason, what string, until time.Time) outcome {
	return outcome{wait: &inventory.Wait{Reason: reason, Message: what, Until: until}}
}

// awaitRecovery holds a step while both sides fail. A rollback would help no client.
func awaitRecovery(t *trial.Trial, s *inventory.Shift, result judge.Result, now time.Time) outcome {
	deadline := t.Opened().Add(time.Duration(s.Policy.Deadline))
	if now.Before(deadline) {
		return waitFor(inventory.WaitOutage, "the end of an outage on both sides: "+result.Message, deadline)
	}
	return outcome{
		failure: fmt.Sprintf("pool %s still fails after %s: %s", s.Candidate, s.Policy.Deadline, result.Message),
		whyStay: "the previous pools fail too",
	}
}

// awaitAnalysis holds a step below 100% until canary analysis passes it.
func awaitAnalysis(clients verdict.Comparison, s *inventory.Shift, result judge.Result, now time.Time) outcome {
	if deadline := clients.Deadline(s.Policy); now.Before(deadline) {
		what := fmt.Sprintf("enough requests to compare pool %s, which has had %d", s.Candidate, clients.Canary.Requests)
		return waitFor(inventory.WaitCanary, what, deadline)
	}

	failed := outcome{failure: release.DescribeInconclusive(clients.History, s.Policy, now) + " (--force skips the analysis)"}
	others := verdict.Count(clients.Stable)
	areOthersWorse := others.Failures >= verdict.Gross.MinFailures && clients.IsStableWorse()
	if areOthersWorse || result.IsOldBroken {
		failed.whyStay = fmt.Sprintf("the previous pools fail more requests (%d of %d)", others.Failures, others.Requests)
	}
	return failed
}

func describeFailure(st *inventory.State, p *inventory.Pool, result judge.Result) string {
	if result.Basis == inventory.BasisClients && trial.AddsAccessRules(st, p) {
		return result.Message + "; failures include the requests that its backend.access denied"
	}
	return release.DescribeRejection(result)
}

// recordOf returns what is stored about a step that has passed. A guessed probe alone does not verify a shift.
func recordOf(result judge.Result) *inventory.GuardResult {
	isGuessed := result.Basis == inventory.BasisProbes || result.Basis == inventory.BasisClientErrors
	if result.Verdict == judge.Verified && isGuessed {
		result.Verdict = judge.Unverified
		result.Message = "it got too few requests, and only probes were judged: " + result.Message
	}
	return release.RecordOf(result)
}
