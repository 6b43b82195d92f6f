package condition

import "github.com/doproxy/doproxy/inventory"

// Entry declares what a type means, and how it is treated.
type Entry struct {
	Type       inventory.EventType
	Kind       Kind
	Meaning    string // for the reference, in whole sentences
	Parameters []string
	Traits     Trait
	// Tone is that of its events. If it is Unset, see ToneOf.
	Tone Tone

	// The other fields are only for conditions, which need at least a severity and a fix.

	Severity Severity
	// Fix is the general advice in the reference. The Fix of a raised condition names the actual pool, node and command.
	Fix    string
	Family Family
	// SymptomOf lists the conditions of the same pool or node that explain this one, the most specific first. A subject such as "limit"
	// stands for all of its types. A symptom is hidden while a cause is active, and so does not page, unless it has ClientImpact.
	SymptomOf []inventory.EventType
	// ProlongedBy lists the other families whose conditions prevent a recovery from this one, and are shown with it.
	ProlongedBy []Family
	Paging      Paging
	Progress    Progress
	Guide       Guide
	// StateNote qualifies a pool's state where its droplet count alone would mislead.
	StateNote string
}

// noFix is the Fix of a condition that needs no operator.
const noFix = "None needed."

// IsCondition reports whether the type is declared as a condition.
func (e Entry) IsCondition() bool { return e.Kind == Condition || e.Kind == EventAndCondition }

// Has reports whether the type has a trait.
func (e Entry) Has(trait Trait) bool { return e.Traits&trait != 0 }

// Kind says where a type appears.
type Kind int

// The kinds. That of an unknown type is zero.
const (
	Condition         Kind = iota + 1 // a current problem
	Event                             // something that has happened
	EventAndCondition                 // a condition that is also recorded as an event
	Difference                        // drift that `doproxy verify` finds
)

// Paging says how a condition becomes an incident. With the zero value, that depends only on its severity.
type Paging struct {
	Outage Outage
	// Immediate opens the incident without a delay, because the condition is never a blip.
	Immediate bool
	// NeedsAction sends the incident to webhooks with needs_action, because no event with a fix announces it.
	NeedsAction bool
	// AddsImpact begins pages and problems with what clients get, because the condition's message does not say.
	AddsImpact bool
	// Never opens no incident.
	Never bool
}

// Outage names a failure that has several conditions as its forms, so that a change from one to another is not a new incident.
type Outage string

// The outages. Their values are part of the keys of stored incidents.
const (
	PoolOutage Outage = "pool"
	NodeOutage Outage = "node"
)

// Progress says what a pool's condition has to do with an operation that waits for the pool.
type Progress int

// The relations to an operation.
const (
	Blocking   Progress = iota // it may be why the operation waits
	Vague                      // as Blocking, but says less about why droplets are missing, and so comes later
	Background                 // the pool works around it, so it comes last
	Concurrent                 // it concerns the pool's size, but a create, delete or rollout does not list it as a delay
	Unrelated                  // it delays no operation, as with work inside of containers or a change that has ended
)

// Trait is a property that some types share. Traits combine with |.
type Trait uint

const (
	// ClientImpact marks what a pool's clients experience. A cause does not hide such a condition, but is quoted in it.
	ClientImpact Trait = 1 << iota
	// VisibleToAll marks a condition of no pool that even callers who are limited to some pools see, because it holds up every pool.
	VisibleToAll
	// VisibleInNode marks a condition that such callers see only in a node's diagnosis, because the node's fields say the same.
	VisibleInNode
	// FailsVerify marks a condition that an agent's verification reports as a difference.
	FailsVerify
	// BlocksAllCreates marks a cloud problem that blocks creates in every pool.
	BlocksAllCreates
	// APIRateLimit marks a delay by DigitalOcean's API rate limit.
	APIRateLimit
	// TemporaryLimit marks a limit that ends as time passes.
	TemporaryLimit
	// SizeLimit marks a configured limit that keeps a pool from growing. A forecast reports it only if it still applies at the end.
	SizeLimit
	// InForecast marks a holdup that is worth showing before a change.
	InForecast
	// WarnsAfterRollout marks a side effect that is reported even though the rollout has succeeded.
	WarnsAfterRollout
	// WarnsAfterRestore marks a sign that the backup from which a cluster was launched is outdated.
	WarnsAfterRestore
	// FailedRelease marks a release that has stopped until an operator acts. Its problem has the log, and includes what waits for it.
	FailedRelease
	// FailedStart marks a sign that new droplets do not come into service. It is shown with the release or boot that has failed, if any.
	FailedStart
	// IntermediateStep marks an event of a droplet that summaries omit, because a later one has the result.
	IntermediateStep
	// RemovalStep marks an event of a droplet's removal.
	RemovalStep
	// FailedFailover marks a sign that clients cannot be sent to the right node. A silence of one of several nodes does not mute it.
	FailedFailover
	// FailingDroplets marks a sign that droplets do not work. It does not delay a rollout that began later, which replaces them.
	FailingDroplets
	// Cappable marks a critical condition that harms only the pool that it names, and so obeys that pool's max_severity.
	Cappable
)
