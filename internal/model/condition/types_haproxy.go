package condition

import "github.com/doproxy/doproxy/inventory"

// Types about HAProxy, its backends and its routes.
const (
	HAProxyOverloaded inventory.EventType = "haproxy.overloaded"
	HAProxyPort       inventory.EventType = "haproxy.port"
	HAProxyRefused    inventory.EventType = "haproxy.refused"
	HAProxySpoofable  inventory.EventType = "haproxy.spoofable"
	HAProxyUntimed    inventory.EventType = "haproxy.untimed"
	BackendReverted   inventory.EventType = "backend.reverted"
	HostRejected      inventory.EventType = "host.rejected"
	RedirectBlocked   inventory.EventType = "redirect.blocked"
	RedirectPending   inventory.EventType = "redirect.pending"
	RouteBlocked      inventory.EventType = "route.blocked"
	RoutePending      inventory.EventType = "route.pending"
	TrafficHeld       inventory.EventType = "traffic.held"
	TrafficReverted   inventory.EventType = "traffic.reverted"

	HAProxyAccepted       inventory.EventType = "haproxy.accepted"
	HAProxyConnectionsCut inventory.EventType = "haproxy.connections_cut"
	ReloadRequested       inventory.EventType = "reload.requested"
	BackendConfirmed      inventory.EventType = "backend.confirmed"
	BackendStaged         inventory.EventType = "backend.staged"
	RouteMoved            inventory.EventType = "route.moved"
	TrafficShifted        inventory.EventType = "traffic.shifted"

	HAProxyBehind inventory.EventType = "haproxy.behind"
	HAProxyDrift  inventory.EventType = "haproxy.drift"
	HAProxyHeld   inventory.EventType = "haproxy.held"
	HAProxySilent inventory.EventType = "haproxy.silent"
)

// The parameters of an event that reports a judged change: its verdict, the kind of evidence, and the counts.
const (
	ParameterVerdict  = "verdict"
	ParameterBasis    = "basis"
	ParameterEvidence = "evidence"
)

var resultParameters = []string{ParameterBasis, ParameterEvidence, ParameterVerdict}

