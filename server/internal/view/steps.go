package view

import (
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PoolSteps returns what a request for a pool waits for. after is the state with the change. A dry run must not call it.
func (b *Builder) PoolSteps(after *inventory.State, asked change.Request, res *pb.PoolChange) []change.Step {
	name := api.ID(res.GetPool().GetName())
	p := after.Pools.Get(name)
	if p == nil { // it was deleted during an Apply of several transactions, which the step reports
		return []change.Step{{Kind: change.Apply, Pool: name}}
	}
	steps := change.ForPool(asked, res, b.FullPool(after, p, false))
	isWatched := b.recordBackendChange(after, res)
	repeatsUnguardedRelease := asked.Deploys() && release.CurrentRollout(after, p).SkipsGuard
	asked.SkipsGuard = asked.SkipsGuard || repeatsUnguardedRelease
	if !asked.AwaitsServingOnly {
		steps = b.withVerdicts(steps, after, p, asked, res, isWatched)
	}
	return withBaseline(steps, after, p, asked, res)
}

// withVerdicts adds the verdicts that a request waits for or repeats. isWatched is the result of recordBackendChange.
func (b *Builder) withVerdicts(
	steps []change.Step, after *inventory.State, p *inventory.Pool, asked change.Request, res *pb.PoolChange, isWatched bool,
) []change.Step {
	steps = withSkippedImports(steps, after, p)
	steps = withFirstRelease(steps, p, asked, res)
	steps = withCheckRun(steps, after, p, asked, res)
	if isWatched {
		for i := range steps {
			steps[i].WatchesRequests = steps[i].Kind == change.Apply
		}
	}
	if asked.HasChanges {
		return steps
	}

	// The call may repeat one whose release has already ended without proof.
	name := p.Name
	for _, member := range append([]string{name}, res.GetLinkedPools()...) {
		if p := after.Pools.Get(api.ID(member)); p != nil && b.ReleaseOutcome(after, p) != api.OutcomeComplete {
			step := change.Step{Kind: change.Verdict, Pool: name, Subject: p.Name}
			if p.Name != name && asked.Deploys() && !asked.SkipsGuard { // a linked pool is part of the release
				step.Before = change.UnknownBaseline()
			}
			steps = append(steps, step)
		}
	}
	return append(steps, b.repeatedBackendSteps(after, p, asked)...)
}

// ReleaseOutcome returns RolloutOutcome for a pool's latest rollout.
func (b *Builder) ReleaseOutcome(st *inventory.State, p *inventory.Pool) string {
	if release.IsUntried(st, p) {
		return api.OutcomeUntried
	}
	return RolloutOutcome(b.Rollout(st, p, release.CurrentRollout(st, p), time.Now()))
}

// RolloutOutcome returns the outcome of an operation that has succeeded with a rollout, which may be nil.
func RolloutOutcome(r *pb.Rollout) string {
	awaitsDroplet := r.GetDesired() == 0 && r.GetReleaseCommandState() == string(inventory.ReleasePending)
	switch {
	case r.GetState() == string(release.Untried), awaitsDroplet:
		return api.OutcomeUntried
	case r.GetGuard() != nil && r.GetGuard().GetVerdict() != string(inventory.VerdictPassed):
		return api.OutcomeUnverified
	}
	return api.OutcomeComplete
}

// recordBackendChange remembers a backend change that nothing else judges, and reports whether its operation must watch the requests.
func (b *Builder) recordBackendChange(after *inventory.State, res *pb.PoolChange) (isWatched bool) {
	if !change.ChangesStagedField(res) && !res.GetCreated() {
		return false
	}

	pool := api.ID(res.GetPool().GetName())
	hasTrial := after.Nodes.Len() > 1 && after.StagedBackends.Get(pool).IsPending()
	hasRelease := res.GetCreated() || res.GetGeneration() > 0
	failedBefore := isFailing(after, pool)
	previous, isUnproven := b.unproven.get(pool)
	mayHaveCausedIt := isUnproven && previous.isWatched
	isUnrelatedOutage := failedBefore && !mayHaveCausedIt
	if hasTrial || hasRelease || isUnrelatedOutage {
		b.AcceptBackend(pool, time.Now())
		return false
	}

	hasRequests := b.HasRequests != nil && b.HasRequests(pool)
	isWatched = hasRequests && after.Nodes.Len() <= 1
	backend := unprovenBackend{since: time.Now(), isWatched: isWatched, before: b.recentClients(after, pool, time.Now()).Since(time.Time{})}
	if mayHaveCausedIt { // a repair must do as well as the last backend that worked
		backend.before = previous.before
	}
	b.unproven.put(pool, backend)
	return isWatched
}

// repeatedBackendSteps returns the steps by which a call that changes nothing judges an unproven backend again.
func (b *Builder) repeatedBackendSteps(st *inventory.State, p *inventory.Pool, asked change.Request) []change.Step {
	switch r := release.CurrentRollout(st, p); {
	case asked.Deploys(), asked.IsOutsideTrial, asked.IsRestore:
		return nil
	case r.SkipsGuard: // the operator has accepted that this release fails requests
		return nil
	case release.IsInProgress(r), serving.IsInMaintenance(p):
		return nil
	}

	fails := isFailing(st, p.Name)
	if backend, isUnproven := b.unproven.get(p.Name); isUnproven && (backend.isWatched || fails) {
		return []change.Step{{Kind: change.Apply, Pool: p.Name, WatchesRequests: true}}
	}
	return nil
}

// isFailing reports whether the nodes' reports show an outage of a pool.
func isFailing(st *inventory.State, pool string) bool {
	return verdict.ReportOf(st, pool).IsBad(verdict.Gross)
}
