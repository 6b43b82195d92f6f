package condition

import "github.com/doproxy/doproxy/inventory"

// Types about the whole cluster, its store and its backups.
const (
	FleetHeld                inventory.EventType = "fleet.held"
	FleetPaused              inventory.EventType = "fleet.paused"
	ClockSet                 inventory.EventType = "clock.set"
	ConfigDiffers            inventory.EventType = "config.differs"
	StoreEndpointUnreachable inventory.EventType = "store.endpoint_unreachable"
	StoreFailoverBlocked     inventory.EventType = "store.failover_blocked"
	StoreFilling             inventory.EventType = "store.filling"
	StoreMemberNoLeader      inventory.EventType = "store.member_no_leader"
	StoreMemberUnlisted      inventory.EventType = "store.member_unlisted"
	StoreVoterDown           inventory.EventType = "store.voter_down"
	StoreReadOnly            inventory.EventType = "store.read_only"
	StoreTLSFilesInvalid     inventory.EventType = "store.tls_files_invalid"
	RecordUnreadable         inventory.EventType = "record.unreadable"
	BackupFailing            inventory.EventType = "backup.failing"
	BackupHeld               inventory.EventType = "backup.held"

	ClusterRebuilt      inventory.EventType = "cluster.rebuilt"
	ClusterResumed      inventory.EventType = "cluster.resumed"
	LeaderHandedOver    inventory.EventType = "leader.handed_over"
	StoreBegun          inventory.EventType = "store.begun"
	StoreJoined         inventory.EventType = "store.joined"
	StoreKeysRotated    inventory.EventType = "store.keys_rotated"
	StoreRemoved        inventory.EventType = "store.removed"
	StoreSteppedDown    inventory.EventType = "store.stepped_down"
	RecordDeleted       inventory.EventType = "record.deleted"
	BackupAuditArchived inventory.EventType = "backup.audit_archived"
	BackupAuditLost     inventory.EventType = "backup.audit_lost"
	VerifyRequested     inventory.EventType = "verify.requested"

	MoreDifferences inventory.EventType = "more"
)

