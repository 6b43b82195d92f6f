package shift

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// A candidate without clients gets its first ones only after it has passed its check, as a new droplet does in a rollout.

// awaitsCheck reports whether the first step of an active shift is not in effect yet.
func awaitsCheck(s *inventory.Shift) bool { return !maps.Equal(s.Weights, s.Steps[0]) }

// planCheck adds the candidate's probes to a plan, or the write that begins the first step or ends the shift.
func (c *controller) planCheck(plan *control.Plan, v control.View, p *inventory.Pool, h *history) {
	switch result := h.judgeCheck(v.State, p.Shift, v.Now); result.Verdict {
	case judge.Pending:
		c.scheduler.Plan(plan, h.probeNeed(v.State, p.Shift, true), c.probe, v.Now)
		wait := inventory.Wait{Reason: inventory.WaitEvidence, Message: result.Message, Until: result.Until}
		plan.Report.Waits = append(plan.Report.Waits, reportedWait(v, p, wait))
	case judge.Bad:
		plan.Groups = append(plan.Groups, c.fail(v.State, p, outcome{failure: release.DescribeRejection(result)}))
	default:
		next := *p.Shift
		next.Weights = next.Steps[0]
		message := fmt.Sprintf("traffic goes to %s, by request", next.Weights)
		plan.Groups = append(plan.Groups, c.write(p, &next, inventory.Event{Type: condition.TrafficShifted, Pool: p.Name, Message: message}))
	}
}

// judgeCheck judges a candidate that has had only probes. One pass admits it, and its first step judges any further failures.
func (h *history) judgeCheck(st *inventory.State, s *inventory.Shift, now time.Time) judge.Result {
	results := h.probes.Results()
	hasPassed := func(r probing.Result) bool { return r.Side == probing.New && r.IsKnown && r.Failure == nil }
	if i := slices.IndexFunc(results, hasPassed); i >= 0 {
		results = results[i : i+1]
	}

	isUnprobed := len(results) == 0 && len(healthyServers(st, s.Candidate).Droplets) > 0
	isUncompared := len(results) > 0 && results[0].Failure != nil && h.probes.IsOpen(probing.Baseline)
	evidence := judge.Evidence{
		Began:     h.began,
		Before:    judge.Before{Clients: countsOf(s.Before)},
		Probes:    h.probes.Evidence(results, func(path string) bool { return isEnforced(st, s, path) }),
		IsProbing: isUnprobed || isUncompared,
	}

	target := st.Pools.Get(s.Candidate)
	return judge.Change(evidence, judge.Rules{
		Role:         judge.Ahead,
		MaxErrorRate: target.MaxErrorRate(),
		HasChecks:    len(target.RolloutChecks()) > 0,
		Names:        namesOf(s),
		Patience:     release.ProbePatience,
	}, now)
}
