package lifecycle

import (
	"github.com/doproxy/doproxy/fleet/internal/calls"
	"github.com/doproxy/doproxy/fleet/internal/capacity"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Result is the outcome of Reconcile.
type Result struct {
	// Pools are the updated pools, in the order of the fleet's.
	Pools []*draft.Pool
	// Rebuilt are the transactions that create pools from tags.
	Rebuilt []draft.Group
	// DrainBlockers are the unresponsive nodes that delay drains, by pool.
	DrainBlockers map[string][]string
	// IsInvestigating means that the list is suspect and GETs have not yet shown why.
	IsInvestigating bool
}

// Reconcile updates the records of an observed fleet, and requests the lookups, tags and deletes that this takes. watches are those of
// the pools whose new droplets are judged.
func Reconcile(view *observe.View, fleet *observe.Fleet, notes *draft.Notes, queue *calls.Queue, watches map[string]*release.Watch) Result {
	rc := reconciler{view: view, notes: notes, calls: queue, fleet: fleet}
	for _, observed := range fleet.Pools {
		pr := &poolReconciler{
			view: view, notes: notes, calls: queue, pool: draft.NewPool(view, notes, observed).Propose(), rejectedVariants: map[string]bool{},
			watch: watches[observed.Record.Name],
		}
		for i, m := range pr.pool.Droplets() {
			pr.advance(m, observed.Droplets[i])
		}
		pr.applyChanges()
		rc.pools = append(rc.pools, pr)
	}
	isExplained := rc.reviewMissing()
	rc.reportInvalidEntries(rc.reviewStrays())

	result := Result{Rebuilt: rc.rebuildPools(), DrainBlockers: map[string][]string{}}
	result.IsInvestigating = view.ListTrust == observe.ListSuspect && !isExplained
	for _, pr := range rc.pools {
		if !pr.pool.IsQuarantined() {
			pr.updatePool()
		}
		pr.reportBlockedDrains()
		result.Pools = append(result.Pools, pr.pool.Pool)
		result.DrainBlockers[pr.pool.Name()] = pr.drains.nodes
	}
	return result
}

// NeedsAllDroplets reports whether a pool's records are being restored, or its failure streak waits for any droplet to survive.
func NeedsAllDroplets(pool *inventory.Pool) bool {
	return !pool.RestoredAt.IsZero() || pool.EarlyDeath != ""
}

// reconciler handles what concerns all pools together.
type reconciler struct {
	view  *observe.View
	notes *draft.Notes
	calls *calls.Queue
	fleet *observe.Fleet
	pools []*poolReconciler
}

// poolReconciler advances one pool's droplets, and collects the findings that are judged for the pool as a whole.
type poolReconciler struct {
	view  *observe.View
	notes *draft.Notes
	calls *calls.Queue
	pool  *draft.Proposal
	watch *release.Watch // may be nil

	listed           listFindings
	streak           streakUpdate
	drains           blockedDrains
	rejectedVariants map[string]bool
}

// listFindings are the ways in which the list disagrees with a pool's records.
type listFindings struct {
	missing     []*draft.Droplet
	changes     []change
	unaddressed []string
	drifts      []drift
	invalid     []invalidEntry
}

// updatePool updates the pool's own record, after its droplets have advanced.
func (pr *poolReconciler) updatePool() {
	p := pr.pool
	correctTimestamps(p)
	pr.updateFailures()
	pr.importDroplets()
	pruneRemovals(p)
	applyKnownOrdinals(p)
	for _, m := range p.Droplets() {
		capacity.CorrectCreateCount(p, m)
	}
}
