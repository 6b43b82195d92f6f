package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// Rejections says which droplets of a pool run a release that failed or was rolled back. They are removed before any that works.
type Rejections struct {
	// byHash has the generation from which on the droplets of a template are rejected.
	byHash    map[string]int64
	areTrials bool

	// These are set during a rollout.
	stableHashes   []string
	isStableBroken bool
	restarts       []int64 // the generations of restarts that were superseded before they finished
}

// RejectionsOf returns the rejections of a pool. The latest generation with a template decides, so deploying it again accepts it again.
// r may be nil.
func RejectionsOf(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) Rejections {
	rejections := Rejections{byHash: map[string]int64{}, areTrials: AreReplacementsStopped(r)}
	if r == nil {
		return rejections
	}
	if IsInProgress(r) {
		rejections.stableHashes = stableHashes(st, r)
		rejections.isStableBroken = r.IsStableBroken
		rejections.restarts = unfinishedRestarts(st, r)
	}

	hasCompleted := map[string]bool{}
	for _, g := range slices.Backward(st.PoolGenerations(p.Name)) {
		isRejected := IsRejected(st, g) || isRejectedInSource(st, g)
		if g.Number == r.Generation {
			isRejected = hasFailed(st, p, r)
		}
		for _, hash := range g.Template.Hashes() {
			switch {
			case !isRejected:
				delete(rejections.byHash, hash)
				hasCompleted[hash] = hasCompleted[hash] || !g.Completed.IsZero()
			case g.Trigger == inventory.TriggerRestart && hasCompleted[hash]: // the droplets from before it work
				rejections.byHash[hash] = g.Number
			default:
				rejections.byHash[hash] = 0
			}
		}
	}
	return rejections
}

func unfinishedRestarts(st *inventory.State, r *inventory.Rollout) (numbers []int64) {
	for _, g := range st.PoolGenerations(r.Pool) {
		isSuperseded := r.Stable < g.Number && g.Number < r.Generation
		if isSuperseded && g.Trigger == inventory.TriggerRestart {
			numbers = append(numbers, g.Number)
		}
	}
	return numbers
}

// hasFailed reports whether a pool's latest release has failed, in the pool or in the source that holds it. A resume ends that.
func hasFailed(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) bool {
	state := StateWith(st, p, r)
	source := st.Pools.Get(p.Template.Source())
	if state == Held && source != nil {
		return StateOf(st, source) == Failed
	}
	return state == Failed
}

// Has reports whether a droplet is rejected.
func (r Rejections) Has(d *inventory.Droplet) bool {
	if r.areTrials && d.IsOnTrial {
		return true
	}
	from, isRejected := r.byHash[d.TemplateHash]
	return isRejected && d.Generation >= from
}

// HasNotPassed reports whether the rollout that a droplet last served for failed, was rolled back, or was superseded before its verdict.
// Unlike Rejections.Has, it stays true when that release is deployed again.
func HasNotPassed(st *inventory.State, d *inventory.Droplet) bool {
	g := st.Generation(d.Pool, d.Generation)
	return g != nil && (g.Completed.IsZero() || IsRejected(st, g))
}

// FailedItsClients reports whether the guard has rejected a droplet's release, for the requests or probes of its own pool.
func FailedItsClients(st *inventory.State, d *inventory.Droplet) bool {
	g := st.Generation(d.Pool, d.Generation)
	return g != nil && Reason(g.FailureReason).IsOfGuard() && FailedPool(g) == d.Pool
}

// isRejectedInSource reports whether a linked pool's generation has a release that its source has since rejected.
func isRejectedInSource(st *inventory.State, g *inventory.Generation) bool {
	for _, shared := range st.PoolGenerations(g.Template.Source()) { // the newest first
		if Same(shared.Template.Container, g.Template.Container) {
			return IsRejected(st, shared)
		}
	}
	return false
}

// Rank is what the records say about the release of a droplet that a rollout replaces.
type Rank int

// The ranks, from the lowest.
const (
	RankRejected   Rank = iota // or a replacement that has not passed its trial
	RankBroken                 // the stable release, if it fails its clients
	RankSuperseded             // a release whose rollout did not finish
	RankStable
)

// Rank returns the rank of a droplet that does not have the latest template.
func (r Rejections) Rank(d *inventory.Droplet) Rank {
	isStable := d.TemplateHash == "" || slices.Contains(r.stableHashes, d.TemplateHash)
	switch {
	case r.Has(d), d.IsOnTrial:
		return RankRejected
	case !isStable, slices.Contains(r.restarts, d.Generation):
		return RankSuperseded
	case r.isStableBroken:
		return RankBroken
	}
	return RankStable
}

// Worth orders the droplets that a rollout replaces. A healthy one stays for as long as one that is worth less does. What clients get now
// counts for more than the rank, because a superseded release was never judged, and a broken one may have recovered.
func (r Rejections) Worth(st *inventory.State, d *inventory.Droplet) int {
	rank := r.Rank(d)
	if rank == RankRejected || serving.IsFailing(st, d) {
		return int(rank)
	}
	return int(RankStable + rank)
}

// IsSurge reports whether unfinished rollouts account for a surplus droplet, so that the scale-in guard need not hold it. Several of them
// can add more droplets than the pool has. r may be nil.
func IsSurge(p *inventory.Pool, r *inventory.Rollout, d *inventory.Droplet, rank Rank) bool {
	switch {
	case !IsInProgress(r):
		return false
	case d.Adopted, !p.RestoredAt.IsZero(): // records were lost
		return false
	case r.PeakSize == 0, p.Desired < r.PeakSize: // the size may have fallen without a request
		return false
	}
	return rank == RankRejected || rank == RankSuperseded
}
