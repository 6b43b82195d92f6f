package inventory

import (
	"slices"
	"strings"
)

// EventType names what an event, a condition or a difference is about: a subject and what
// became of it, with a dot between, such as droplet.serving. Each package documents its own
// as constants in its events.go; programs decide by them, never by the words of a message.
type EventType string

// ParameterAddress is the parameter of a reserved IP's conditions that has its address.
const ParameterAddress = "address"

// Types that several packages use.
const (
	// EventThrottled is a condition: DigitalOcean's API rate limit is reached. Calls resume automatically.
	// Severity: warning. Fix: None needed.
	EventThrottled EventType = "cloud.throttled"
	// EventNodeForgotten is recorded when an unresponsive node is removed from the cluster.
	EventNodeForgotten EventType = "node.forgotten"
	// EventNodeDrained is an event and a condition: a node is drained.
	// Severity: warning. Fix: Return it to service with doproxy node undrain NODE.
	EventNodeDrained EventType = "node.drained"
	// EventNodeUndrained is recorded when a node is put back into service.
	EventNodeUndrained EventType = "node.undrained"
	// EventAgentRestarted is recorded when an agent restart is requested.
	EventAgentRestarted EventType = "node.agent_restarted"
	// EventFormerConfiguration is a condition: a node's HAProxy still runs its pre-migration configuration, which routes to adopted droplets
	// in any phase.
	// Severity: warning. Fix: Finish the migration. doproxy status shows what the node waits for.
	EventFormerConfiguration EventType = "haproxy.former"
	// EventRouteLost is a condition: a node's test request did not reach the expected pool (parameters: host, path, cause).
	// Severity: warning. Fix: Check backend.hosts and backend.paths.
	EventRouteLost EventType = "haproxy.route"
	// EventForeignDroplet is a condition: a recorded droplet does not belong to the cluster at DigitalOcean.
	// Severity: warning. Fix: You may delete the record.
	EventForeignDroplet EventType = "droplet.foreign"
	// EventPoolCreated is recorded when a pool is created.
	EventPoolCreated EventType = "pool.created"
	// EventFirewallPending is a condition: the leader has not confirmed yet that the cloud firewalls admit a pool's traffic.
	// Severity: info. Fix: None needed.
	EventFirewallPending EventType = "firewall.pending"
	// EventPoolBackoff is a condition: creates are delayed or stopped after failures.
	// Severity: warning. Fix: See the pool's create_backoff.
	EventPoolBackoff EventType = "pool.backoff"
	// EventPoolPaused is an event and a condition: a pool's cloud changes are paused.
	// Severity: warning. Fix: Run doproxy resume pools/NAME.
	EventPoolPaused EventType = "pool.paused"
	// EventPoolRestored is an event and a condition: a pool's record is stale after a store restore. Hostnames continue from the highest seen.
	// Severity: warning. Fix: Run doproxy scale POOL=N or doproxy confirm POOL.
	EventPoolRestored EventType = "pool.rewound"
	// EventSettingsChanged is recorded when the limits or the ingress are changed.
	EventSettingsChanged EventType = "settings.changed"
	// EventForeignReservedIP is a condition: a droplet outside the cluster holds a reserved IP.
	// Severity: critical. Fix: Claim it with doproxy failover ADDRESS.
	EventForeignReservedIP EventType = "ingress.foreign"
	// EventClusterPaused is an event and a condition: all cloud changes are paused.
	// Severity: warning. Fix: Run doproxy resume.
	EventClusterPaused EventType = "cluster.paused"
	// EventStoreUnreachable is a condition: the responding node cannot reach the store.
	// Severity: critical. Fix: Correct any TLS or permission error in the message. Otherwise see docs/troubleshooting.md#the-store.
	EventStoreUnreachable EventType = "store.unreachable"
	// EventNoLeader is a condition: there is no leader. An election takes a few seconds.
	// Severity: critical. Fix: If it lasts, start the nodes that are down.
	EventNoLeader EventType = "cluster.leaderless"
	// EventCloudUnavailable is a condition: DigitalOcean is unreachable or rejects the leader's requests. Creates resume when it recovers.
	// Severity: warning. Fix: Check DigitalOcean's status page and the load balancers' connectivity.
	EventCloudUnavailable EventType = "cloud.unavailable"
	// EventNodeBehind is a condition: a node's HAProxy has not loaded the latest change.
	// Severity: warning. Fix: See journalctl -u doproxy on the node.
	EventNodeBehind EventType = "node.behind"
	// EventVersionSkew is a condition: a node's older version ignores a feature in use.
	// Severity: warning. Fix: Run doproxy upgrade.
	EventVersionSkew EventType = "node.version_skew"
	// EventPoolDown is a condition: a pool has no healthy droplet, so its clients get errors.
	// Severity: critical. Fix: See doproxy droplet list for the health check results.
	EventPoolDown EventType = "pool.down"
	// EventPoolErrors is a condition: at least 5% of a pool's recent requests, and at least 5, have failed.
	// Severity: critical. Fix: See doproxy logs.
	EventPoolErrors EventType = "pool.errors"
	// EventPoolRecoveryUnknown is a condition: a pool was failing when its traffic stopped. A successful request ends it.
	// Severity: warning. Fix: Send a request to the pool.
	EventPoolRecoveryUnknown EventType = "pool.recovery_unknown"
	// EventPoolDegraded is a condition: some of a pool's droplets fail their health check.
	// Severity: warning. Fix: See doproxy droplet list for the health check results.
	EventPoolDegraded EventType = "pool.degraded"
	// EventCheckRedirected is a condition: a pool's health check only gets redirects, which say little about the application.
	// Severity: warning. Fix: Set backend.health_path or backend.health_status.
	EventCheckRedirected EventType = "pool.check_redirected"
	// EventPoolEmpty is a condition: a pool waits for its first droplet, or gets requests while it is scaled to zero.
	// Severity: warning. Fix: If it is scaled to zero, run doproxy scale POOL=1.
	EventPoolEmpty EventType = "pool.empty"
	// EventPoolMaintenance is a condition: a pool's clients get its maintenance page.
	// Severity: warning. Fix: Set backend.maintenance.enabled to false.
	EventPoolMaintenance EventType = "pool.maintenance"
	// EventHAProxyDown is a condition: a node's HAProxy is stopped or hung.
	// Severity: critical. Fix: Restart it.
	EventHAProxyDown EventType = "haproxy.down"
	// EventNodeRestarting is a condition: a node is being restarted or upgraded on request.
	// Severity: info. Fix: None needed.
	EventNodeRestarting EventType = "node.restarting"
	// EventCallMade is recorded when an API call makes or attempts a change. See doproxy events --audit.
	EventCallMade EventType = "audit.call"
	// EventCallRefused is recorded when an API call is denied. Repeats are aggregated. See doproxy events --audit.
	EventCallRefused EventType = "audit.refused"
)

// IsAmong says whether somebody who asks for types gets events of this one. A type may be given by what it begins with: droplet has
// droplet.serving. Those of the audit trail have to be asked for.
func (t EventType) IsAmong(types []string) bool {
	if len(types) == 0 {
		return !t.IsAudit()
	}
	return slices.ContainsFunc(types, func(wanted string) bool {
		return string(t) == wanted || strings.HasPrefix(string(t), wanted+".")
	})
}

// IsAudit says whether an event is of the audit trail, which is shown only to those who ask for it.
func (t EventType) IsAudit() bool { return t == EventCallMade || t == EventCallRefused }
