package capacity

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// proposeRemoved returns the droplets whose deletion was requested, sorted by name.
func proposeRemoved(p *draft.Pool) (all []draft.Candidate) {
	for _, m := range p.Droplets() {
		if m.IsRemovalRequested() && !m.IsDropped() && !m.Phase.Leaving() {
			all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonRemoved, Text: "removed by request"})
		}
	}
	slices.SortFunc(all, func(a, b draft.Candidate) int { return draft.CompareNames(a.Record(), b.Record()) })
	return all
}

// proposeSurplus returns the droplets above the pool's size, ordered by evictionCost and then by policy. Droplets adopted in this plan
// do not count, so they cannot displace one that serves.
func (demand Demand) proposeSurplus(p *draft.Pool, usage *Usage) (all []draft.Candidate) {
	desired := p.Record().Desired
	surplus := p.Count().Stored - p.CountAwaiting(p.IsRegionDown) - demand.surplusAbove(p)
	if desired < 0 || surplus <= 0 {
		return demand.proposeFailedTrial(p)
	}
	spare := countInRotation(p) - demand.target.Desired(p)
	for _, m := range demand.keepSurge(p, surplusOrder(p, demand.target, usage))[:surplus] {
		text := "scaled in"
		if p.IsRejected(m) {
			text = rejectedText
			if isInRotation(p, m) && spare <= 0 { // it stays until the droplets that boot can take its place
				continue
			}
		} else if keepStarting(p.View, p.Notes, m) || awaitsStableProof(p, m) {
			continue
		}
		if isInRotation(p, m) {
			spare--
		}
		all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonSurplus, Text: text})
	}
	return all
}

const rejectedText = "removed because its release was rejected"

// proposeFailedTrial returns a rejected replacement that the pool can spare. It is no surplus while healing allows a surge.
func (demand Demand) proposeFailedTrial(p *draft.Pool) []draft.Candidate {
	if !release.AreReplacementsStopped(p.Rollout()) || countInRotation(p) <= demand.target.Desired(p) {
		return nil
	}
	for _, m := range p.Droplets() {
		if p.IsOnTrial(m) && p.MayBeReplaced(m) {
			return []draft.Candidate{{Droplet: m, Reason: inventory.ReasonSurplus, Text: rejectedText}}
		}
	}
	return nil
}

// awaitsStableProof reports whether a working droplet predates a stable release whose droplets have yet to serve for min_healthy_time.
// A linked pool can get such a stable release from its source.
func awaitsStableProof(p *draft.Pool, m *draft.Droplet) bool {
	r := p.Rollout()
	if !release.IsInProgress(r) || m.Generation >= r.Stable {
		return false
	}
	if !isInRotation(p, m) || p.Rank(m) != release.RankSuperseded {
		return false
	}
	return slices.ContainsFunc(p.Droplets(), func(other *draft.Droplet) bool {
		isSuccessor := other.Generation == r.Stable && isInRotation(p, other)
		return isSuccessor && !p.IsAvailable(other)
	})
}

func isInRotation(p *draft.Pool, m *draft.Droplet) bool {
	return m.IsStaying() && m.IsInRotation() && !p.View.Nodes.WasDown(m.Droplet)
}

func countInRotation(p *draft.Pool) (n int) {
	for _, m := range p.Droplets() {
		if isInRotation(p, m) {
			n++
		}
	}
	return n
}

// surplusOrder returns the stored, staying droplets in scale-in order.
func surplusOrder(p *draft.Pool, target rollout.Target, usage *Usage) []*draft.Droplet {
	type candidate struct {
		m    *draft.Droplet
		cost int
	}
	var all []candidate
	surplusCanaries := surplusCanaries(p, target)
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.Stored() != nil && !p.AwaitsRegion(m) {
			all = append(all, candidate{m, evictionCost(p, m, surplusCanaries)})
		}
	}
	first := scaleInOrder(p, usage)
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Or(cmp.Compare(a.cost, b.cost), first(a.m, b.m)) })
	order := make([]*draft.Droplet, len(all))
	for i, c := range all {
		order[i] = c.m
	}
	return order
}

// keepSurge moves the new droplets that a rollout still needs to the end of a scale-in order, so that it does not buy them again. They fit
// into its surge, so the droplets before them still fill the pool's size.
func (demand Demand) keepSurge(p *draft.Pool, order []*draft.Droplet) []*draft.Droplet {
	isAdvancing := p.IsRolling() || demand.target.Canaries > 0
	if !isAdvancing || p.Permit().StopsSurge {
		return order
	}

	needed := p.Record().Desired - p.CountLatest(p.IsAvailable)
	room := min(needed, demand.surge)
	if demand.target.Canaries > 0 {
		room = demand.target.Canaries - p.CountLatest(p.IsAvailable)
	}

	var rest, kept []*draft.Droplet
	for _, m := range slices.Backward(order) {
		if len(kept) < room && isPromising(p, m) {
			kept = append(kept, m)
		} else {
			rest = append(rest, m)
		}
	}
	order = slices.Concat(kept, rest)
	slices.Reverse(order)
	return order
}

// isPromising reports whether a droplet of the latest release was bought, is not available yet, and shows no fault.
func isPromising(p *draft.Pool, m *draft.Droplet) bool {
	switch {
	case !p.IsLatest(m), !m.IsBilled(), p.IsRejected(m), p.IsAvailable(m):
		return false
	case m.Phase == inventory.Serving:
		return isInRotation(p, m) && !serving.IsFailing(p.View.State, m.Droplet)
	}
	return true
}

