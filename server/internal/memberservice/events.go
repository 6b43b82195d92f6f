package memberservice

import "github.com/doproxy/doproxy/inventory"

const (
	// EventDrain is an event: `doproxy drain` took a member out of rotation.
	EventDrain inventory.EventType = "member.drain_requested"
	// EventUndrain is an event: `doproxy undrain` asked for a member to return once it is healthy.
	EventUndrain inventory.EventType = "member.undrain_requested"
)
