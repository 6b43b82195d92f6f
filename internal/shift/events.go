package shift

import "github.com/doproxy/doproxy/inventory"

const (
	// EventShifted is an event: the weights of a traffic split changed, or its last step passed.
	EventShifted inventory.EventType = "traffic.shifted"
	// EventReverted is an event and a condition: a traffic shift failed its analysis and was rolled back.
	EventReverted inventory.EventType = "traffic.reverted"
)

// ReasonRequested is the reason of a rollback that an operator requested.
const ReasonRequested = "by request"
