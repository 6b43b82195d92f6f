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

// Evaluate proposes the next step of the release state machine, and returns the pool's target. See release.Observation for isAtLimit.
func Evaluate(pool *draft.Pool, evidence *Evidence, isAtLimit bool) (Target, *draft.Proposal) {
	if isAtRest(pool) {
		return Target{}, nil
	}
	o := observation(pool)
	o.IsAtLimit = isAtLimit
	o.Watch = evidence.watches[pool.Name()]
	if history, isServing := evidence.Canary(pool.Name()); isServing {
		o.Canary = &history
	}
	step := release.Advance(o)
	pool.Notes.Conditions = append(pool.Notes.Conditions, o.Watch.Conditions(o.Pool)...)
	if step.Wait != nil {
		pool.Notes.Waits = append(pool.Notes.Waits, *step.Wait)
	}

	p := pool.Propose()
	p.Accept(step)
	target := Target{step.Target}
	if o.Fallback != nil && !p.IsRolledBack() {
		target.assignQueued(p, o.Fallback.Number)
	}
	return target, p
}

// isAtRest reports whether a pool has no droplet to judge, and no evidence to drop.
func isAtRest(p *draft.Pool) bool {
	if !release.IsRolledOut(p.Rollout()) || release.HasEvidence(p.Rollout()) || release.HasCollapsed(p.View.State, p.Record()) {
		return false
	}
	return !slices.ContainsFunc(p.Droplets(), p.IsOnTrial)
}

// Advance proposes the next step of a pool's staged backend and pending routes, and checks the deadline of its rollout.
func Advance(pool *draft.Pool, evidence *Evidence) (Progress, *draft.Proposal) {
	if !pool.IsRolling() && pool.View.State.StagedBackends.Get(pool.Name()) == nil && len(pool.Record().PendingRoutes) == 0 {
		return Progress{}, nil
	}
	p := pool.Propose()
	progress := checkProgress(p)
	advanceStagedBackend(p, evidence)
	advancePendingRoutes(p, evidence)
	return progress, p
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
