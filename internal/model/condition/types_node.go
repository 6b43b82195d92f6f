package condition

import "github.com/doproxy/doproxy/inventory"

// Types about load balancers.
const (
	NodeAbsent           inventory.EventType = "node.absent"
	NodeCutOff           inventory.EventType = "node.cut_off"
	NodeDraining         inventory.EventType = "node.draining"
	NodeDuplicate        inventory.EventType = "node.duplicate"
	NodeHeld             inventory.EventType = "node.held"
	NodeNoAPI            inventory.EventType = "node.no_api"
	NodeNoInternet       inventory.EventType = "node.no_internet"
	NodeProbesBlocked    inventory.EventType = "node.probes_blocked"
	NodeRebootRequired   inventory.EventType = "node.reboot_required"
	NodeRegion           inventory.EventType = "node.region"
	NodeSilent           inventory.EventType = "node.silent"
	NodeUnreachable      inventory.EventType = "node.unreachable"
	NodeUnsaved          inventory.EventType = "node.unsaved"
	NodeUpdatesFailed    inventory.EventType = "node.updates_failed"
	NodeUpdatesPending   inventory.EventType = "node.updates_pending"
	NodeUpgrade          inventory.EventType = "node.upgrade"
	LoadBalancerBlocked  inventory.EventType = "load_balancer.blocked"
	LoadBalancerChanging inventory.EventType = "load_balancer.changing"
	LoadBalancerKept     inventory.EventType = "load_balancer.kept"
	LoadBalancerManual   inventory.EventType = "load_balancer.manual"
	LoadBalancerStuck    inventory.EventType = "load_balancer.stuck"

	NodeBack            inventory.EventType = "node.back"
	NodeReleased        inventory.EventType = "node.released"
	LoadBalancerAdded   inventory.EventType = "load_balancer.added"
	LoadBalancerFailed  inventory.EventType = "load_balancer.failed"
	LoadBalancerRemoved inventory.EventType = "load_balancer.removed"
)

