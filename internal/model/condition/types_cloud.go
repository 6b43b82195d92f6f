package condition

import "github.com/doproxy/doproxy/inventory"

// Types about DigitalOcean's API, firewalls, projects and tags.
const (
	BudgetCreate    inventory.EventType = "budget.create"
	BudgetDelete    inventory.EventType = "budget.delete"
	BudgetPoll      inventory.EventType = "budget.poll"
	BatchFailed     inventory.EventType = "batch.failed"
	FirewallBlocked inventory.EventType = "firewall.blocked"
	FirewallExposed inventory.EventType = "firewall.exposed"
	FirewallFailed  inventory.EventType = "firewall.failed"
	ProjectFailed   inventory.EventType = "project.failed"
	TagLost         inventory.EventType = "tag.lost"

	FirewallChanged inventory.EventType = "firewall.changed"
)

var cloudTypes = []Entry{
	{
		Type: inventory.EventThrottled, Kind: Condition, Severity: Warning,
		Meaning: "DigitalOcean's API rate limit is reached. Calls resume automatically.",
		Fix:     noFix,
		Traits:  VisibleToAll | BlocksAllCreates | APIRateLimit | TemporaryLimit,
		Paging:  Paging{AddsImpact: true},
	},
	{
		Type: inventory.EventCloudUnavailable, Kind: Condition, Severity: Warning,
		Meaning:   "DigitalOcean is unreachable or rejects the leader's requests. Creates resume when it recovers.",
		Fix:       "Check DigitalOcean's status page and the load balancers' connectivity.",
		Traits:    VisibleToAll,
		SymptomOf: []inventory.EventType{TokenRejected},
		Paging:    Paging{AddsImpact: true},
	},
	{
		Type: inventory.EventCallFailing, Kind: Condition, Severity: Warning,
		Meaning:   "DigitalOcean's API works, but one kind of call other than a create keeps failing. It is retried.",
		Fix:       "Check DigitalOcean's status page.",
		Traits:    VisibleToAll,
		SymptomOf: []inventory.EventType{TokenRejected},
	},
	{
		Type: BudgetCreate, Kind: Condition, Severity: Info,
		Meaning: "Creates wait because the remaining API rate limit is reserved for urgent calls.",
		Fix:     noFix,
		Traits:  BlocksAllCreates | APIRateLimit | TemporaryLimit,
	},
	{
		Type: BudgetDelete, Kind: Condition, Severity: Info,
		Meaning: "The API rate limit delays deletes.",
		Fix:     noFix,
		Traits:  APIRateLimit | TemporaryLimit,
	},
	{
		Type: BudgetPoll, Kind: Condition, Severity: Info,
		Meaning: "Polling waits because the remaining API rate limit is reserved for urgent calls.",
		Fix:     noFix,
		Traits:  APIRateLimit | TemporaryLimit,
	},
	{
		Type: BatchFailed, Kind: Condition, Severity: Info, Tone: Failure,
		Meaning: "Bulk deletion failed, so droplets are deleted one by one.",
		Fix:     noFix,
	},
	{
		Type: FirewallBlocked, Kind: Condition, Severity: Critical,
		Meaning: "A cloud firewall drops the traffic of clients or load balancers.",
		Fix:     "Open the port that the message names.",
		Traits:  Cappable,
	},
	{
		Type: FirewallExposed, Kind: Condition, Severity: Warning,
		Meaning: "Droplets are open to the internet.",
		Fix:     "Set firewalls.managed to true, or to false to accept that.",
	},
	{
		Type: FirewallFailed, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "The leader cannot read or change a managed firewall.",
		Fix:     "Check the token's firewall scopes.",
	},
	{
		Type: inventory.EventFirewallPending, Kind: Condition, Severity: Info,
		Meaning: "The leader has not confirmed yet that the cloud firewalls admit a pool's traffic.",
		Fix:     noFix,
	},
	{
		Type: ProjectFailed, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "Resources cannot be moved into their DigitalOcean project. They keep serving.",
		Fix:     "Check the project's name and the token's project scopes.",
	},
	{
		Type: TagLost, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "The cluster's tag was deleted and is being restored on all droplets.",
		Fix:     noFix,
	},

	{Type: FirewallChanged, Kind: Event, Meaning: "A cloud firewall that the leader created, changed or deleted."},
}
