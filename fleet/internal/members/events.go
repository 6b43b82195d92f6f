package members

import "github.com/doproxy/doproxy/inventory"

const (
	// EventAdded is an event: an existing server joined a pool. It gets requests once it passes its health check.
	EventAdded inventory.EventType = "member.added"
	// EventServing is an event: a member passed its health check and gets requests.
	EventServing inventory.EventType = "member.serving"
	// EventRemoved is an event: a server was drained and left its pool. It keeps running.
	EventRemoved inventory.EventType = "member.removed"
	// EventListFailed is a condition: a pool's tag cannot be listed, or selects no usable droplet. The pool keeps its members.
	// Severity: warning. Fix: Check the tag and the droplets that have it.
	EventListFailed inventory.EventType = "member.list_failed"
	// EventUnresolved is a condition: a member's host name does not resolve on the leader. It keeps its last addresses.
	// Severity: warning. Fix: Check the name and the leader's DNS servers.
	EventUnresolved inventory.EventType = "member.unresolved"
	// EventExcluded is a condition: a server cannot be a member, for example because it is in another VPC.
	// Severity: warning. Fix: Correct the cause in the message.
	EventExcluded inventory.EventType = "member.excluded"
	// EventKept is a condition: a server that is no longer selected keeps serving until the selected ones are healthy.
	// Severity: warning. Fix: Check the health of the selected servers with doproxy droplet list.
	EventKept inventory.EventType = "member.kept"
	// EventUnhealthy is a condition: a new or undrained member fails its health check.
	// Severity: warning. Fix: Check its application and firewall.
	EventUnhealthy inventory.EventType = "member.unhealthy"
	// EventStillDrained is a condition: a member has been drained for 30 minutes.
	// Severity: warning. Fix: Run doproxy undrain SERVER.
	EventStillDrained inventory.EventType = "member.still_drained"
)
