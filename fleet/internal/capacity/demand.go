package capacity

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/health"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/inventory"
)

// Demand is what a pool needs beyond its desired size: a rollout's trial, and the surge for replacements.
type Demand struct {
	target     rollout.Target
	candidates []draft.Candidate // to replace, in order
	// surge is the allowance above the desired size. Replaced droplets use it until they are gone.
	surge          int
	maxUnavailable int
}

// NewDemand returns the demand of a pool that replaces nothing.
func NewDemand(target rollout.Target) Demand { return Demand{target: target} }

// NeedsAllDroplets reports whether a pool's variants, the ages of its droplets or a restore must be judged on all of its droplets.
func NeedsAllDroplets(pool *inventory.Pool) bool {
	isPlaced := len(pool.Template.Variants) > 0 || pool.Rebalance != nil
	isRestored := !pool.RestoredAt.IsZero() || !pool.AcceptedRestore.IsZero()
	return isPlaced || isRestored || pool.Policy.MaxAge != 0
}

// CanReplace reports whether a pool is running and its droplets are known well enough to replace any.
func CanReplace(p *draft.Pool) bool {
	v := p.View
	isAdopting := v.IsJustRebuilt() || v.IsRebuilding() && len(p.Strays()) > 0
	return !v.IsPaused(p.Name()) && v.HasList() && v.ListTrust != observe.ListSuspect && p.Record().RestoredAt.IsZero() && !isAdopting
}

// Replace returns the demand for replacing the candidates. A droplet that is proposed twice keeps its first reason. A rebalance only gets
// its turn without candidates, since their replacements are placed correctly anyway.
func (demand Demand) Replace(pool *draft.Pool, candidates []draft.Candidate, status health.Status, usage *Usage) (Demand, *draft.Proposal) {
	candidates = slices.Concat(candidates, proposeExpired(pool, status, len(candidates) > 0))
	if len(candidates) == 0 && pool.Record().Rebalance == nil {
		return demand, nil
	}
	p := pool.Propose()
	if len(candidates) == 0 {
		if candidates = proposeMisplaced(pool, demand.target, usage); len(candidates) == 0 {
			endRebalance(p, demand.target, usage)
		}
	}
	if p.Record().Desired == 0 { // all droplets are surplus
		return demand, p
	}
	for _, c := range p.Refresh(candidates) {
		if !c.IsBeingReplaced() {
			p.MarkReplaced(c.Droplet)
			demand.candidates = append(demand.candidates, c)
		}
	}
	sortCandidates(p.Pool, demand.candidates)
	demand.surge, demand.maxUnavailable = demand.surgeLimits(p.Pool, status)
	return demand, p
}

// IsShort reports whether a pool has fewer droplets than it needs.
func (demand Demand) IsShort(p *draft.Pool) bool { return p.Count().Staying < demand.target.Desired(p) }

// Removals are the droplets that a pool can spare.
type Removals struct {
	Candidates []draft.Candidate // in order
	// IsRecreating means that a limit leaves no room to surge, so dead droplets go before their replacements are created.
	IsRecreating bool
}

// ProposeRemovals returns requested deletions and surplus; failing that, replaced, harmful or hopeless droplets; and failing that, dead
// ones that block their own replacement. pools are all pools that share the limits.
func (demand Demand) ProposeRemovals(p *draft.Pool, status health.Status, usage *Usage, pools []*draft.Pool) Removals {
	if p.View.IsPaused(p.Name()) {
		return Removals{}
	}
	all := proposeRemoved(p)
	if p.IsQuarantined() {
		return Removals{Candidates: all}
	}
	demand.candidates = p.Refresh(demand.candidates)
	if stopped := demand.proposeStopped(p); len(stopped) > 0 { // before any surplus, which might be an old droplet
		return Removals{Candidates: append(all, stopped...)}
	}
	if all = append(all, demand.proposeSurplus(p, usage)...); len(all) == 0 {
		all = demand.proposeReplaced(p)
	}
	if len(all) == 0 {
		all = demand.proposeHarmful(p)
	}
	if len(all) == 0 {
		all = demand.proposeHopeless(p, usage)
	}
	if len(all) == 0 && !status.IsPanicking {
		all = demand.proposeDeadBesideTrial(p)
	}
	if len(all) == 0 && !status.IsPanicking && mayCreate(p) {
		inProgress := countDeadReplaced(p)
		if dead := demand.proposeDead(p, inProgress); inProgress+len(dead) > 0 && demand.isAtLimit(p, usage, pools) {
			return Removals{Candidates: dead, IsRecreating: true}
		}
	}
	return Removals{Candidates: all}
}
