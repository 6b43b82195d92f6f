package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// The rollout guard translates the result of a Watch for the state machine.

const (
	// firstEvidence is how long the nodes take to report the first requests.
	firstEvidence = 5 * time.Second
	// minHangTime is how long open requests may postpone a verdict at least.
	minHangTime = 90 * time.Second
	// timeToCountTimeouts is how long a quiet site gets after its first timeout to have enough of them for a verdict.
	timeToCountTimeouts = time.Minute
)

// DeclareCheck is the fix for a good change that fails the default check.
const DeclareCheck = "if clients do not need that page, name one that must work: `rollout: {checks: [{path: /PATH}]}`"

// DescribeRejection returns the message of a bad result, with DeclareCheck if the default check has decided it.
func DescribeRejection(r judge.Result) string {
	if r.Basis == inventory.BasisProbes {
		return r.Message + "; " + DeclareCheck
	}
	return r.Message
}

// TimeToFindHangs returns how long a pool's hanging requests can take to become enough failures for a verdict.
func TimeToFindHangs(p *inventory.Pool) time.Duration {
	return max(minHangTime, time.Duration(p.Backend.Timeout)+timeToCountTimeouts)
}

// maxPatience returns how long a sample that is too small may postpone a verdict. That ends before the rollout stalls.
func maxPatience(p *inventory.Pool) time.Duration {
	return time.Duration(p.RolloutWithDefaults().HealthyDeadline) / 2
}

// guardRules returns the limits for the new droplets of a pool that serve beside its old ones.
func guardRules(p *inventory.Pool) judge.Rules {
	policy := p.RolloutWithDefaults()
	return judge.Rules{
		MaxErrorRate:    p.MaxErrorRate(),
		HasChecks:       len(p.RolloutChecks()) > 0,
		Names:           judge.Names{New: "on the new droplets", Old: "on the old ones"},
		MinTime:         min(firstEvidence, time.Duration(policy.MinHealthyTime)),
		FirstClientTime: min(time.Duration(policy.WeightRamp+2*policy.MinHealthyTime), maxPatience(p)),
		HangTime:        TimeToFindHangs(p),
		Patience:        maxPatience(p),
	}
}

// judgeRequests compares the requests and probes of the new droplets with those of the old ones.
func (m *machine) judgeRequests() Decision {
	w := m.Watch
	if w.hasStartup(neverReady) && !m.IsFrozen {
		return w.decisionOf(w.rejection)
	}
	if !w.hasBegun() {
		return Decision{}
	}

	decision := m.judgeServing()
	outage := m.Rollout.Outage
	mayBlame := !m.IsFrozen && m.isAnyNewUp() // judgeHealth decides about droplets that are down
	switch {
	case decision.Verdict == Outage && outage != nil && Reason(outage.Reason).IsOfGuard():
		return Decision{Verdict: Outage, Reason: Reason(outage.Reason), Message: outage.Message, Log: decision.Log}
	case decision.isFailing() && !mayBlame:
		return Decision{Verdict: Pending}
	}
	return decision
}

// judgeServing asks the judge about new droplets that serve. Without an old droplet beside them, only kept ones are a way back.
func (m *machine) judgeServing() Decision {
	rules := m.Watch.Rules
	rules.IsRepair = m.isRollingBack() || m.redeploysStable()
	if rules.IsRepair {
		rules.FirstClientTime = 0
	}
	if m.isRollingBack() || !m.isAnyOldUp() {
		rules.Role = judge.Reported
	}
	result := m.Watch.Judge(rules, m.Now)

	if m.Rollout.Outage == nil && rules.Role == judge.Reported && !rules.IsRepair && !m.IsFrozen {
		if withKept, doesDiffer := m.judgeWayBack(result); doesDiffer {
			return withKept
		}
	}
	return m.Watch.decisionOf(result)
}

// decisionOf translates a result of the judge.
func (w *Watch) decisionOf(r judge.Result) Decision {
	reason := ProbesFail
	if r.Basis == inventory.BasisClients {
		reason = RequestsFail
	}

	d := Decision{Message: r.Message, AreOldBroken: r.IsOldBroken, AreNewWorse: r.Failing == judge.Worse || r.Failing == judge.Down}
	switch r.Verdict {
	case judge.Bad:
		r.Message += w.hint(r.Basis)
		return Decision{Verdict: Bad, Reason: reason, Message: DescribeRejection(r), Log: w.log}
	case judge.Outage:
		return Decision{Verdict: Outage, Reason: reason, Message: "the old droplets fail too: " + r.Message, Log: w.log}
	case judge.Pending:
		d.Verdict = Pending
		d.Until = r.Until
		return d
	case judge.Verified:
		d.Verdict = Proven
	case judge.Unverified:
	}
	d.Guard = RecordOf(r)
	return d
}

// hint returns what to add to a rejection, or "".
func (w *Watch) hint(basis inventory.Basis) string {
	if basis == inventory.BasisChecks && w.Probes().Before.Failures > 0 && !w.Probes().PassedBefore() {
		return "; the old droplets fail a check too, so correct rollout.checks if it is wrong"
	}
	return w.startupHint()
}

// isAnyNewUp reports whether one of the new droplets is in service and passes its health check.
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

// SuspectRequests returns how many of the requests in flight in a node's sample may hang in a release that is not proven yet.
func SuspectRequests(st *inventory.State, r *inventory.Rollout, sample inventory.PoolSample) int {
	if !IsInProgress(r) || !r.Proven.IsZero() || IsRollback(st, r) {
		return 0
	}
	totals, _ := trial.SplitGenerations(sample, isNewSample(st, r))
	servesOld := slices.ContainsFunc(st.PoolDroplets(r.Pool), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && !IsNew(st, r, d)
	})
	unanswered := max(0, totals.Unfinished)
	worstCase := verdict.Count(totals).Add(verdict.Counts{Requests: unanswered, Failures: unanswered})
	if !servesOld || worstCase.Ratio() < judge.FailingRatio {
		return 0
	}
	return int(verdict.Waiting(totals, sample))
}