// minimumCharge is DigitalOcean's minimum billing period.
const minimumCharge = time.Minute

// keepStarting reports whether a starting surplus droplet is kept for now, because it is already paid for and may be needed again.
func keepStarting(view *observe.View, notes *draft.Notes, m *draft.Droplet) bool {
	isStarting := m.State() == observe.Creating || m.State() == observe.Exists && m.Phase == inventory.Booting
	charged := view.RecordedTime(m.Created).Add(minimumCharge)
	if !isStarting || !view.Now.Before(charged) {
		return false
	}
	notes.WakeAt(charged)
	return true
}

// evictionCost ranks a droplet by the cost of losing it. canaries are the surplus canaries.
func evictionCost(p *draft.Pool, m *draft.Droplet, canaries []*draft.Droplet) int {
	const (
		waiting = iota
		gone
		rejectedAndNotWorking
		withheld
		healed
		notWorking
		rejected
		requested
		booting
		onTrial
		doubtful
		unproved
		broken
		superseded
		replaceable
		proved
		protected
	)
	switch {
	case m.Protected:
		return protected
	case m.State() == observe.Queued:
		return waiting
	case m.State() == observe.Gone:
		return gone
	case p.IsRejected(m) && !isInRotation(p, m):
		return rejectedAndNotWorking
	case p.IsRejected(m):
		return rejected
	case m.State() == observe.Creating:
		return requested
	case m.Phase == inventory.Booting && p.BootsEarly(m.Droplet):
		return withheld // it cannot take the place of one that is down
	case m.Phase == inventory.Booting:
		return booting // it will serve soon
	case p.View.Nodes.WasDown(m.Droplet), m.IsEjected():
		if p.HasReplacement(m.Droplet) { // if it stayed, it would be replaced again and again, and no limit on healing would count that
			return healed
		}
		return notWorking
	case m.IsOnTrial:
		return onTrial
	case p.View.Nodes.HasQuorum(m.Droplet, inventory.Down), p.View.Nodes.IsPartlyUnreachable(m.Droplet), p.View.IsFlapping(m.Droplet):
		return doubtful // it works only for some nodes, or intermittently
	case serving.IsFailing(p.View.State, m.Droplet):
		return doubtful
	}
	r := p.Rollout()
	isUnderWay := release.IsInProgress(r)
	isNew := isUnderWay && m.Generation == r.Generation
	isWaiting := !p.IsRolling() || p.Permit().KeepsOld
	switch {
	case slices.Contains(canaries, m):
		return unproved
	case isNew && !release.AwaitsCanary(r) && (isWaiting || !p.IsAvailable(m)):
		return unproved // it may be the reason for the wait
	case isNew:
		return proved
	case isUnderWay && p.Rank(m) == release.RankBroken:
		return broken
	case isUnderWay && p.Rank(m) == release.RankSuperseded:
		return superseded
	case isUnderWay, m.TemplateHash != "" && !draft.IsOfTemplate(m.Droplet, p.CurrentVariants()):
		return replaceable
	}
	return proved
}

// surplusCanaries returns the canaries above the target, for example after a scale-in.
func surplusCanaries(p *draft.Pool, target rollout.Target) (all []*draft.Droplet) {
	if target.Canaries == 0 {
		return nil
	}
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.Generation == p.Rollout().Generation {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *draft.Droplet) int { return draft.NewestFirst(a.Droplet, b.Droplet) })
	return all[:max(0, len(all)-target.Canaries)]
}

// surplusAbove returns the number of droplets above which the pool has a surplus. Old droplets that a resize no longer needs are not
// surplus: they leave as replaced ones.
func (demand Demand) surplusAbove(p *draft.Pool) int {
	desired, extra := p.Record().Desired, max(demand.target.Canaries, demand.target.Probes)
	if demand.target.ResizeFrom > desired && p.IsRolling() {
		extra = desired
	}
	return max(desired, demand.target.ResizeFrom) + max(demand.surge, min(extra, p.CountLatest(nil))) + countRestarting(p)
}

// clearScaleInAllowance clears the allowance once there is no surplus, and the restore mark once every droplet is recorded.
func clearScaleInAllowance(p *draft.Proposal) {
	pool := p.Record()
	if !pool.AcceptedRestore.IsZero() && !p.View.IsRestoreRecent(pool) {
		pool = p.EditPool()
		pool.AcceptedRestore = time.Time{}
	}
	if pool.ScaleInAllowance == 0 && pool.RestoredAt.IsZero() {
		return
	}
	c := p.Count()
	if c.Staying > max(0, pool.Desired)+p.CountAwaiting(p.HasOutage) {
		return
	}
	if pool.ScaleInAllowance > 0 {
		pool = p.EditPool()
		pool.ScaleInAllowance = 0
	}
	if pool.RestoredAt.IsZero() {
		return
	}
	if p.View.IsRestoreRecent(pool) {
		p.Notes.AwaitList(p.View.RestoredAt(pool))
		return
	}
	if len(p.Strays()) > 0 ||
		slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool { return m.Stored() == nil || m.IsStale(pool) }) {
		return
	}
	pool = p.EditPool()
	pool.RestoredAt = time.Time{}
	p.AddEvent(condition.PoolRecovered, "all droplets are recorded, and none is surplus")
}
