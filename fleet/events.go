package fleet

import (
	"github.com/doproxy/doproxy/fleet/internal/event"
	"github.com/doproxy/doproxy/internal/model/release"
)

// Types of events, conditions and differences. docs/events.md describes each.
const (
	EventDropletRequested  = event.DropletRequested
	EventDropletBooting    = event.DropletBooting
	EventDropletServing    = event.DropletServing
	EventDropletDraining   = event.DropletDraining
	EventDropletDeleting   = event.DropletDeleting
	EventDropletDeleted    = event.DropletDeleted
	EventDropletAdopted    = event.DropletAdopted
	EventDropletEjected    = event.DropletEjected
	EventDropletReadmitted = event.DropletReadmitted
	EventDropletDied       = event.DropletDied

	EventDropletRefused     = event.DropletRefused
	EventDropletProtected   = event.DropletProtected
	EventBatchFailed        = event.BatchFailed
	EventDropletServed      = event.DropletServed
	EventDropletUnhealthy   = event.DropletUnhealthy
	EventCheckFailing       = event.CheckFailing
	EventDropletUntagged    = event.DropletUntagged
	EventDropletUnaddressed = event.DropletUnaddressed
	EventDropletInvalid     = event.DropletInvalid
	EventDropletStranger    = event.DropletStranger
	EventDropletRenamed     = event.DropletRenamed
	EventDropletDuplicate   = event.DropletDuplicate
	EventDropletOff         = event.DropletOff
	EventDropletResized     = event.DropletResized
	EventDropletMoved       = event.DropletMoved
	EventDropletRetagged    = event.DropletRetagged
	EventTokenRejected      = event.TokenRejected
	EventTagLost            = event.TagLost

	EventImportRefused     = event.ImportRefused
	EventImportUnconfirmed = event.ImportUnconfirmed
	EventImportWaiting     = event.ImportWaiting

	EventPoolMissing      = event.PoolMissing
	EventPoolRefused      = event.PoolRefused
	EventVariantRefused   = event.VariantRefused
	EventPricesOld        = event.PricesOld
	EventRebalanced       = event.Rebalanced
	EventRebalanceWaiting = event.RebalanceWaiting
	EventVariantsRefused  = event.VariantsRefused
	EventRegionOutage     = event.RegionOutage
	EventRegionBack       = event.RegionBack
	EventRegionRecovered  = event.RegionRecovered
	EventPoolUnhealthy    = event.PoolUnhealthy
	EventPoolStopped      = event.PoolStopped
	EventPoolRebuilt      = event.PoolRebuilt
	EventPoolRecovered    = event.PoolRecovered

	EventHealing             = event.Healing
	EventHealingHeld         = event.HealingHeld
	EventHealingRepeated     = event.HealingRepeated
	EventEjected             = event.Ejected
	EventOutliersLeft        = event.OutliersLeft
	EventRolloutComplete     = release.EventComplete
	EventRolloutPassed       = release.EventCanaryPassed
	EventRolloutReverted     = release.EventReverted
	EventRolloutInconclusive = release.EventInconclusive
	EventRolloutFailed       = release.EventRolloutFailed
	EventRolloutStalled      = event.RolloutStalled

	EventBackendStaged    = event.BackendStaged
	EventBackendConfirmed = event.BackendConfirmed
	EventBackendReverted  = event.BackendReverted
	EventRoutesPending    = event.RoutesPending
	EventRoutesMoved      = event.RoutesMoved

	EventNodeSilent   = event.NodeSilent
	EventDrainWaiting = event.DrainWaiting
	EventNodeBack     = event.NodeBack

	EventPaused             = event.Paused
	EventHeld               = event.Held
	EventClockSet           = event.ClockSet
	EventLimitMax           = event.LimitMax
	EventLimitDroplets      = event.LimitDroplets
	EventLimitCostHourly    = event.LimitCostHourly
	EventLimitCreatesHourly = event.LimitCreatesHourly
	EventLimitLeavePercent  = event.LimitLeavePercent
	EventBudgetDelete       = event.BudgetDelete
	EventBudgetCreate       = event.BudgetCreate
	EventBudgetPoll         = event.BudgetPoll

	EventDropletMissing    = event.DropletMissing
	EventDropletChanged    = event.DropletChanged
	EventDropletUnrecorded = event.DropletUnrecorded
	EventPoolUnknown       = event.PoolUnknown
	EventRecordUnreadable  = event.RecordUnreadable
	EventMoreDifferences   = event.MoreDifferences
)

// Names of event parameters.
const (
	ParameterNodes     = event.ParameterNodes
	ParameterVariant   = event.ParameterVariant
	ParameterDropletID = event.ParameterDropletID
	ParameterReason    = event.ParameterReason
	ParameterMissing   = event.ParameterMissing
)

// EventParameters lists the parameters of each type that has any.
var EventParameters = event.Parameters
