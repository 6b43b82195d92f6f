package view

import (
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PoolSteps returns what a request for a pool waits for. after is the state with the change.
func (b *Builder) PoolSteps(after *inventory.State, asked change.Request, res *pb.PoolChange) []change.Step {
	name := api.ID(res.GetPool().GetName())
	p := after.Pools.Get(name)
	if p == nil { // it was deleted during an Apply of several transactions, which the step reports
		return []change.Step{{Kind: change.Apply, Pool: name}}
	}
	steps := change.ForPool(asked, res, b.FullPool(after, p, false))
	repeatsUnguardedRelease := asked.Deploys() && release.CurrentRollout(after, p).SkipsGuard
	asked.SkipsGuard = asked.SkipsGuard || repeatsUnguardedRelease
	if !asked.AwaitsServingOnly {
		steps = b.withVerdicts(steps, after, p, asked, res)
	}
	for i := range steps {
		steps[i].IsRestore = asked.IsRestore && steps[i].Kind == change.Apply
	}
	return withBaseline(steps, after, p, asked, res)
}

// withVerdicts adds the verdicts that a request waits for or repeats.
func (b *Builder) withVerdicts(steps []change.Step, after *inventory.State, p *inventory.Pool, asked change.Request, res *pb.PoolChange,
) []change.Step {
	steps = withSkippedImports(steps, after, p)
	steps = withFirstRelease(steps, p, asked, res)
	steps = withCheckRun(steps, after, p, asked, res)
	if p.RequestTrial.IsPending() && change.ChangesStagedField(res) {
		steps = markApply(steps, p.Name, func(step *change.Step) { step.WatchesRequests = true })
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
	mayRepeatBackend := !asked.Deploys() && !asked.IsOutsideTrial && !asked.IsRestore
	if mayRepeatBackend && p.RequestTrial.IsPending() && !p.IsInMaintenance() {
		return append(steps, change.Step{Kind: change.Apply, Pool: p.Name, WatchesRequests: true})
	}
	return steps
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
