package shift

import (
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// maxErrorRate is the share of requests that a step at 100% may fail.
const maxErrorRate = 0.05

// openTrial returns the trial of a shift's current step. The previous pools get the probes of the candidate, so that the results can be
// compared. The candidate must exist.
func openTrial(known *trial.Trial, st *inventory.State, s *inventory.Shift, now time.Time) *trial.Trial {
	t := trial.Open(known, trial.Shift, fmt.Sprint(s.Started.UnixNano(), len(s.Steps)), now)
	previous := othersIn(s.Previous, s)
	t.New = healthyServers(st, s.Candidate)
	t.Old = healthyServers(withChecksOf(st, s.Candidate, previous), previous...)
	before := judge.Before{Clients: countsOf(s.Before), Open: s.Before.Open, Abandoned: s.Before.Abandoned}
	t.Before = trial.Baseline{Before: before, HasWaits: true}
	t.Enforces = func(path string) bool { return isEnforced(st, s, path) }
	return t
}

// judgeStep returns the result of a step that is in effect.
func judgeStep(t *trial.Trial, st *inventory.State, p *inventory.Pool, now time.Time) judge.Result {
	s := p.Shift
	target := st.Pools.Get(s.Candidate)
	t.Start(now, target.Backend.SlowStart)
	t.Observe(trial.ByPool(st, p), now)
	t.Rules = stepRules(t.Clients(), target, s)

	t.AnalysisFailure = ""
	if analysis := t.Clients().Judge(s.Policy, now); analysis.Verdict == inventory.VerdictFailed && !takesAll(s) {
		t.AnalysisFailure = "pool " + s.Candidate + " is worse: " + release.DescribeAnalysis(analysis)
	}
	return t.Result(now)
}

// takesAll reports whether the current step gives the candidate all clients, so that no other pool can be compared with it.
func takesAll(s *inventory.Shift) bool { return s.Weights[s.Candidate] == 100 }

func countsOf(b inventory.ShiftBaseline) verdict.Counts {
	return verdict.Counts{Requests: b.Requests, Failures: b.Failures}
}

func namesOf(s *inventory.Shift) judge.Names {
	return judge.Names{New: "in pool " + s.Candidate, Old: "in " + strings.Join(othersIn(s.Previous, s), " and ")}
}

// stepRules returns the limits of a step. They have no minimum time, because the step itself lasts for canary.duration.
func stepRules(clients verdict.Comparison, target *inventory.Pool, s *inventory.Shift) judge.Rules {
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
		tolerated := analysis.ErrorBound(verdict.Count(clients.Stable).Ratio())
		rules.MaxErrorRate = min(max(tolerated, maxErrorRate), verdict.Gross.Ratio)
	}

	// On a quiet site, the requests that confirm or refute some failures may take until the deadline.
	rules.Patience = max(time.Duration(s.Policy.Duration), rules.HangTime)
	latest := verdict.Count(clients.Canary)
	areMostAbandoned := clients.Canary.Abandoned > latest.Requests
	isInDoubt := latest.Ratio() >= rules.MaxErrorRate || areMostAbandoned
	if latest.Requests < int64(s.Policy.MinRequests) && isInDoubt {
		rules.Patience = max(rules.Patience, time.Duration(s.Policy.Deadline))
	}
	return rules
}

// nextBaseline returns what the next step is compared with. The other pools' clients in this step are more recent than those before
// the shift.
func nextBaseline(t *trial.Trial, s *inventory.Shift) inventory.ShiftBaseline {
	baseline := s.Before
	if others := verdict.Count(t.Clients().Stable); others.Requests > 0 {
		baseline.Abandoned = t.Clients().Stable.Abandoned
		baseline.Requests = others.Requests + baseline.Abandoned
		baseline.Failures = others.Failures
	}
	return baseline
}
