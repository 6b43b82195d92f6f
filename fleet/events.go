package fleet

import "github.com/doproxy/doproxy/internal/model/condition"

// Types of events, conditions and differences. docs/events.md describes each.
const (
	EventDropletRequested  = condition.DropletRequested
	EventDropletBooting    = condition.DropletBooting
	EventDropletServing    = condition.DropletServing
	EventDropletDraining   = condition.DropletDraining
	EventDropletDeleting   = condition.DropletDeleting
	EventDropletDeleted    = condition.DropletDeleted
	EventDropletAdopted    = condition.DropletAdopted
	EventDropletEjected    = condition.DropletEjected
	EventDropletReadmitted = condition.DropletReadmitted
	EventDropletDied       = condition.DropletDied

	EventDropletRefused     = condition.DropletRefused
	EventDropletProtected   = condition.DropletProtected
	EventBatchFailed        = condition.BatchFailed
	EventDropletServed      = condition.DropletServed
	EventDropletUnhealthy   = condition.DropletUnhealthy
	EventCheckFailing       = condition.PoolCheckFailing
	EventDropletUntagged    = condition.DropletUntagged
	EventDropletUnaddressed = condition.DropletUnaddressed
	EventDropletInvalid     = condition.DropletInvalid
	EventDropletStranger    = condition.DropletStranger
	EventDropletRenamed     = condition.DropletRenamed
	EventDropletDuplicate   = condition.DropletDuplicate
	EventDropletOff         = condition.DropletOff
	EventDropletResized     = condition.DropletResized
	EventDropletMoved       = condition.DropletMoved
	EventDropletRetagged    = condition.DropletRetagged
	EventTokenRejected      = condition.TokenRejected
	EventTagLost            = condition.TagLost

	EventImportRefused     = condition.ImportRefused
	EventImportUnconfirmed = condition.ImportUnconfirmed
	EventImportWaiting     = condition.ImportWaiting

	EventPoolMissing      = condition.PoolMissing
	EventPoolRefused      = condition.PoolRefused
	EventVariantRefused   = condition.VariantRefused
	EventPricesOld        = condition.VariantPrices
	EventRebalanced       = condition.PoolRebalanced
	EventRebalanceWaiting = condition.RebalanceWaiting
	EventVariantsRefused  = condition.VariantNone
	EventRegionOutage     = condition.RegionOutage
	EventRegionBack       = condition.RegionBack
	EventRegionRecovered  = condition.RegionRecovered
	EventPoolUnhealthy    = condition.PoolUnhealthy
	EventPoolStopped      = condition.PoolStopped
	EventPoolRebuilt      = condition.PoolRebuilt
	EventPoolRecovered    = condition.PoolRecovered

	EventHealing             = condition.HealingReplacing
	EventHealingHeld         = condition.HealingHeld
	EventHealingRepeated     = condition.HealingRepeated
	EventEjected             = condition.HealingEjected
	EventOutliersLeft        = condition.HealingOutliers
	EventRolloutComplete     = condition.RolloutComplete
	EventRolloutPassed       = condition.RolloutPassed
	EventRolloutReverted     = condition.RolloutReverted
	EventRolloutInconclusive = condition.RolloutInconclusive
	EventRolloutFailed       = condition.RolloutFailed
	EventRolloutStalled      = condition.RolloutStalled

	EventBackendStaged    = condition.BackendStaged
	EventBackendConfirmed = condition.BackendConfirmed
	EventBackendReverted  = condition.BackendReverted
	EventRoutesPending    = condition.RoutePending
	EventRoutesMoved      = condition.RouteMoved

	EventNodeSilent   = condition.NodeSilent
	EventDrainWaiting = condition.DrainWaiting
	EventNodeBack     = condition.NodeBack

	EventPaused             = condition.FleetPaused
	EventHeld               = condition.FleetHeld
	EventClockSet           = condition.ClockSet
	EventLimitMax           = condition.LimitMax
	EventLimitDroplets      = condition.LimitDroplets
	EventLimitCostHourly    = condition.LimitCostHourly
	EventLimitCreatesHourly = condition.LimitCreatesHourly
	EventLimitLeavePercent  = condition.LimitLeavePercent
	EventBudgetDelete       = condition.BudgetDelete
	EventBudgetCreate       = condition.BudgetCreate
	EventBudgetPoll         = condition.BudgetPoll

	EventDropletMissing    = condition.DropletMissing
	EventDropletChanged    = condition.DropletChanged
	EventDropletUnrecorded = condition.DropletUnrecorded
	EventPoolUnknown       = condition.PoolUnknown
	EventRecordUnreadable  = condition.RecordUnreadable
	EventMoreDifferences   = condition.MoreDifferences
)

// Names of event parameters.
const (
	ParameterNodes     = condition.ParameterNodes
	ParameterVariant   = condition.ParameterVariant
	ParameterDropletID = condition.ParameterDropletID
	ParameterReason    = condition.ParameterReason
	ParameterMissing   = condition.ParameterMissing
)

// EventParameters lists the parameters of each type that has any.
var EventParameters = condition.ParametersOf("drain", "import", "variant")
