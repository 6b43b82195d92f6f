package capacity

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// proposeMisplaced returns the droplets that a rebalance can replace now.
func proposeMisplaced(p *draft.Pool, target rollout.Target, usage *Usage) (all []draft.Candidate) {
	if p.Record().Rebalance == nil || target.Canaries > 0 || release.AreReplacementsStopped(p.Rollout()) {
		return nil
	}
	if !slices.ContainsFunc(p.Droplets(), p.IsOnTrial) && !release.MayStartReplacement(p.View.State, p.Record()) {
		p.Notes.AddPoolCondition("rebalance "+p.Name(), condition.RebalanceWaiting, p.Name(),
			"the rebalance is waiting until its requests no longer fail")
		return nil
	}
	if p.IsAnyRegionDown() { // any placement would be temporary
		p.Notes.AddPoolCondition("rebalance "+p.Name(), condition.RebalanceWaiting, p.Name(),
			"the rebalance is waiting until all its regions have recovered and are stable")
		return nil
	}
	for _, m := range affordable(p, usage, misplaced(p, usage)) {
		if !m.Protected && m.Stored() != nil && m.State() == observe.Exists {
			const why = "replaced by another variant to rebalance the pool"
			all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonMisplaced, Text: why})
		}
	}
	return all
}

// endRebalance completes a rebalance once its last replacements serve.
func endRebalance(p *draft.Proposal, target rollout.Target, usage *Usage) {
	if p.Record().Rebalance == nil || target.Canaries > 0 || p.IsAnyRegionDown() {
		return
	}
	if !release.MayStartReplacement(p.View.State, p.Record()) || release.AreReplacementsStopped(p.Rollout()) {
		return
	}
	for _, m := range p.Droplets() {
		isStarting := m.IsStaying() && (m.Phase != inventory.Serving || p.IsOnTrial(m))
		if !m.IsDropped() && (m.ReasonType == inventory.ReasonMisplaced || isStarting) {
			return
		}
	}
	message := []string{"the pool matches its placement policy as far as the available variants allow"}
	for _, o := range placementOptions(p.Pool, usage, p.GrowthVariants(), nil) {
		if o.Unavailable != "" {
			message = append(message, fmt.Sprintf("stopped creating %s: %s", o.Name, o.Unavailable))
		}
	}
	p.EditPool().Rebalance = nil
	p.AddEvent(condition.PoolRebalanced, strings.Join(message, "; "))
}

// misplaced returns the droplets that exceed their variant's share under the placement policy.
func misplaced(p *draft.Pool, usage *Usage) []*draft.Droplet {
	variants := p.GrowthVariants()
	if len(variants) < 2 {
		return nil
	}
	options, staying := placementOptions(p, usage, variants, nil), 0
	for i := range options {
		staying += options[i].Droplets
	}
	surplus := placement.Misplaced(p.Policy.Placement, options, min(staying, placesForVariants(p)))
	oldest := func(a, b *draft.Droplet) int { return draft.NewestFirst(b.Droplet, a.Droplet) }
	var all []*draft.Droplet
	for i := range variants {
		all = append(all, stayingOf(p, &variants[i], oldest)[:surplus[i]]...)
	}
	return all
}

// placesForVariants returns the desired size without the adopted droplets that stay, which belong to no variant. Counting their places
// would make a rebalance's own surge look like growth.
func placesForVariants(p *draft.Pool) int {
	n := p.Record().Desired
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.Adopted && m.TemplateHash == "" && !m.IsBeingReplaced() &&
			(p.Rollout() == nil || m.Generation >= p.Rollout().ReplaceBefore) {
			n--
		}
	}
	return max(0, n)
}

// stayingOf returns a variant's staying droplets that are not being replaced, sorted by first, with protected ones last.
func stayingOf(p *draft.Pool, v *draft.Variant, first func(a, b *draft.Droplet) int) (all []*draft.Droplet) {
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.TemplateHash == v.Hash() && !m.IsBeingReplaced() {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *draft.Droplet) int { return cmp.Or(protectionRank(a)-protectionRank(b), first(a, b)) })
	return all
}

// affordable returns the misplaced droplets whose replacement exists or fits within the cost limit, which counts both while they
// overlap.
func affordable(p *draft.Pool, usage *Usage, misplaced []*draft.Droplet) []*draft.Droplet {
	if p.View.Limits().CostHourly <= 0 || len(misplaced) == 0 {
		return misplaced
	}
	variants, left := p.GrowthVariants(), costLeft(p, usage, nil)
	options := placementOptions(p, usage, variants, nil)
	made := max(0, p.Count().Stored-p.Record().Desired) // existing replacements
	for i, m := range misplaced {
		if i < made {
			continue
		}
		for j := range options {
			if options[j].Unavailable == "" {
				options[j].Unavailable = explainCost(p.View, p.Notes, options[j].Price, left)
			}
		}
		next := placement.Next(p.Policy.Placement, options).Option
		if next < 0 || variants[next].Hash() == m.TemplateHash {
			return misplaced[:i]
		}
		options[next].Droplets++
		left -= options[next].Price
	}
	return misplaced
}

func protectionRank(m *draft.Droplet) int {
	if m.Protected {
		return 1
	}
	return 0
}
