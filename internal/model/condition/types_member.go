package condition

import "github.com/doproxy/doproxy/inventory"

// Types about existing servers, as members or imports.
const (
	MemberExcluded     inventory.EventType = "member.excluded"
	MemberKept         inventory.EventType = "member.kept"
	MemberListFailed   inventory.EventType = "member.list_failed"
	MemberStillDrained inventory.EventType = "member.still_drained"
	MemberUnhealthy    inventory.EventType = "member.unhealthy"
	MemberUnresolved   inventory.EventType = "member.unresolved"
	ImportWaiting      inventory.EventType = "import.waiting"

	MemberAdded            inventory.EventType = "member.added"
	MemberDrainRequested   inventory.EventType = "member.drain_requested"
	MemberRemoved          inventory.EventType = "member.removed"
	MemberServing          inventory.EventType = "member.serving"
	MemberUndrainRequested inventory.EventType = "member.undrain_requested"
	ImportRefused          inventory.EventType = "import.refused"
	ImportUnconfirmed      inventory.EventType = "import.unconfirmed"
)

var memberTypes = []Entry{
	{
		Type: MemberExcluded, Kind: Condition, Severity: Warning,
		Meaning: "A server cannot be a member, for example because it is in another VPC.",
		Fix:     "Correct the cause in the message.",
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: MemberKept, Kind: Condition, Severity: Warning,
		Meaning: "A server that is no longer selected keeps serving until the selected ones are healthy.",
		Fix:     "Check the health of the selected servers with doproxy droplet list.",
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: MemberListFailed, Kind: Condition, Severity: Warning,
		Meaning: "A pool's tag cannot be listed, or selects no usable droplet. The pool keeps its members.",
		Fix:     "Check the tag and the droplets that have it.",
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: MemberStillDrained, Kind: Condition, Severity: Warning,
		Meaning: "A member has been drained for 30 minutes.",
		Fix:     "Run doproxy undrain SERVER.",
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: MemberUnhealthy, Kind: Condition, Severity: Warning,
		Meaning: "A new or undrained member fails its health check.",
		Fix:     "Check its application and firewall.",
		Family:  Application,
		Guide:   Guide{Links: []Link{ToLogs, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
	},
	{
		Type: MemberUnresolved, Kind: Condition, Severity: Warning,
		Meaning: "A member's host name does not resolve on the leader. It keeps its last addresses.",
		Fix:     "Check the name and the leader's DNS servers.",
		Guide:   Guide{Links: []Link{ToDroplets}},
	},
	{
		Type: ImportWaiting, Kind: Condition, Severity: Warning,
		Meaning: "An imported droplet's name is already in use.",
		Fix:     "Rename it at DigitalOcean.",
	},

	{Type: MemberAdded, Kind: Event, Meaning: "An existing server joined a pool. It gets requests once it passes its health check."},
	{Type: MemberDrainRequested, Kind: Event, Tone: Caution, Meaning: "`doproxy drain` took a member out of rotation."},
	{Type: MemberRemoved, Kind: Event, Tone: Caution, Meaning: "A server was drained and left its pool. It keeps running."},
	{Type: MemberServing, Kind: Event, Tone: Success, Meaning: "A member passed its health check and gets requests."},
	{Type: MemberUndrainRequested, Kind: Event, Meaning: "`doproxy undrain` asked for a member to return once it is healthy."},
	{
		Type: ImportRefused, Kind: Event, Tone: Failure,
		Meaning:    "A droplet cannot be imported.",
		Parameters: []string{ParameterDropletID, ParameterMissing, ParameterReason},
	},
	{
		Type: ImportUnconfirmed, Kind: Event,
		Meaning:    "An import needs confirmation because the droplet lacks the pool's tag.",
		Parameters: []string{ParameterDropletID, ParameterMissing, ParameterReason},
	},
}
