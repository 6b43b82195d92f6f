package view

import (
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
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
	if b.needsRequestWatch(after, res) {
		for i := range steps {
			steps[i].WatchesRequests = steps[i].Kind == change.Apply
		}
	}
	if asked.HasChanges {
		return steps
	}

	// The call may repeat one whose release has already ended in an outage, or without proof.
	if release.MayBeSiteDown(after, release.CurrentRollout(after, p), time.Now()) {
		steps = append(steps, change.Step{Kind: change.Outage, Pool: name, Subject: name})
	}
	for _, member := range append([]string{name}, res.GetLinkedPools()...) {
		if p := after.Pools.Get(api.ID(member)); p != nil && b.ReleaseOutcome(after, p) != api.OutcomeComplete {
			steps = append(steps, change.Step{Kind: change.Verdict, Pool: name, Subject: p.Name})
		}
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

// needsRequestWatch reports whether a call changes the backend of a working site, while there is no second node for a trial.
func (b *Builder) needsRequestWatch(after *inventory.State, res *pb.PoolChange) bool {
	pool := api.ID(res.GetPool().GetName())
	switch {
	case after.Nodes.Len() > 1, !change.ChangesStagedField(res):
		return false
	case res.GetGeneration() > 0: // the rollout guard watches it
		return false
	case verdict.ReportOf(after, pool).IsBad(verdict.Gross): // the change is not the cause
		return false
	}
	return b.HasRequests != nil && b.HasRequests(pool)
}