var nodeTypes = []Entry{
	{
		Type: NodeAbsent, Kind: Condition, Severity: Warning,
		Meaning: "A rolling restart stopped because a node did not recover.",
		Fix:     "See journalctl -u doproxy there.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: inventory.EventNodeBehind, Kind: Condition, Severity: Warning,
		Meaning:   "A node's HAProxy has not loaded the latest change.",
		Fix:       "See journalctl -u doproxy on the node.",
		Traits:    VisibleToAll,
		Family:    Machine,
		SymptomOf: []inventory.EventType{inventory.EventNodeRestarting, inventory.EventHAProxyDown, HAProxyRefused},
		Guide:     Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeCutOff, Kind: Condition, Severity: Critical,
		Meaning: "A node cannot reach a pool's servers while others can. If the pool has requests, the node's traffic moves.",
		Fix:     "Check its VPC and the droplets' firewall.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: inventory.EventNodeDrained, Kind: EventAndCondition, Severity: Warning,
		Meaning: "A node is drained.",
		Fix:     "Return it to service with doproxy node undrain NODE.",
		Family:  Machine,
		Guide:   Guide{Actions: []Action{Undrain}, ReplacesFix: true},
		Traits:  VisibleInNode,
	},
	{
		Type: NodeDraining, Kind: Condition, Severity: Info,
		Meaning: "A drained node still waits for addresses, DNS or sessions.",
		Fix:     noFix,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeDuplicate, Kind: Condition, Severity: Warning,
		Meaning: "Two nodes share a droplet id or public address, as after cloning a disk.",
		Fix:     "On the clone, run doproxy-node-setup and restart doproxy.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeHeld, Kind: Condition, Severity: Warning,
		Meaning: "A node's scale-in guard blocks an unrequested removal of servers.",
		Fix:     "Allow it with doproxy confirm POOL.",
		Guide:   Guide{ReplacesFix: true}, // any condition that holds droplets gets a button to confirm
	},
	{
		Type: NodeNoAPI, Kind: Condition, Severity: Warning,
		Meaning: "DigitalOcean's API does not respond to a node, but does to others. It keeps its traffic, and stops leading.",
		Fix:     "Check its DNS resolver, its outbound firewall rules, and whether Cloudflare or a proxy blocks it.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeNoInternet, Kind: Condition, Severity: Critical,
		Meaning: "A node is cut off from the internet. Its traffic moves, and it is not replaced.",
		Fix:     "Check its public network interface and firewall.",
		Paging:  Paging{NeedsAction: true, AddsImpact: true},
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeProbesBlocked, Kind: Condition, Severity: Info,
		Meaning: "No node can connect to another's public address, as when a firewall admits only a CDN.",
		Fix:     "Allow the nodes' public addresses on the HTTP port.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeRebootRequired, Kind: Condition, Severity: Info,
		Meaning: "An update on a load balancer takes effect only after a reboot.",
		Fix:     "Run doproxy node restart NODE --drain, and reboot it at the prompt unless that warns of the store's quorum.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeRegion, Kind: Condition, Severity: Warning,
		Meaning: "A node's region is unknown in a multi-region cluster, so it uses private addresses for all droplets.",
		Fix:     "Set advertise.region.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: inventory.EventNodeRestarting, Kind: Condition, Severity: Info,
		Meaning: "A node is being restarted or upgraded on request.",
		Fix:     noFix,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeSilent, Kind: Condition, Severity: Critical,
		Meaning: "A node is unresponsive. Its HAProxy may still be serving.",
		Fix: "Start its agent. If it is permanently gone, run doproxy cluster member delete NODE, or with your own etcd doproxy node " +
			"delete NODE. On a launched etcd, delete its droplet, and run doproxy launch unless the leader replaces it.",
		Family:    Machine,
		SymptomOf: []inventory.EventType{inventory.EventNodeRestarting, inventory.EventNodeDrained},
		Paging:    Paging{Outage: NodeOutage, NeedsAction: true, AddsImpact: true},
		Guide:     Guide{Links: []Link{ToNodes}},
		Traits:    VisibleInNode,
	},
	{
		Type: NodeUnreachable, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "Other nodes cannot connect to a node's public address. That alone moves no traffic.",
		Fix:     "Check its firewall and its load, or drain it.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeUnsaved, Kind: Condition, Severity: Warning,
		Meaning: "A node cannot save the inventory, usually because its disk is full. " +
			"It keeps serving, but would start with a stale copy if the store is down.",
		Fix:   "Free disk space, or give the agent write access to its state directory.",
		Guide: Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeUpdatesFailed, Kind: Condition, Severity: Warning,
		Meaning: "A new load balancer could not install its security updates, and serves without them.",
		Fix:     "Install them on the node, or in a launched cluster replace it with doproxy node replace.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeUpdatesPending, Kind: Condition, Severity: Info,
		Meaning: "A load balancer has pending security updates, or cannot find out.",
		Fix: "Install them during doproxy node restart NODE --drain. In a launched cluster, doproxy node replace and " +
			"load_balancers.max_age also do.",
		Guide: Guide{Links: []Link{ToNodes}},
	},
	{
		Type: NodeUpgrade, Kind: Condition, Severity: Info,
		Meaning: "Another version is installed on a node, but its agent still runs the previous one.",
		Fix:     "After a package upgrade it restarts automatically once all other nodes are up; otherwise run doproxy node restart --all.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: inventory.EventVersionSkew, Kind: Condition, Severity: Warning,
		Meaning: "A node's older version ignores a feature in use.",
		Fix:     "Run doproxy upgrade.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: LoadBalancerBlocked, Kind: Condition, Severity: Warning,
		Meaning: "Load balancers cannot be added or removed.",
		Fix:     "Correct the cause in the message.",
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: LoadBalancerChanging, Kind: Condition, Severity: Info,
		Meaning: "A load balancer is being added or removed, or will be replaced unless it recovers.",
		Fix:     noFix,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: LoadBalancerKept, Kind: Condition, Severity: Warning,
		Meaning: "A load balancer's droplet is not a working member of the cluster, but is not deleted, for example because it may still " +
			"serve clients.",
		Fix:    "Repair or delete it.",
		Paging: Paging{AddsImpact: true},
		Guide:  Guide{Links: []Link{ToNodes}},
	},
	{
		Type: LoadBalancerManual, Kind: Condition, Severity: Info,
		Meaning: "A launched etcd has load_balancers.disabled, so only doproxy launch replaces its load balancers.",
		Fix:     "See doproxy help docs/etcd.md#turn-on-automatic-replacement.",
		Paging:  Paging{Never: true},
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: LoadBalancerStuck, Kind: Condition, Severity: Warning,
		Meaning: "The removal of a load balancer makes no progress, and its droplet is still billed. The leader keeps trying. " +
			"Repairs continue, but planned replacements wait.",
		Fix:    "Correct the cause in the message.",
		Paging: Paging{AddsImpact: true},
		Guide:  Guide{Links: []Link{ToNodes}},
	},

	{Type: inventory.EventAgentRestarted, Kind: Event, Meaning: "An agent restart is requested."},
	{Type: NodeBack, Kind: Event, Tone: Success, Meaning: "An unresponsive node reports again."},
	{Type: inventory.EventNodeForgotten, Kind: Event, Meaning: "An unresponsive node is removed from the cluster."},
	{Type: NodeReleased, Kind: Event, Meaning: "The scale-in guard no longer blocks any removal."},
	{Type: inventory.EventNodeUndrained, Kind: Event, Tone: Success, Meaning: "A node is put back into service."},
	{Type: LoadBalancerAdded, Kind: Event, Meaning: "A new load balancer is serving and is a member of the store."},
	{
		Type: LoadBalancerFailed, Kind: Event, Tone: Failure,
		Meaning: "A new load balancer could not be created or set up. The leader retries with backoff.",
	},
	{Type: LoadBalancerRemoved, Kind: Event, Tone: Caution, Meaning: "A load balancer has left the cluster and its droplet is deleted."},
}
