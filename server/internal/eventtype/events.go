package server

import "github.com/doproxy/doproxy/inventory"

// Types of the events that requests cause.
const (
	// EventPoolApplied is recorded when a pool is created or updated.
	EventPoolApplied inventory.EventType = "pool.applied"
	// EventPoolRebalancing is recorded when a rebalance is requested.
	EventPoolRebalancing inventory.EventType = "pool.rebalancing"
	// EventPoolScaled is recorded when a request sets a pool's desired size.
	EventPoolScaled inventory.EventType = "pool.scaled"
	// EventPoolDeleted is recorded when a pool is deleted.
	EventPoolDeleted inventory.EventType = "pool.deleted"
	// EventPoolResumed is recorded when a paused or stopped pool is resumed.
	EventPoolResumed inventory.EventType = "pool.resumed"
	// EventRolloutPaused is recorded when a request pauses a rollout.
	EventRolloutPaused inventory.EventType = "rollout.paused"
	// EventRolloutResumed is recorded when a rollout is resumed.
	EventRolloutResumed inventory.EventType = "rollout.resumed"
	// EventRolloutPromoted is recorded when a canary is promoted manually.
	EventRolloutPromoted inventory.EventType = "rollout.promoted"
	// EventRolloutUndone is recorded when a pool is rolled back manually.
	EventRolloutUndone inventory.EventType = "rollout.undone"
	// EventRolloutRestarted is recorded when replacement of all droplets is requested.
	EventRolloutRestarted inventory.EventType = "rollout.restarted"
	// EventCreateRequested is recorded when a request creates droplets.
	EventCreateRequested inventory.EventType = "droplets.create_requested"
	// EventDeleteRequested is recorded when a request deletes droplets.
	EventDeleteRequested inventory.EventType = "droplets.delete_requested"
	// EventImportRequested is recorded when an import is requested.
	EventImportRequested inventory.EventType = "droplets.import_requested"
	// EventDropletsProtected is recorded when droplets are protected from deletion.
	EventDropletsProtected inventory.EventType = "droplets.protected"
	// EventDropletsUnprotected is recorded when deletion protection is removed.
	EventDropletsUnprotected inventory.EventType = "droplets.unprotected"
	// EventScaleInConfirmed is recorded when a removal blocked by the scale-in guard is confirmed.
	EventScaleInConfirmed inventory.EventType = "guard.confirmed"
	// EventClusterResumed is recorded when the cluster is resumed.
	EventClusterResumed inventory.EventType = "cluster.resumed"
	// EventClusterRebuilt is recorded when a lost inventory is rebuilt.
	EventClusterRebuilt inventory.EventType = "cluster.rebuilt"
	// EventRecordDeleted is recorded when a record that was ignored is deleted.
	EventRecordDeleted inventory.EventType = "record.deleted"
	// EventVerifyRequested is recorded when verification is requested.
	EventVerifyRequested inventory.EventType = "verify.requested"
	// EventReloadRequested is recorded when a reload of every HAProxy is requested.
	EventReloadRequested inventory.EventType = "reload.requested"
	// EventFailoverRequested is recorded when a request moves a reserved IP.
	EventFailoverRequested inventory.EventType = "reserved_ip.failover_requested"
	// EventTokenCreated is recorded when an API token is created.
	EventTokenCreated inventory.EventType = "access.token_created"
	// EventTokenRevoked is recorded when an API token is revoked.
	EventTokenRevoked inventory.EventType = "access.token_revoked"
	// EventCertificateIssued is recorded when the API CA issues a client certificate.
	EventCertificateIssued inventory.EventType = "access.certificate_issued"
	// EventCertificateRevoked is recorded when a client's certificate is revoked.
	EventCertificateRevoked inventory.EventType = "access.certificate_revoked"
	// EventAuthorityRotated is recorded when the API CA is rotated.
	EventAuthorityRotated inventory.EventType = "access.authority_rotated"
	// EventAuthoritiesRetired is recorded when previous API CAs are retired and their certificates become invalid.
	EventAuthoritiesRetired inventory.EventType = "access.authorities_retired"
	// EventStoreCreated is recorded when an integrated store is created.
	EventStoreCreated inventory.EventType = "store.begun"
	// EventStoreJoined is recorded when a node joins the integrated store.
	EventStoreJoined inventory.EventType = "store.joined"
	// EventStoreMemberRemoved is recorded when a node is removed from the integrated store.
	EventStoreMemberRemoved inventory.EventType = "store.removed"
	// EventStoreSteppedDown is recorded when the integrated store's leader steps down.
	EventStoreSteppedDown inventory.EventType = "store.stepped_down"
	// EventStoreKeysRotated is recorded when the integrated store's member keys are rotated.
	EventStoreKeysRotated inventory.EventType = "store.keys_rotated"
)

// Types of the conditions that answers have in addition to those that the leader and the
// nodes report.
const (
	// EventDropletFailed is a condition: a new droplet failed before serving and is replaced.
	EventDropletFailed inventory.EventType = "droplet.failed"
	// EventSurplusKept is a condition: surplus droplets already cover the desired size.
	EventSurplusKept inventory.EventType = "pool.surplus_kept"
	// EventDrainWaiting is a condition: a drained node still waits for addresses, DNS or
	// sessions.
	EventDrainWaiting inventory.EventType = "node.draining"
	// EventCostUnknown is a condition: a request's cost cannot be estimated.
	EventCostUnknown inventory.EventType = "forecast.cost_unknown"
)
