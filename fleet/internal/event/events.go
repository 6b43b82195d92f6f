package event

import (
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// Types of events in a droplet's life.
const (
	// DropletRequested is recorded when a hostname is reserved, before the create call.
	DropletRequested inventory.EventType = "droplet.requested"
	// DropletBooting is recorded when DigitalOcean has created a droplet, or a rollback starts a kept one.
	DropletBooting inventory.EventType = "droplet.booting"
	// DropletServing is recorded when a droplet is healthy on a quorum of nodes and receives traffic, or a draining
	// droplet returns to service.
	DropletServing inventory.EventType = "droplet.serving"
	// DropletDraining is recorded when a droplet stops receiving new sessions.
	DropletDraining inventory.EventType = "droplet.draining"
	// DropletKept is recorded when a replaced droplet is removed from HAProxy and kept for a rollback.
	DropletKept inventory.EventType = "droplet.kept"
	// DropletDeleting is recorded when a droplet is removed from HAProxy before deletion, or is no longer kept.
	DropletDeleting inventory.EventType = "droplet.deleting"
	// DropletDeleted is recorded when DigitalOcean confirms a deletion.
	DropletDeleted inventory.EventType = "droplet.deleted"
	// DropletAdopted is recorded when an existing droplet is adopted into its pool.
	DropletAdopted inventory.EventType = "droplet.adopted"
	// DropletEjected is recorded when an outlier is temporarily ejected: it passes health checks but performs far
	// worse than its pool.
	DropletEjected inventory.EventType = "droplet.ejected"
	// DropletReadmitted is recorded when an ejected droplet returns to rotation.
	DropletReadmitted inventory.EventType = "droplet.readmitted"
	// DropletDied is recorded when a droplet disappears before or soon after it starts serving. It counts as a pool
	// failure.
	DropletDied inventory.EventType = "droplet.died"
)

// Types of conditions of a droplet.
const (
	// DropletRefused is a condition: DigitalOcean rejected a deletion, or the droplet is a load balancer.
	// Severity: warning. Fix: Correct the cause in the message.
	DropletRefused inventory.EventType = "droplet.refused"
	// DropletProtected is a condition: deletion protection keeps a droplet.
	// Severity: warning. Fix: Allow its deletion with doproxy droplet unprotect NAME.
	DropletProtected inventory.EventType = "droplet.protected"
	// BatchFailed is a condition: bulk deletion failed, so droplets are deleted one by one.
	// Severity: info. Fix: None needed.
	BatchFailed inventory.EventType = "batch.failed"
	// DropletServed is a condition: a deletion waits because a node's HAProxy still runs its pre-migration configuration.
	// Severity: warning. Fix: Finish the migration. doproxy status shows what the node waits for.
	DropletServed inventory.EventType = "droplet.served"
	// DropletUnhealthy is a condition: an adopted or protected droplet did not become healthy.
	// Severity: warning. Fix: Repair it, or run doproxy droplet delete NAME. A protected droplet needs doproxy droplet unprotect NAME first.
	DropletUnhealthy inventory.EventType = "droplet.unhealthy"
	// CheckFailing is a condition: a new droplet fails its health check, for example with connection refused or an HTTP status. It clears when
	// the application has started.
	// Severity: info. Fix: If it lasts, check the application, backend.port and backend.health_path.
	CheckFailing inventory.EventType = "pool.check_failing"
	// DropletUntagged is a condition: a droplet's missing tag is being restored.
	// Severity: info. Fix: None needed.
	DropletUntagged inventory.EventType = "droplet.untagged"
	// DropletUnaddressed is a condition: DigitalOcean's list omits private addresses. HAProxy keeps the known ones.
	// Severity: warning. Fix: None needed.
	DropletUnaddressed inventory.EventType = "droplet.unaddressed"
	// DropletInvalid is a condition: DigitalOcean returned invalid values, which are ignored.
	// Severity: warning. Fix: None needed.
	DropletInvalid inventory.EventType = "droplet.invalid"
	// DropletStranger is a condition: a droplet has the cluster's tag but no known pool. It is ignored.
	// Severity: warning. Fix: Remove the cluster's tag from it, or delete it.
	DropletStranger inventory.EventType = "droplet.stranger"
	// DropletRenamed is a condition: a droplet was renamed at DigitalOcean.
	// Severity: warning. Fix: Rename it back, or replace it.
	DropletRenamed inventory.EventType = "droplet.renamed"
	// DropletDuplicate is a condition: a droplet duplicates a recorded droplet's name and is deleted.
	// Severity: info. Fix: None needed.
	DropletDuplicate inventory.EventType = "droplet.duplicate"
	// DropletOff is a condition: a serving droplet is powered off. It is powered on or replaced according to healing.powered_off.
	// Severity: warning. Fix: If that is none, or the droplet is protected, power it on.
	DropletOff inventory.EventType = "droplet.off"
	// DropletResized is a condition: a droplet's size changed.
	// Severity: warning. Fix: Accept it with doproxy verify --repair.
	DropletResized inventory.EventType = "droplet.resized"
	// DropletMoved is a condition: a droplet's region changed.
	// Severity: warning. Fix: Accept it with doproxy verify --repair.
	DropletMoved inventory.EventType = "droplet.moved"
	// DropletRetagged is a condition: a droplet has another pool's tag.
	// Severity: warning. Fix: Remove the tag, or replace the droplet.
	DropletRetagged inventory.EventType = "droplet.retagged"
	// TokenRejected is a condition: DigitalOcean rejects the API token, so failover, healing and scaling do not work.
	// Severity: critical. Fix: Create a new token, and run doproxy cluster rotate-token.
	TokenRejected inventory.EventType = "token.rejected"
	// TagLost is a condition: the cluster's tag was deleted and is being restored on all droplets.
	// Severity: warning. Fix: None needed.
	TagLost inventory.EventType = "tag.lost"
)

// ParameterNodes are the nodes that a condition waits for, separated by commas.
const ParameterNodes = "nodes"

// ParameterVariant is the variant of a pool's template that a condition is about.
const ParameterVariant = "variant"

// Parameters of the events of imports.
const (
	// ParameterDropletID is DigitalOcean's ID of the droplet.
	ParameterDropletID = "droplet_id"
	// ParameterReason is why the droplet was not imported.
	ParameterReason = "reason"
	// ParameterMissing is "true" if DigitalOcean has no such droplet, otherwise "false".
	ParameterMissing = "missing"
)

// Types of events and conditions of imports.
const (
	// ImportRefused is recorded when a droplet cannot be imported.
	ImportRefused inventory.EventType = "import.refused"
	// ImportUnconfirmed is recorded when an import needs confirmation because the droplet lacks the pool's tag.
	ImportUnconfirmed inventory.EventType = "import.unconfirmed"
	// ImportWaiting is a condition: an imported droplet's name is already in use.
	// Severity: warning. Fix: Rename it at DigitalOcean.
	ImportWaiting inventory.EventType = "import.waiting"
)

// Parameters has the names of the parameters of each type that has some.
var Parameters = map[inventory.EventType][]string{
	DrainWaiting:      {ParameterNodes},
	ImportRefused:     {ParameterDropletID, ParameterMissing, ParameterReason},
	ImportUnconfirmed: {ParameterDropletID, ParameterMissing, ParameterReason},
	VariantRefused:    {ParameterVariant},
}

// Types of events and conditions of a pool.
const (
	// PoolMissing is a condition: droplets belong to a pool without a record. They are ignored.
	// Severity: warning. Fix: Apply the pool's file, or delete the droplets.
	PoolMissing inventory.EventType = "pool.missing"
	// PoolRefused is recorded when DigitalOcean rejects a create. It counts as a pool failure.
	PoolRefused inventory.EventType = "pool.refused"
	// VariantRefused is a condition: DigitalOcean rejects a variant. Other available variants are used until a retry succeeds.
	// Severity: warning. Fix: None needed.
	VariantRefused inventory.EventType = "variant.refused"
	// PricesOld is a condition: the cheapest variant is selected with stale prices.
	// Severity: info. Fix: None needed.
	PricesOld inventory.EventType = "variant.prices"
	// Rebalanced is recorded when a rebalance completes.
	Rebalanced inventory.EventType = "pool.rebalanced"
	// RebalanceWaiting is a condition: a regional outage delays a rebalance.
	// Severity: warning. Fix: None needed.
	RebalanceWaiting inventory.EventType = "rebalance.waiting"
	// VariantsRefused is a condition: creates wait because no variant is available.
	// Severity: warning. Fix: Wait, or add variants with other sizes or regions.
	VariantsRefused inventory.EventType = "variant.none"
	// RegionOutage is an event and a condition: all of a pool's droplets in one region are unreachable, while most others are up. They are
	// kept, and replacements are created in other regions.
	// Severity: warning. Fix: Check DigitalOcean's status page and the load balancers' connectivity.
	RegionOutage inventory.EventType = "region.outage"
	// RegionBack is an event and a condition: a region is reachable again. Replacements elsewhere are kept until it is stable.
	// Severity: info. Fix: None needed.
	RegionBack inventory.EventType = "region.back"
	// RegionRecovered is recorded when a recovered region returns to normal use.
	RegionRecovered inventory.EventType = "region.recovered"
	// PoolUnhealthy is recorded when a new droplet is deleted for not becoming healthy in time. It counts as a pool
	// failure.
	PoolUnhealthy inventory.EventType = "pool.unhealthy"
	// PoolStopped is a condition: creates stopped after repeated failures.
	// Severity: warning. Fix: Fix the cause, then run doproxy apply -f FILE or doproxy resume pools/NAME.
	PoolStopped inventory.EventType = "pool.stopped"
	// PoolRebuilt is recorded when a pool is rebuilt from droplet tags. Apply its spec.
	PoolRebuilt inventory.EventType = "pool.rebuilt"
	// PoolRecovered is recorded when all droplets are accounted for after a store restore.
	PoolRecovered inventory.EventType = "pool.recovered"
)

// Types of events and conditions of droplets that are replaced.
const (
	// Healing is a condition: unhealthy droplets are being replaced.
	// Severity: warning. Fix: None needed.
	Healing inventory.EventType = "healing.replacing"
	// HealingHeld is a condition: healing is suspended: over half of the pool is down, which points to the application or its health check, or
	// an unresponsive node may still see a droplet as healthy.
	// Severity: warning. Fix: See doproxy droplet list for the health check results.
	HealingHeld inventory.EventType = "healing.held"
	// HealingRepeated is a condition: replacements keep failing, so the next is delayed.
	// Severity: warning. Fix: Find out why they fail, then run doproxy droplet delete NAME.
	HealingRepeated inventory.EventType = "healing.repeated"
	// Ejected is a condition: outliers are temporarily out of rotation.
	// Severity: warning. Fix: Check the application's log on the droplet.
	Ejected inventory.EventType = "healing.ejected"
	// OutliersLeft is a condition: outliers cannot be ejected and still receive traffic.
	// Severity: warning. Fix: Check the application's log on the droplet.
	OutliersLeft inventory.EventType = "healing.outliers"
	// RolloutStalled is a condition: a rollout is stalled.
	// Severity: warning. Fix: See doproxy rollout status POOL.
	RolloutStalled inventory.EventType = "rollout.stalled"
)

// Types of events and conditions of a changed backend, which one node runs before the others.
const (
	// BackendStaged is recorded when a backend change is staged on one node.
	BackendStaged inventory.EventType = "backend.staged"
	// BackendConfirmed is recorded when a backend change is applied to all nodes.
	BackendConfirmed inventory.EventType = "backend.confirmed"
	// BackendReverted is a condition: a backend change failed on the first node and was rolled back.
	// Severity: warning. Fix: Correct the backend and apply it again.
	BackendReverted inventory.EventType = "backend.reverted"
	// RoutesPending is a condition: hosts or paths stay with their previous pool until the new one is serving.
	// Severity: info. Fix: None needed.
	RoutesPending inventory.EventType = "route.pending"
	// RoutesMoved is recorded when pending hosts and paths move to their new pool.
	RoutesMoved inventory.EventType = "route.moved"
)

// Types of events and conditions of nodes, as the leader sees them.
const (
	// NodeSilent is a condition: a node is unresponsive. Its HAProxy may still be serving.
	// Severity: critical. Fix: Start its agent, or run doproxy node delete NODE if it is permanently gone.
	NodeSilent inventory.EventType = "node.silent"
	// DrainWaiting is a condition: deletions wait up to policy.drain_deadline because an unresponsive node may still route to the droplets.
	// Severity: warning. Fix: Start its agent, or run doproxy node delete NODE if it is permanently gone.
	DrainWaiting inventory.EventType = "drain.waiting"
	// NodeBack is recorded when an unresponsive node reports again.
	NodeBack inventory.EventType = "node.back"
)

// Types of conditions of the leader's planner, and of the limits that it keeps.
const (
	// Paused is a condition: all cloud changes are paused.
	// Severity: warning. Fix: Run doproxy resume.
	Paused inventory.EventType = "fleet.paused"
	// Held is a condition: the leader does not act on suspicious state, such as a wiped store.
	// Severity: warning. Fix: Correct the cause in the message.
	Held inventory.EventType = "fleet.held"
	// ClockSet is a condition: the leader's clock jumped. Timestamps adjust gradually.
	// Severity: info. Fix: None needed.
	ClockSet inventory.EventType = "clock.set"
	// LimitMax is a condition: the pool's max blocks creates.
	// Severity: warning. Fix: Raise it, or lower the desired size.
	LimitMax inventory.EventType = "limit.max"
	// LimitAccount is a condition: the account has reached its droplet limit, and the pool's creates wait for a missing load balancer.
	// Severity: warning. Fix: Request a higher limit from DigitalOcean, or delete other droplets.
	LimitAccount inventory.EventType = "limit.account"
	// LimitDroplets is a condition: limits.droplets blocks creates.
	// Severity: warning. Fix: Raise it, or lower the desired size.
	LimitDroplets inventory.EventType = "limit.droplets"
	// LimitCostHourly is a condition: limits.cost_hourly blocks creates.
	// Severity: warning. Fix: Raise it, or lower the desired size.
	LimitCostHourly inventory.EventType = "limit.cost_hourly"
	// LimitCreatesHourly is a condition: limits.creates_hourly blocks creates.
	// Severity: warning. Fix: Wait, or raise the limit.
	LimitCreatesHourly inventory.EventType = "limit.creates_hourly"
	// LimitLeavePercent is a condition: limits.leave_percent delays removals.
	// Severity: info. Fix: Wait, or raise the limit.
	LimitLeavePercent inventory.EventType = "limit.leave_percent"
	// BudgetDelete is a condition: the API rate limit delays deletes.
	// Severity: info. Fix: None needed.
	BudgetDelete inventory.EventType = "budget.delete"
	// BudgetCreate is a condition: creates wait because the remaining API rate limit is reserved for urgent calls.
	// Severity: info. Fix: None needed.
	BudgetCreate inventory.EventType = "budget.create"
	// BudgetPoll is a condition: polling waits because the remaining API rate limit is reserved for urgent calls.
	// Severity: info. Fix: None needed.
	BudgetPoll inventory.EventType = "budget.poll"
)

// Types of the differences that doproxy verify finds between the inventory and DigitalOcean.
const (
	// DropletMissing is a difference: a recorded droplet is missing from DigitalOcean's list.
	DropletMissing inventory.EventType = "droplet.missing"
	// DropletChanged is a difference: a droplet does not match its record.
	DropletChanged inventory.EventType = "droplet.changed"
	// DropletUnrecorded is a difference: a droplet of the cluster has no record.
	DropletUnrecorded inventory.EventType = "droplet.unrecorded"
	// PoolUnknown is a difference: a droplet's pool tag is missing or unknown.
	PoolUnknown inventory.EventType = "pool.unknown"
	// RecordUnreadable is a condition and a difference: a record cannot be read. Its last good version stays in use.
	// Severity: warning. Fix: Repair or delete the record.
	RecordUnreadable inventory.EventType = "record.unreadable"
	// MoreDifferences is a difference: only the first 500 are listed.
	MoreDifferences inventory.EventType = "more"
)

// OfPhase returns the event type for entering a phase.
func OfPhase(phase inventory.Phase) inventory.EventType {
	return inventory.EventType("droplet." + string(phase))
}

// OfBudget returns the condition type for delayed calls of a class.
func OfBudget(c cloud.Class) inventory.EventType {
	return inventory.EventType("budget." + c.String())
}
