package shift

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// maxErrorRate is the share of requests that a step at 100% may fail.
const maxErrorRate = 0.05

// history is what has been observed of one step.
type history struct {
	// began is when this leader first saw the step. clients begin again after an outage.
	began   time.Time
	clients verdict.Comparison
	probes  probing.Series
	// outage is the last result that found both sides failing, until one of them recovers. Otherwise it is nil.
	outage *judge.Result
}

// restart forgets the clients and probes so far, except for the baseline.
func (h *history) restart(target *inventory.Pool, now time.Time) {
	h.clients = verdict.Begin(now, candidate)
	h.clients.SlowStart = target.Backend.SlowStart
	h.probes.ClearResults()
	h.probes.RenewBudget()
	h.outage = nil
}

// hasRecovered reports whether a side has begun to succeed again in the kind of requests that showed an outage. That the judge no longer
// finds one is not enough, because probes become rare while it lasts.
func hasRecovered(e judge.Evidence, outage inventory.Basis) bool {
	sides := []verdict.Window{e.Probes.New, e.Probes.Old}
	if outage == inventory.BasisClients {
		sides = []verdict.Window{e.New.Clients, e.Old.Clients}
	}
	return slices.ContainsFunc(sides, func(w verdict.Window) bool { return len(w) > 0 && w[len(w)-1].Ratio() < verdict.Gross.Ratio })
}

// takesAll reports whether the current step gives the candidate all clients, so that no other pool can be compared with it.
func takesAll(s *inventory.Shift) bool { return s.Weights[s.Candidate] == 100 }

// evidence returns what the judge gets to know about a step. The candidate must exist.
func (h *history) evidence(st *inventory.State, p *inventory.Pool, now time.Time) judge.Evidence {
	s := p.Shift
	results := h.probes.Results()
	e := judge.Evidence{
		Began:     h.clients.Since,
		New:       judge.Side{Clients: h.clients.Subject, Open: openRequests(st, s.Candidate), FailingPaths: failingPaths(st, p)},
		Before:    judge.Before{Clients: countsOf(s.Before), Open: s.Before.Open, Abandoned: s.Before.Abandoned},
		Probes:    h.probes.Evidence(results, func(path string) bool { return isEnforced(st, s, path) }),
		IsProbing: len(results) == 0 && len(healthyServers(st, s.Candidate).Droplets) > 0,
	}
	e.New.Neutral = h.clients.Canary.Neutral
	e.New.Departures = h.clients.SubjectDepartures
	e.New.AbandonedPaths = verdict.AbandonmentOf(st, s.Candidate).Paths
	if s.Before.Abandoned == 0 { // the step then waits until it has enough of them for a comparison
		e.New.Abandoned = h.clients.Canary.Abandoned
	}
	if takesAll(s) {
		return e
	}

	e.Old = judge.Side{Clients: h.clients.Baseline, Open: openRequests(st, othersIn(s.Weights, s)...)}
	e.Old.Neutral = h.clients.Stable.Neutral
	e.Old.Departures = h.clients.BaselineDepartures
	e.Old.Abandoned = h.clients.Stable.Abandoned
	if result := h.clients.Judge(s.Policy, now); result.Verdict == inventory.VerdictFailed {
		e.AnalysisFailure = "pool " + s.Candidate + " is worse: " + release.DescribeAnalysis(result)
	}
	return e
}

func countsOf(b inventory.ShiftBaseline) verdict.Counts {
	return verdict.Counts{Requests: b.Requests, Failures: b.Failures}
}

func namesOf(s *inventory.Shift) judge.Names {
	return judge.Names{New: "in pool " + s.Candidate, Old: "in " + strings.Join(othersIn(s.Previous, s), " and ")}
}

// rules returns the limits of a step. They have no minimum time, because the step itself lasts for canary.duration.
func (h *history) rules(target *inventory.Pool, s *inventory.Shift) judge.Rules {
	rules := judge.Rules{
		Role:           judge.Instead,
		MaxErrorRate:   maxErrorRate,
		IsLimitBinding: true,
		HasChecks:      len(target.RolloutChecks()) > 0,
		Names:          namesOf(s),
		HangTime:       release.TimeToFindHangs(target),
	}
	if !takesAll(s) {
		rules.Role = judge.Beside
		tolerated := analysis.ErrorBound(verdict.Count(h.clients.Stable).Ratio())
		rules.MaxErrorRate = min(max(tolerated, maxErrorRate), verdict.Gross.Ratio)
	}

	// On a quiet site, the requests that confirm or refute some failures may take until the deadline.
	rules.Patience = max(time.Duration(s.Policy.Duration), rules.HangTime)
	clients := verdict.Count(h.clients.Canary)
	areMostAbandoned := h.clients.Canary.Abandoned > clients.Requests
	isInDoubt := clients.Ratio() >= rules.MaxErrorRate || areMostAbandoned
	if clients.Requests < int64(s.Policy.MinRequests) && isInDoubt {
		rules.Patience = max(rules.Patience, time.Duration(s.Policy.Deadline))
	}
	return rules
}

// before returns what the next step is compared with. The other pools' clients in this step are more recent than those before the shift.
func (h *history) before(s *inventory.Shift) inventory.ShiftBaseline {
	baseline := s.Before
	if others := verdict.Count(h.clients.Stable); others.Requests > 0 {
		baseline.Abandoned = h.clients.Stable.Abandoned
		baseline.Requests = others.Requests + baseline.Abandoned
		baseline.Failures = others.Failures
	}
	return baseline
}
