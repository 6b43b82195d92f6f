package fleet

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/calls"
	"github.com/doproxy/doproxy/fleet/internal/capacity"
	"github.com/doproxy/doproxy/fleet/internal/disrupt"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/health"
	"github.com/doproxy/doproxy/fleet/internal/lifecycle"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/inventory"
)

// Plan decides the next actions for all droplets. It is pure: equal inputs give equal decisions, and the input is not modified.
//
// Each stage is a package below internal. A stage reads a version of a pool and returns its findings and a proposal, which becomes the next
// version. Conditions and wake-up times go to the notes, and cloud calls to the queue.
func Plan(in Input) Decision {
	view := in.view()
	notes := draft.NewNotes(view.Now)
	if !isTrusted(in.State, in.UID) {
		reportUntrusted(in.State, in.UID, notes)
		return Decision{Conditions: notes.SortedConditions()}
	}
	queue := calls.NewQueue(view, notes, in.Budget, in.shares)

	observed := observe.Survey(view, in.needsAllDroplets)
	members := health.UpdateMembers(view, notes)
	reconciled := lifecycle.Reconcile(view, observed, notes, queue, in.evidence.Watches())
	pools := reconciled.Pools
	usage := capacity.Measure(view, pools, observed.Strays)

	// All pools shrink before any grows, because deletes have the first claim on the API budget.
	plans := make([]poolPlan, len(pools))
	for i := range pools {
		pool, plan := assess(pools[i].Expand(), &in.evidence, usage, queue)
		plan.removals = plan.demand.ProposeRemovals(pool, plan.health, usage, pools)
		deferred, evictions := disrupt.Admit(pool, rollout.SpareOld(pool, plan.removals.Candidates))
		plan.obstacles = rollout.Obstacles{DeferredRemovals: deferred, UnresponsiveNodes: reconciled.DrainBlockers[pool.Name()]}
		pools[i], plans[i] = pool.With(evictions), plan
	}
	queue.AdmitWrites(pools)
	limits := make([]capacity.Limit, len(pools))
	for _, i := range growthOrder(pools, plans) {
		pools[i], limits[i] = grow(pools[i], plans[i], usage, queue)
	}
	pools = capacity.MakeRoom(view, pools, limits, usage)
	queue.AdmitReads(pools)

	swaps := rollout.CompleteSwaps(pools, &in.evidence)

	verified, differences := verify(view, notes, reconciled.IsInvestigating)
	reportQuarantine(view, notes)
	reportPauses(view, notes)
	reportClock(view, notes)
	return Decision{
		Groups: slices.Concat(members, reconciled.Rebuilt, queue.Groups, draft.Transactions(pools), swaps),

		Deletes: queue.Deletes, BatchSteps: queue.BatchSteps, Adopts: queue.Adopts, PowerOns: queue.PowerOns,
		Gets: queue.Gets, List: queue.List, Prices: queue.Prices, SSHKeys: queue.SSHKeys,

		Next: notes.Next, Conditions: notes.SortedConditions(), Verified: verified, Differences: differences,
		Usage: usage.Report(pools), counted: true, listTrust: view.ListTrust, unrecorded: observed.Unrecorded, waits: notes.Waits,
	}
}

// needsAllDroplets reports whether a stage has work in a pool that involves its steady droplets too.
func (in *Input) needsAllDroplets(pool *inventory.Pool) bool {
	return in.inspectAll ||
		lifecycle.NeedsAllDroplets(pool) ||
		health.NeedsAllDroplets(pool) ||
		rollout.NeedsAllDroplets(in.State, pool) ||
		capacity.NeedsAllDroplets(pool)
}

// poolPlan carries the results of a pool's stages until it is the pool's turn to grow.
type poolPlan struct {
	health    health.Status
	target    rollout.Target
	progress  rollout.Progress
	demand    capacity.Demand
	removals  capacity.Removals
	obstacles rollout.Obstacles
}

// assess runs the stages that determine which droplets a pool needs.
func assess(pool *draft.Pool, evidence *rollout.Evidence, usage *capacity.Usage, queue *calls.Queue) (*draft.Pool, poolPlan) {
	if pool.IsQuarantined() {
		return pool, poolPlan{}
	}
	pool = pool.With(rollout.Wake(pool))
	pool = pool.With(capacity.UpdateVariants(pool, usage))

	status, proposal := health.Assess(pool)
	pool = pool.With(proposal)
	pool = pool.With(health.Eject(pool, status, rollout.Size(pool)))

	target, proposal := rollout.Evaluate(pool, evidence, capacity.IsAtLimit(pool, usage))
	pool = pool.With(proposal)
	pool = pool.With(capacity.Restore(pool, target))
	pool = pool.With(capacity.ReuseLast(pool)) // before the demand, so that a droplet that returns makes no other one surplus

	demand := capacity.NewDemand(target)
	if capacity.CanReplace(pool) {
		repairs := health.ProposeRepairs(pool, status)
		queue.PowerOn(repairs.PowerOn)
		demand, proposal = demand.Replace(pool, slices.Concat(repairs.Replace, target.ProposeOutdated(pool)), status, usage)
		pool = pool.With(proposal)
	}

	progress, proposal := rollout.Advance(pool, evidence)
	return pool.With(proposal), poolPlan{health: status, target: target, progress: progress, demand: demand}
}

// growthOrder returns the order in which pools use the shared limits. Those below their size go first, so that no surge takes the place of
// a droplet that died.
func growthOrder(pools []*draft.Pool, plans []poolPlan) []int {
	var short, others []int
	for i, pool := range pools {
		if plans[i].demand.IsShort(pool) {
			short = append(short, i)
		} else {
			others = append(others, i)
		}
	}
	return append(short, others...)
}

// grow creates what a pool lacks, and reports what it still waits for.
func grow(pool *draft.Pool, plan poolPlan, usage *capacity.Usage, queue *calls.Queue) (*draft.Pool, capacity.Limit) {
	limit, proposal := plan.demand.Grow(pool, plan.removals, usage, queue)
	pool = pool.With(proposal)

	plan.obstacles.Limit, plan.obstacles.LimitFix = limit.Reason, limit.Fix
	rollout.ReportStalled(pool, plan.progress, plan.obstacles)
	rollout.Report(pool)
	disrupt.ReportDeferred(pool, plan.obstacles.DeferredRemovals)
	health.ReportFailingChecks(pool)
	return pool, limit
}
