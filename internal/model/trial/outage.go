package trial

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// An outage lasts from when the judge finds both sides failing until one of them succeeds again. The failures until then say nothing
// about the change, so the trial begins again. How long to wait for that is up to the state machine.

// Result returns the result under the trial's rules, and keeps track of its outages.
func (t *Trial) Result(now time.Time) judge.Result {
	result := t.Judge(t.Rules, now)
	if result.Verdict == judge.Outage {
		t.SetOutage(&result, now)
		return result
	}
	if t.outage == nil {
		return result
	}

	hadStarted := t.HasStarted()
	t.SetOutage(nil, now)
	if hadStarted {
		t.started = now
	}
	return t.Judge(t.Rules, now)
}

// SetOutage records an outage that is open, or with nil that none is.
func (t *Trial) SetOutage(outage *judge.Result, now time.Time) {
	if outage == nil && t.outage != nil {
		t.restart(now)
	}
	t.outage = outage
}

// holdOutage returns the judge's result, unless an outage is open. The result is Pending once that has ended.
func (t *Trial) holdOutage(result judge.Result, e judge.Evidence, now time.Time) judge.Result {
	switch {
	case t.outage == nil, result.Verdict == judge.Outage:
		return result
	case now.Sub(e.Began) < t.Rules.MinTime && t.outage.Basis != inventory.BasisHealthChecks: // a new leader has little evidence
		return *t.outage
	case hasRecovered(e, t.outage.Basis):
		return judge.Result{Verdict: judge.Pending}
	}
	return *t.outage
}

// hasRecovered reports whether a side has begun to succeed again in the kind of requests that showed an outage. That the judge no longer
// finds one is not enough, because probes become rare while it lasts. Health checks are no evidence of a trial, so it holds no such outage.
func hasRecovered(e judge.Evidence, outage inventory.Basis) bool {
	sides := []verdict.Window{e.Probes.New, e.Probes.Old}
	hasClients := len(e.New.Clients)+len(e.Old.Clients) > 0
	if outage == inventory.BasisClients && hasClients {
		sides = []verdict.Window{e.New.Clients, e.Old.Clients}
	}
	succeeds := func(w verdict.Window) bool { return len(w) > 0 && w[len(w)-1].Ratio() < verdict.Gross.Ratio }
	return outage == inventory.BasisHealthChecks || slices.ContainsFunc(sides, succeeds)
}

// While the new droplets are stopped, a trial has only one side. The nodes' reports then stand in for its evidence.

// IsOutageReported reports whether most of a pool's requests fail, also in the last seconds.
func IsOutageReported(report verdict.Report) bool {
	latest := verdict.Counts{Requests: report.LatestRequests, Failures: report.LatestFailures}
	return report.IsBad(verdict.Gross) && latest.Ratio() >= verdict.Gross.Ratio
}

// IsRecoveryReported is hasRecovered for a pool's report. A missing report does not end an outage that clients have shown.
func IsRecoveryReported(report verdict.Report, outage inventory.Basis) bool {
	if outage == inventory.BasisHealthChecks {
		return report.Latest() != verdict.Bad
	}
	return report.Latest() == verdict.Good
}
