package trial

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Interval is how often a trial has new evidence. It matches the nodes' sampling interval.
const Interval = 2 * time.Second

// Kind is what a trial tests.
type Kind int

// The kinds.
const (
	Checks       Kind = iota // declared checks, on droplets that already serve
	FirstRelease             // droplets that have no earlier release
	Backend                  // the same droplets, with other options or after maintenance
	RouteMove                // another pool, which has none of these clients yet
	Shift                    // another pool, with a share of the clients
	Rollout                  // new droplets beside old ones
)

// Trial compares the two sides of one change. Its state machine sets the exported fields.
type Trial struct {
	Rules  judge.Rules
	Before Baseline
	// New and Old are the droplets that may be probed, with and without the change.
	New, Old probing.Target
	// AcceptsClientErrors means that a 4xx response may be the new side's usual one, because it has served before or is another application.
	AcceptsClientErrors bool

	// Required has the paths of the declared checks that are judged. Nil means all.
	Required []string
	// Enforces reports whether the check of a path counts although the old side failed it before. Nil means that all do.
	Enforces func(path string) bool

	// ReadyBy is until when the new side may become ready. See readiness.go.
	ReadyBy time.Time
	// Withheld has the new droplets that get no clients until each has passed a probe.
	Withheld probing.Target
	// WasStarting reports whether a droplet that is or was withheld has become ready, or still may. It may be nil.
	WasStarting func(droplet string) bool

	// AnalysisFailure is why canary analysis has failed the new side, or "".
	AnalysisFailure string
	// Rollback is what the clients of both releases last got. It is nil unless the change is a rollback.
	Rollback *inventory.RolloutErrors

	kind    Kind
	subject string
	opened  time.Time
	started time.Time // when the new side began to get clients, or zero

	clients    verdict.Comparison
	latest     Samples
	openBefore int64 // the most requests that awaited a response before the start
	probes     probing.Series
	outage     *judge.Result // the last result that found both sides failing, until one recovers
}

// Baseline is what clients got before a change.
type Baseline struct {
	judge.Before

	// HasWaits means that it has counted the requests that were open or abandoned.
	HasWaits bool
}

// Open returns known, which may be nil, if that has the same subject. Otherwise it returns a trial without evidence.
func Open(known *Trial, kind Kind, subject string, now time.Time) *Trial {
	if known != nil && known.subject == subject {
		return known
	}
	return &Trial{kind: kind, subject: subject, opened: now, clients: verdict.Begin(now, newKey)}
}

// Subject returns what identifies the change.
func (t *Trial) Subject() string { return t.subject }

// Follow makes the trial that of another subject with the same old side, whose baseline it keeps.
func (t *Trial) Follow(subject string, now time.Time) {
	t.subject = subject
	t.restart(now)
	t.probes.RenewBudget()
}

// restart forgets the clients and probes so far, except for the baseline.
func (t *Trial) restart(now time.Time) {
	slowStart := t.clients.SlowStart
	t.clients = verdict.Begin(now, newKey)
	t.clients.SlowStart = slowStart
	t.probes.ClearResults()
	t.started = time.Time{}
	t.outage = nil
	t.AnalysisFailure = ""
}

// Start records that the new side gets clients, unless it already does. Canary analysis gives it slowStart to warm up.
func (t *Trial) Start(now time.Time, slowStart inventory.Duration) {
	if t.HasStarted() {
		return
	}
	if t.Rules.Role == judge.Ahead { // the probes that have admitted it have had their result
		t.restart(now)
		t.probes.RenewBudget()
		t.ReadyBy = time.Time{}
	}
	t.started = now
	t.clients.SlowStart = slowStart
}

// HasStarted reports whether the new side gets clients.
func (t *Trial) HasStarted() bool { return !t.started.IsZero() }

// Opened returns when the trial was opened. An outage does not change that.
func (t *Trial) Opened() time.Time { return t.opened }

