package rollout

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// backendTrial is what the judge needs about a staged backend that the first node has applied.
type backendTrial struct {
	evidence judge.Evidence
	rules    judge.Rules
}

// trialOf returns the trial of a pool's staged backend. With one node, its clients are compared with the time before.
func (e *Evidence) trialOf(s *inventory.State, p *inventory.Pool, staged *inventory.StagedBackend, now time.Time) backendTrial {
	history := e.backends[p.Name].history
	t := backendTrial{
		evidence: judge.Evidence{
			Began: history.Since, New: judge.Side{Clients: history.Subject, FailingPaths: verdict.ReportedPaths(s, p.Name)},
			Old: judge.Side{Clients: history.Baseline}, Before: judge.Before{Clients: e.beforeBackends[p.Name]},
		},
		rules: judge.Rules{
			MaxErrorRate: p.MaxErrorRate(), Role: judge.Beside, Patience: release.BackendPatience,
			Names: judge.Names{New: "with the new backend", Old: "with the previous one"},
		},
	}
	t.evidence.New.Neutral = history.Canary.Neutral
	t.evidence.Old.Neutral = history.Stable.Neutral
	if s.Nodes.Len() == 1 {
		t.rules.Role = judge.Instead
	}

	analysis := history.Judge(inventory.Canary{Deadline: inventory.Duration(time.Hour)}, now)
	if analysis.Verdict == inventory.VerdictFailed {
		t.evidence.AnalysisFailure = staged.Node + " has a higher error rate than the other nodes: " + release.DescribeAnalysis(analysis)
	}
	if c := e.backendChecks[p.Name]; c != nil {
		t.addProbes(c, p, staged, now)
	}
	return t
}

func (t *backendTrial) addProbes(c *backendCheck, p *inventory.Pool, staged *inventory.StagedBackend, now time.Time) {
	t.rules.HasChecks = len(p.RolloutChecks()) > 0
	t.evidence.Probes = c.probes.Evidence(c.probes.Results(), func(path string) bool { return slices.Contains(staged.NewChecks, path) })
	t.evidence.IsProbing = c.isProbing(now)
	if c.firstFailure.IsZero() {
		return
	}

	t.rules.Patience = release.ProbePatience
	if t.rules.Role == judge.Beside && len(t.evidence.New.Clients) == 0 { // behind a reserved IP, no client will reach the first node
		t.rules.Role = judge.Ahead
	}
}

// judge returns the result of the trial. An outage of both sides holds the change only until the patience ends, since it may be the fix.
func (t backendTrial) judge(now time.Time) judge.Result {
	result := judge.Change(t.evidence, t.rules, now)
	if result.Verdict != judge.Outage {
		return result
	}
	if end := t.evidence.Began.Add(t.rules.Patience); now.Before(end) {
		return judge.Result{Verdict: judge.Pending, Basis: result.Basis, Message: "the end of an outage: " + result.Message, Until: end}
	}
	result.Verdict = judge.Unverified
	return result
}

// backendCheck is the check of a staged backend.
type backendCheck struct {
	check

	revision    inventory.Revision // of the staged backend
	needsProbes bool
}

// need returns the next probes. Both sides have the same droplets, so each failure with the change leaves them to a probe without it.
func (c *backendCheck) need() probing.Need {
	need := c.check.need()
	results := c.probes.Results()
	isUncompared := c.last.HasFailed() && results[len(results)-1].Side == probing.New
	if isUncompared || !c.needsProbes {
		need.New = probing.Target{}
	}
	return need
}
