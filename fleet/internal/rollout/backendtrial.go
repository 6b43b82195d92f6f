package rollout

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// backendTest is the test of a staged backend that the first node has applied.
type backendTest struct {
	*trial.Trial

	downSince time.Time // when droplets began to be down on that node alone; zero while none is
}

// observeBeforeBackends records the nodes' reports when a backend change is staged. Failures that a change may have caused must not pass
// for an outage before it, or before the next attempt.
func (e *Evidence) observeBeforeBackends(s *inventory.State, now time.Time) {
	const reportLife = time.Minute

	known := e.beforeBackends
	e.beforeBackends = map[string]verdict.Counts{}
	for pool, staged := range s.StagedBackends.All() {
		if !staged.IsPending() && now.Sub(staged.Reverted) >= reportLife {
			continue
		}
		if before, isKnown := known[pool]; isKnown {
			e.beforeBackends[pool] = before
			continue
		}

		unchanged := *s
		if !staged.Applied.IsZero() { // this leader is new
			unchanged.Nodes.Delete(staged.Node)
		}
		e.beforeBackends[pool] = verdict.ReportOf(&unchanged, pool).Counts()
	}
}

// observeStagedBackends keeps a test for each backend change that a node has applied.
func (e *Evidence) observeStagedBackends(s *inventory.State, now time.Time) {
	known := e.backends
	e.backends = map[string]backendTest{}
	for pool, staged := range s.StagedBackends.All() {
		if !staged.IsPending() || staged.Applied.IsZero() || s.Pools.Get(pool) == nil {
			continue
		}

		test := known[pool]
		if t := trial.Open(test.Trial, trial.Backend, staged.Applied.UTC().String(), now); t != test.Trial {
			test = backendTest{Trial: t}
		}
		test.Before.Clients = e.beforeBackends[pool]
		test.observe(s, staged, now)
		e.backends[pool] = test
	}
}

// observe compares the first node with the others. With one node, its clients are compared with the time before.
func (t *backendTest) observe(s *inventory.State, staged *inventory.StagedBackend, now time.Time) {
	t.Observe(trial.ByNode(s, staged.Pool, func(node string) bool { return node == staged.Node }), now)
	t.Start(now, 0)
	t.Rules = t.rules(s, staged)
	t.Enforces = func(path string) bool { return slices.Contains(staged.NewChecks, path) }

	t.AnalysisFailure = ""
	analysis := t.Clients().Judge(inventory.Canary{Deadline: inventory.Duration(time.Hour)}, now)
	if analysis.Verdict == inventory.VerdictFailed {
		t.AnalysisFailure = staged.Node + " has a higher error rate than the other nodes: " + release.DescribeAnalysis(analysis)
	}

	switch {
	case countDownOnFirst(s, staged) == 0:
		t.downSince = time.Time{}
	case t.downSince.IsZero():
		t.downSince = now
	}
}

func (t *backendTest) rules(s *inventory.State, staged *inventory.StagedBackend) judge.Rules {
	p := s.Pools.Get(staged.Pool)
	rules := judge.Rules{
		MaxErrorRate: p.MaxErrorRate(), HasChecks: staged.IsProbed(p) && len(p.RolloutChecks()) > 0, Role: judge.Beside,
		Names: judge.Names{New: "with the new backend", Old: "with the previous one"}, Patience: release.BackendPatience,
	}
	if t.HasDoubtfulProbe() {
		rules.Patience = release.ProbePatience
	}

	switch {
	case s.Nodes.Len() == 1:
		rules.Role = judge.Instead
	case t.HasDoubtfulProbe() && len(t.Clients().Subject) == 0: // behind a reserved IP, no client will reach the first node
		rules.Role = judge.Ahead
	}
	return rules
}

// result returns the trial's result. An outage holds the change only until the patience ends, since it may be the fix.
func (t *backendTest) result(now time.Time) judge.Result {
	result := t.Result(now)
	if result.Verdict != judge.Outage {
		return result
	}
	if end := t.Opened().Add(t.Rules.Patience); now.Before(end) {
		return judge.Result{Verdict: judge.Pending, Basis: result.Basis, Message: "the end of an outage: " + result.Message, Until: end}
	}
	result.Verdict = judge.Unverified
	return result
}

// selectBackendSides gives the tests that probes can judge their two sides in a state.
func (e *Evidence) selectBackendSides(s *inventory.State) {
	for pool, t := range e.backends {
		if p, staged := s.Pools.Get(pool), s.StagedBackends.Get(pool); staged.IsProbed(p) {
			t.New, t.Old = sidesOfBackendChange(s, p, staged)
		}
	}
}

// sidesOfBackendChange returns a pool with its new and its previous backend, as they would be after any maintenance. Both have the new TLS
// and protocol, which HAProxy's health checks judge.
func sidesOfBackendChange(s *inventory.State, p *inventory.Pool, staged *inventory.StagedBackend) (with, without probing.Target) {
	changed := *p.WithoutMaintenance()
	previous := changed
	previous.Backend = staged.FormerBackend(&changed).WithEndpoint(p.Backend.Endpoint())
	previous.Backend.Port = staged.Former.Port

	servers := slices.DeleteFunc(slices.Clone(s.PoolServers(p.Name)), func(d *inventory.Droplet) bool { return d.Phase != inventory.Serving })
	servers = preferHealthy(s, servers)
	with = probing.Target{State: withPool(s, &changed), Droplets: servers}
	without = probing.Target{State: withPool(s, &previous), Droplets: servers}
	return with, without
}

// countDownOnFirst counts the serving droplets that are down on the first node and up on most others.
func countDownOnFirst(s *inventory.State, staged *inventory.StagedBackend) (down int) {
	first := s.Nodes.Get(staged.Node)
	if first == nil || first.HAProxy != observe.HAProxyRunning {
		return 0
	}
	others := *s
	others.Nodes.Delete(staged.Node)
	nodes := observe.NewNodes(&others)
	for _, d := range s.PoolServers(staged.Pool) {
		if d.Phase == inventory.Serving && first.Health(d).Health == inventory.Down && nodes.HasQuorum(d, inventory.Up) {
			down++
		}
	}
	return down
}
