package release

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// Verdict is what the evidence says about new droplets, compared with the old ones over the same period.
type Verdict int

// The verdicts.
const (
	Unknown Verdict = iota // waiting would not tell more, so the replacement proceeds as unverified
	Pending                // it is unknown so far, and evidence that may decide is on its way
	Proven                 // their requests succeed
	Bad                    // they fail, and the old droplets do not
	Outage                 // they fail, and the old droplets do too
)

// Reason is the kind of evidence behind Bad or Outage. Its values are stored.
type Reason string

// The reasons.
const (
	CommandFailed    Reason = "release-command"   // the release command failed, or its outcome is unknown
	TemplateRejected Reason = "template-rejected" // DigitalOcean does not create the canary
	BootFailed       Reason = "boot"              // they never passed their health check
	Crashed          Reason = "crashes"           // they served, and then exited or failed their health check
	Unhealthy        Reason = "health-checks"     // they exit or fail their health check now
	RequestsFail     Reason = "requests"          // most requests of clients fail
	ProbesFail       Reason = "probes"            // most probes fail
	CanaryIsWorse    Reason = "canary"            // canary analysis found more errors or slower responses
	OutageLasted     Reason = "outage"            // an outage has outlasted healthy_deadline
	SourceReverted   Reason = "source"            // the pool's source was rolled back
)

// IsOfGuard reports whether the evidence comes from the rollout guard, which an operator can turn off.
func (r Reason) IsOfGuard() bool { return r == RequestsFail || r == ProbesFail }

// Decision is the judge's result. Programs decide by its other members, never by Message.
type Decision struct {
	Verdict Verdict
	Reason  Reason
	// Message has the evidence for people, and Log the application's last lines if they are known.
	Message string
	Log     []string

	// Until is when a Pending verdict ends at the latest, or zero. Message then says what it waits for, and continues "waiting for ...".
	Until time.Time

	// IsPrior means that an Outage began before the rollout.
	IsPrior bool
	// AreOldBroken means that the old droplets fail nearly every request.
	AreOldBroken bool
	// AreNewWorse means that the new droplets fail too many requests to be proven and too few to be bad, and the old ones work.
	AreNewWorse bool
	// NeedsKept means that a Pending verdict takes a comparison with the kept droplets, which must restart for it.
	NeedsKept bool
	// Guard is what a rollout that completes now records about its requests. It is nil if none were watched.
	Guard *inventory.GuardResult
	// Analysis is the comparison of a canary, if one serves.
	Analysis *inventory.Analysis
}

func (d Decision) isFailing() bool { return d.Verdict == Bad || d.Verdict == Outage }

// isRepair reports whether the new droplets work and the old ones do not, so that any further wait costs requests.
func (d Decision) isRepair() bool { return d.Verdict == Proven && d.AreOldBroken }

// decide collects the evidence about the new droplets, and judges it.
func (m *machine) decide() Decision {
	if !m.IsFrozen {
		m.recordHealth()
	}
	m.step.Decision = m.judge()
	if m.step.Decision.Verdict == Outage && m.Pool.Desired == 0 { // no droplet is left that could end it
		m.step.Decision = Decision{}
	}
	return m.step.Decision
}

// judge is the one decision about new droplets. The first kind of evidence that finds them failing decides, in the order in which a
// release gets to show it.
func (m *machine) judge() Decision {
	if run := m.Pool.CurrentRelease(); run.State.NeedsOperator() {
		return Decision{Verdict: Bad, Reason: CommandFailed, Message: run.Message, Log: run.Log}
	}
	if health := m.judgeHealth(); health.Verdict != Unknown {
		return health
	}
	return m.judgeTraffic()
}

// judgeTraffic decides by what clients get. Canary analysis finds smaller differences than the guard does, and also runs without it.
func (m *machine) judgeTraffic() Decision {
	decision := m.leaveChecksToFirstRelease(m.judgeRequests())
	if decision.Verdict == Bad && decision.Reason == ProbesFail && m.hasCanary() { // no analysis is stored that would name the canary
		decision.Message = "the canary failed: " + decision.Message
	}
	if decision.Verdict == Outage || !m.hasAnalysis() {
		return decision
	}

	analysis := m.analyzeCanary()
	decision.Analysis = &analysis
	if decision.Verdict == Bad {
		analysis.Verdict = inventory.VerdictFailed
		return decision
	}
	if analysis.Verdict != inventory.VerdictFailed {
		return decision
	}

	if result := m.judgeFailedAnalysis(analysis); result.Verdict == judge.Bad {
		return Decision{Verdict: Bad, Reason: CanaryIsWorse, Message: result.Message, Analysis: &analysis}
	}
	analysis.Verdict = m.undecidedVerdict()
	return decision
}

// judgeFailedAnalysis asks the judge whether a canary that has failed its analysis is bad, which it is not if the old droplets do worse.
func (m *machine) judgeFailedAnalysis(analysis inventory.Analysis) judge.Result {
	rules := guardRules(m.Pool)
	if m.areMostOldDown() || m.Canary.IsStableWorse() { // they are no way back
		rules.Role = judge.Reported
	}
	t := trial.Open(nil, trial.Rollout, "", m.Now) // analysis also runs without the guard
	if m.Watch.hasBegun() {
		t = new(*m.Watch.Trial)
	}
	t.AnalysisFailure = "the canary is worse: " + DescribeAnalysis(analysis)
	return t.Judge(rules, m.Now)
}