var haproxyTypes = []Entry{
	{
		Type: inventory.EventHAProxyDown, Kind: Condition, Severity: Critical,
		Meaning:   "A node's HAProxy is stopped or hung.",
		Fix:       "Restart it.",
		Family:    Machine,
		SymptomOf: []inventory.EventType{inventory.EventNodeRestarting, inventory.EventNodeDrained},
		Paging:    Paging{Outage: NodeOutage, NeedsAction: true, AddsImpact: true},
		Guide:     Guide{Links: []Link{ToNodes}},
		Traits:    VisibleInNode,
	},
	{
		Type: inventory.EventFormerConfiguration, Kind: Condition, Severity: Warning,
		Meaning: "A node's HAProxy still runs its pre-migration configuration, which routes to adopted droplets in any phase.",
		Fix:     "Finish the migration. doproxy status shows what the node waits for.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: HAProxyOverloaded, Kind: Condition, Severity: Critical,
		Meaning: "HAProxy is at its connection limit, so new connections wait or time out.",
		Fix:     "Use larger load balancers, or raise haproxy.maxconn.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: HAProxyPort, Kind: Condition, Severity: Warning,
		Meaning: "Another program holds the port of a TCP pool or of the statistics page, so HAProxy started without it.",
		Fix:     "Stop that program, or choose another port.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: HAProxyRefused, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "HAProxy rejected a configuration and keeps the previous one.",
		Fix:     "Fix the error, then run doproxy reload --all.",
		Family:  Machine,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: inventory.EventRouteLost, Kind: Condition, Severity: Warning,
		Meaning: "A node's test request did not reach the expected pool (parameters: host, path, cause).",
		Fix:     "Check backend.hosts and backend.paths.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: HAProxySpoofable, Kind: Condition, Severity: Warning,
		Meaning: "A node's custom HAProxy template does not remove the proxy headers that clients forge.",
		Fix:     "Copy the .StripProxyHeaders lines from the built-in template, or set ingress.strip_proxy_headers to false.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: HAProxyUntimed, Kind: Condition, Severity: Warning,
		Meaning: "HAProxy logs no response times, so canary analysis uses only errors.",
		Fix:     "Copy the .LogResponses lines from the built-in template.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: BackendReverted, Kind: Condition, Severity: Warning,
		Meaning:  "A backend change failed on the first node and was rolled back.",
		Fix:      "Correct the backend and apply it again.",
		Paging:   Paging{AddsImpact: true},
		Guide:    Guide{Links: []Link{ToRouting}},
		Progress: Unrelated,
	},
	{
		Type: HostRejected, Kind: Condition, Severity: Critical,
		Meaning:   "A site was renamed, and its application rejects the new name, so clients of that name get errors.",
		Fix:       "Allow the name in the application, or put the old name first in `backend.hosts` again.",
		Traits:    ClientImpact | Cappable,
		Paging:    Paging{NeedsAction: true},
		Guide:     Guide{Links: []Link{ToRouting}},
		Progress:  Unrelated,
		StateNote: "failing",
	},
	{
		Type: RedirectBlocked, Kind: Condition, Severity: Warning,
		Meaning:  "Two names of a site were swapped, but the earlier redirect stays, because the application rejects the new main name.",
		Fix:      "Allow the name in the application, or put the old name first in `backend.hosts` again.",
		Guide:    Guide{Links: []Link{ToRouting}},
		Progress: Unrelated,
	},
	{
		Type: RedirectPending, Kind: Condition, Severity: Info,
		Meaning:  "A renamed site keeps serving its old name until a rollout has replaced the droplets that reject the new one.",
		Fix:      noFix,
		Guide:    Guide{Links: []Link{ToRouting}},
		Progress: Unrelated,
	},
	{
		Type: RouteBlocked, Kind: Condition, Severity: Warning,
		Meaning: "Hosts or paths stay with their previous pool, because the new one fails their requests.",
		Fix:     "Fix the new pool's application, or set `rollout.checks` to a path that must work.",
		Guide:   Guide{Links: []Link{ToRouting}},
	},
	{
		Type: RoutePending, Kind: Condition, Severity: Info,
		Meaning:    "Hosts or paths stay with their previous pool until the new one is serving.",
		Parameters: []string{ParameterEvidence},
		Fix:        noFix,
		Guide:      Guide{Links: []Link{ToRouting}},
		Traits:     FailedStart,
		Family:     Creation,
	},
	{
		Type: TrafficHeld, Kind: Condition, Severity: Warning,
		Meaning: "The weights in backend.split are not in effect, because a pool that they name cannot serve yet.",
		Fix:     "Make sure that the pool has healthy droplets.",
		Guide:   Guide{Links: []Link{ToRouting}},
	},
	{
		Type: TrafficReverted, Kind: EventAndCondition, Severity: Warning, Tone: Failure,
		Meaning:  "A traffic shift failed its analysis. It was rolled back, unless the previous pools could not serve.",
		Fix:      "Fix the cause, then repeat doproxy traffic.",
		Paging:   Paging{Immediate: true, NeedsAction: true},
		Guide:    Guide{Links: []Link{ToRouting}},
		Progress: Unrelated,
	},

	{Type: HAProxyAccepted, Kind: Event, Meaning: "HAProxy runs the desired configuration again."},
	{
		Type: HAProxyConnectionsCut, Kind: Event,
		Meaning: "Reloads have left too many old HAProxy workers, and the connections of the least used are closed.",
	},
	{Type: ReloadRequested, Kind: Event, Meaning: "A reload of every HAProxy is requested."},
	{Type: BackendConfirmed, Kind: Event, Meaning: "A backend change is applied to all nodes.", Parameters: resultParameters},
	{Type: BackendStaged, Kind: Event, Meaning: "A backend change is staged on one node."},
	{Type: RouteMoved, Kind: Event, Meaning: "Pending hosts and paths move to their new pool.", Parameters: resultParameters},
	{Type: TrafficShifted, Kind: Event, Meaning: "The weights of a traffic split changed, or its last step passed."},

	{Type: HAProxyBehind, Kind: Difference, Meaning: "HAProxy is out of sync with the inventory."},
	{Type: HAProxyDrift, Kind: Difference, Meaning: "HAProxy's state had drifted and was repaired."},
	{Type: HAProxyHeld, Kind: Difference, Meaning: "The scale-in guard keeps servers in HAProxy."},
	{Type: HAProxySilent, Kind: Difference, Meaning: "HAProxy is not responding."},
}