// Began returns the time from which the rules count: that of the start, or else of the new side's first probe, or else now.
func (t *Trial) Began(now time.Time) time.Time {
	if t.HasStarted() {
		return t.started
	}
	for _, r := range t.probes.Results() {
		if r.Side == probing.New {
			return r.Sent
		}
	}
	return now
}

// Clients returns what the clients of both sides have got.
func (t *Trial) Clients() verdict.Comparison { return t.clients }

// Judge returns the result under some rules, and changes nothing. It is for a state machine that stores its outages: see SetOutage.
func (t *Trial) Judge(rules judge.Rules, now time.Time) judge.Result {
	return t.JudgeSince(t.Began(now), rules, now)
}

// JudgeSince is Judge for rules that count from another time.
func (t *Trial) JudgeSince(began time.Time, rules judge.Rules, now time.Time) judge.Result {
	e := t.evidence(rules.Role, now)
	e.Began = began
	rules.MinTime = t.minTime(e, rules)
	return t.holdOutage(judge.Change(e, rules, now), e, now)
}

// JudgeAgainstBefore compares the new side's clients with those that the old side had until it left. Probes would have no other side.
func (t *Trial) JudgeAgainstBefore(now time.Time) judge.Result {
	e := t.evidence(judge.Beside, now)
	e.Old = judge.Side{}
	e.Probes = probing.Evidence{}
	e.New.Abandoned = 0 // they would add up on any site with long polls; the judge compares their share instead
	e.Before.Abandoned = t.clients.Stable.Abandoned
	e.Before.Clients = e.Before.Clients.Add(verdict.Count(t.clients.Stable))
	e.Before.Clients.Requests += e.Before.Abandoned
	rules := t.Rules
	rules.Role = judge.Instead
	return judge.Change(e, rules, now)
}

// Evidence returns a copy of what the judge gets to know.
func (t *Trial) Evidence(now time.Time) judge.Evidence { return t.evidence(t.Rules.Role, now) }

func (t *Trial) evidence(role judge.Role, now time.Time) judge.Evidence {
	counted := t.countedProbes(role)
	e := judge.Evidence{
		Began: t.Began(now), Before: t.Before.Before, Probes: t.summarize(counted), IsProbing: t.isProbing(counted, now),
		AnalysisFailure: t.AnalysisFailure, Rollback: t.Rollback,
	}
	e.Before.Open = max(e.Before.Open, t.openBefore)
	e.New = judge.Side{
		Clients: t.countedClients(role), Neutral: t.clients.Canary.Neutral, Stale: t.clients.Canary.Stale, FailingPaths: t.latest.failingPaths,
	}
	if role != judge.Instead {
		e.Old = judge.Side{Clients: t.clients.Baseline, Neutral: t.clients.Stable.Neutral}
	}
	t.addWaits(&e, role)
	return e
}

// addWaits adds the requests without a response. A hang looks like a long poll, so they count only if they can be compared.
func (t *Trial) addWaits(e *judge.Evidence, role judge.Role) {
	if role == judge.Instead && !t.Before.HasWaits {
		return
	}

	e.New.Open = t.latest.open
	e.New.Departures = t.clients.SubjectDepartures
	e.New.AbandonedPaths = t.latest.abandonedPaths
	if t.Before.Abandoned == 0 { // otherwise they are usual, and only their share says anything
		e.New.Abandoned = t.countAbandoned(t.clients.Canary, t.latest.open)
	}
	if role != judge.Instead {
		e.Old.Open = t.latest.oldOpen
		e.Old.Departures = t.clients.BaselineDepartures
		e.Old.Abandoned = t.countAbandoned(t.clients.Stable, t.latest.oldOpen)
	}
}

// countAbandoned counts as the baseline has, which knows only of clients that left after a wait.
func (t *Trial) countAbandoned(side inventory.GenerationSample, open int64) int64 {
	if t.Before.HasWaits {
		return side.Abandoned
	}
	return max(0, side.Unfinished-open)
}
