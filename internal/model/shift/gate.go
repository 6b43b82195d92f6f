package shift

import (
	"fmt"
	"maps"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// A candidate without clients gets its first ones only after it has passed its check, as a new droplet does in a rollout.

// awaitsCheck reports whether the first step of an active shift is not in effect yet.
func awaitsCheck(s *inventory.Shift) bool { return !maps.Equal(s.Weights, s.Steps[0]) }

// advanceCheck begins the first step once the candidate has passed, or ends the shift.
func advanceCheck(t *trial.Trial, st *inventory.State, p *inventory.Pool, now time.Time) release.TrialStep {
	switch result := judgeCheck(t, st, p.Shift, now); result.Verdict {
	case judge.Pending:
		return wait(t, st, p, inventory.Wait{Reason: inventory.WaitEvidence, Message: result.Message, Until: result.Until}, now)
	case judge.Bad:
		return fail(st, p, outcome{failure: release.DescribeRejection(result)})
	default:
		next := *p.Shift
		next.Weights = next.Steps[0]
		step := write(p, &next, condition.TrafficShifted, fmt.Sprintf("traffic goes to %s, by request", next.Weights))
		step.Trial = t // the step keeps its baseline
		step.WakeAt = now.Add(trial.Interval)
		return step
	}
}

// judgeCheck judges a candidate that has had only probes. One pass admits it, and its first step judges any further failures.
func judgeCheck(t *trial.Trial, st *inventory.State, s *inventory.Shift, now time.Time) judge.Result {
	target := st.Pools.Get(s.Candidate)
	t.ReadyBy = now
	t.Rules = judge.Rules{
		Role:         judge.Ahead,
		MaxErrorRate: target.MaxErrorRate(),
		HasChecks:    len(target.RolloutChecks()) > 0,
		Names:        namesOf(s),
		Patience:     release.ProbePatience,
	}
	return t.Result(now)
}