var clusterTypes = []Entry{
	{
		Type: inventory.EventNoLeader, Kind: Condition, Severity: Critical,
		Meaning: "There is no leader. An election takes a few seconds.",
		Fix:     "If it lasts, start the nodes that are down.",
		Traits:  VisibleToAll,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: inventory.EventClusterPaused, Kind: EventAndCondition, Severity: Warning,
		Meaning: "All cloud changes are paused.",
		Fix:     "Run doproxy resume.",
		Traits:  VisibleToAll,
		Family:  Suspension,
		Guide:   Guide{Actions: []Action{Resume}, ReplacesFix: true},
	},
	{
		Type: FleetHeld, Kind: Condition, Severity: Warning,
		Meaning: "The leader does not act on suspicious state, such as a wiped store.",
		Fix:     "Correct the cause in the message.",
		Traits:  BlocksAllCreates | InForecast,
	},
	{
		Type: FleetPaused, Kind: Condition, Severity: Warning,
		Meaning:   "All cloud changes are paused.",
		Fix:       "Run doproxy resume.",
		Traits:    InForecast,
		Family:    Suspension,
		SymptomOf: []inventory.EventType{inventory.EventClusterPaused},
		Guide:     Guide{Actions: []Action{Resume}, ReplacesFix: true},
	},
	{
		Type: ClockSet, Kind: Condition, Severity: Info,
		Meaning: "The leader's clock jumped. Timestamps adjust gradually.",
		Fix:     noFix,
	},
	{
		Type: ConfigDiffers, Kind: Condition, Severity: Warning,
		Meaning: "A pool, limits or ingress changed in doproxy.yml and now differs from the cluster.",
		Fix:     "Run doproxy apply -f FILE.",
	},
	{
		Type: StoreEndpointUnreachable, Kind: Condition, Severity: Warning,
		Meaning: "A node has had no connection to one of its etcd.endpoints for five minutes.",
		Fix:     "Start the member. If it was replaced, update etcd.endpoints and restart the agent. On a launched etcd, run doproxy launch.",
		Traits:  FailsVerify,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: StoreFailoverBlocked, Kind: Condition, Severity: Critical,
		Meaning: "A reserved IP has stopped responding during an outage of the store. It appears only in notifications.",
		Fix:     "Repair the store, or move the address with the doctl command in the notification.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: StoreFilling, Kind: Condition, Severity: Warning,
		Meaning: "etcd's database has reached 80% of its quota, or will be full within a week.",
		Fix:     "See doproxy help docs/etcd.md#compaction. On a launched etcd, defragment it or raise its quota.",
		Traits:  FailsVerify,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: StoreMemberNoLeader, Kind: Condition, Severity: Warning,
		Meaning: "An etcd member responds, but has had no leader for a minute.",
		Fix:     "Let the members reach each other's peer port.",
		Paging:  Paging{AddsImpact: true},
		Traits:  FailsVerify,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: StoreMemberUnlisted, Kind: Condition, Severity: Warning,
		Meaning: "An etcd member has been missing from a node's etcd.endpoints for five minutes.",
		Fix:     "Add it, and restart the agent. On a launched etcd, run doproxy launch.",
		Traits:  FailsVerify,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: StoreVoterDown, Kind: Condition, Severity: Warning,
		Meaning: "A deleted node is still a voter of the integrated store.",
		Fix:     "Run doproxy cluster member delete NODE.",
		Paging:  Paging{AddsImpact: true},
		Traits:  FailsVerify,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: StoreReadOnly, Kind: Condition, Severity: Critical,
		Meaning: "The store is read-only.",
		Fix:     "See doproxy help docs/troubleshooting.md#the-store-is-read-only.",
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: StoreTLSFilesInvalid, Kind: Condition, Severity: Warning,
		Meaning: "A node's etcd.ca_file, cert_file or key_file has failed to load for five minutes. The agent uses the previous contents.",
		Fix:     "Correct the files before the agent restarts.",
		Traits:  FailsVerify,
		Guide:   Guide{Links: []Link{ToNodes}},
	},
	{
		Type: inventory.EventStoreUnreachable, Kind: Condition, Severity: Critical,
		Meaning:   "The responding node cannot reach the store.",
		Fix:       "Correct any TLS or permission error in the message. Otherwise see doproxy help docs/troubleshooting.md#the-store.",
		Traits:    VisibleToAll,
		Guide:     Guide{Links: []Link{ToNodes}},
		StateNote: "stale",
	},
	{
		Type: RecordUnreadable, Kind: Condition, Severity: Warning,
		Meaning: "A condition and a difference: a record cannot be read. Its last good version stays in use.",
		Fix:     "Repair or delete the record.",
	},
	{
		Type: BackupFailing, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "The leader cannot write a complete backup, or delete expired ones.",
		Fix:     "Check the bucket and its access key.",
	},
	{
		Type: BackupHeld, Kind: Condition, Severity: Warning,
		Meaning: "A backup of this cluster would displace a better one.",
		Fix:     "Finish the recovery, or choose another folder.",
	},

	{Type: ClusterRebuilt, Kind: Event, Meaning: "A lost inventory is rebuilt."},
	{Type: ClusterResumed, Kind: Event, Tone: Success, Meaning: "The cluster is resumed."},
	{Type: LeaderHandedOver, Kind: Event, Meaning: "The leader resigns because DigitalOcean's API responds to another node and not to it."},
	{Type: inventory.EventSettingsChanged, Kind: Event, Meaning: "The limits or the ingress are changed."},
	{Type: StoreBegun, Kind: Event, Meaning: "An integrated store is created."},
	{Type: StoreJoined, Kind: Event, Meaning: "A node joins the integrated store."},
	{Type: StoreKeysRotated, Kind: Event, Meaning: "The integrated store's member keys are rotated."},
	{Type: StoreRemoved, Kind: Event, Tone: Caution, Meaning: "A node is removed from the integrated store."},
	{Type: StoreSteppedDown, Kind: Event, Meaning: "The integrated store's leader steps down."},
	{Type: RecordDeleted, Kind: Event, Tone: Caution, Meaning: "A record that was ignored is deleted."},
	{Type: BackupAuditArchived, Kind: Event, Meaning: "The audit log of a load balancer is saved before its removal."},
	{Type: BackupAuditLost, Kind: Event, Meaning: "A load balancer is removed although its audit log could not be copied."},
	{Type: VerifyRequested, Kind: Event, Meaning: "Verification is requested."},

	{Type: MoreDifferences, Kind: Difference, Meaning: "Only the first 500 are listed."},
}
