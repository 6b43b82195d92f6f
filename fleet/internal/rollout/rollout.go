package rollout

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Wake proposes to continue a rollout that had no droplet to try its template on, once the pool grows.
func Wake(pool *draft.Pool) *draft.Proposal {
	r := release.Wake(pool.View.State, pool.Record(), pool.Rollout(), pool.View.Now)
	if r == nil {
		return nil
	}
	p := pool.Propose()
	p.SetRollout(r)
	p.WriteRolloutWithPool()
	return p
}

// Evaluate proposes the next step of the release state machine. It returns the target with the resulting trial.
func Evaluate(pool *draft.Pool, target Target, evidence *Evidence) (Target, *draft.Proposal) {
	if isAtRest(pool) {
		return target, nil
	}
	p := pool.Propose()
	p.Accept(release.Advance(observation(pool, evidence)))
	switch {
	case p.IsRolledBack():
		return Target{}, p
	case p.Rollout() == nil:
		return target, p
	}
	target.Canaries = target.canarySize(p.Pool)
	return target.planTrial(p), p
}

// isAtRest reports whether a pool has no droplet to judge, and no evidence to drop.
func isAtRest(p *draft.Pool) bool {
	r := p.Rollout()
	hasRollout := r != nil && (r.Phase != inventory.RolloutComplete || p.Fallback() != nil)
	hasEvidence := r != nil && (r.Outage != nil || len(r.Crashes) > 0)
	return !hasRollout && !hasEvidence && !slices.ContainsFunc(p.Droplets(), p.IsOnTrial)
}

// Advance proposes the next step of a pool's staged backend and pending routes, and checks the deadline of its rollout.
func Advance(pool *draft.Pool, target Target, evidence *Evidence) (Progress, *draft.Proposal) {
	if !pool.IsRolling() && pool.View.State.StagedBackends.Get(pool.Name()) == nil && len(pool.Record().PendingRoutes) == 0 {
		return Progress{}, nil
	}
	p := pool.Propose()
	progress := target.checkProgress(p)
	advanceStagedBackend(p, evidence)
	advancePendingRoutes(p)
	return progress, p
}

// NextGeneration returns the generation of new droplets that are not on trial.
func NextGeneration(pool *draft.Pool) int64 {
	p := pool.Propose()
	Target{}.planTrial(p)
	generation, _ := p.GenerationOf(new(inventory.Droplet))
	return generation
}

// Report raises the conditions of a pool's rollout, other than a stall.
func Report(p *draft.Pool) {
	p.Notes.Conditions = append(p.Notes.Conditions, release.Conditions(p.View.State, p.Record(), p.Rollout(), p.View.Now)...)
}

// Cause returns the request that started a rollout, and a description for events.
func Cause(p *draft.Pool) (cause *inventory.Cause, text string) {
	text = fmt.Sprintf("for the rollout of generation %d", p.Rollout().Generation)
	if g := p.View.State.Generation(p.Name(), p.Rollout().Generation); g != nil && g.Cause != nil {
		cause = g.Cause
		if cause.Identity != "" && cause.Identity != inventory.CauseRollout {
			text += " by " + cause.Identity
		}
	}
	return cause, text
}
