package memberservice

import "github.com/doproxy/doproxy/inventory"

const (
	// EventDrain means that `doproxy drain` took a member out of rotation.
	EventDrain inventory.EventType = "member.drain_requested"
	// EventUndrain means that `doproxy undrain` asked for a member to return once it is healthy.
	EventUndrain inventory.EventType = "member.undrain_requested"
)
