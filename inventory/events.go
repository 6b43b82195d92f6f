package inventory

import (
	"slices"
	"strings"
)

// EventType names what an event, a condition or a difference is about: a subject and what
// became of it, with a dot between, such as droplet.serving. docs/events.md describes each.
// Programs decide by them, never by the words of a message.
type EventType string

// ParameterAddress is the parameter of a reserved IP's conditions that has its address.
const ParameterAddress = "address"

// Types that several packages use. docs/events.md describes each.
const (
	EventThrottled           EventType = "cloud.throttled"
	EventNodeForgotten       EventType = "node.forgotten"
	EventNodeDrained         EventType = "node.drained"
	EventNodeUndrained       EventType = "node.undrained"
	EventAgentRestarted      EventType = "node.agent_restarted"
	EventFormerConfiguration EventType = "haproxy.former"
	EventRouteLost           EventType = "haproxy.route"
	EventForeignDroplet      EventType = "droplet.foreign"
	EventPoolCreated         EventType = "pool.created"
	EventFirewallPending     EventType = "firewall.pending"
	EventPoolBackoff         EventType = "pool.backoff"
	EventPoolPaused          EventType = "pool.paused"
	EventPoolRestored        EventType = "pool.rewound"
	EventSettingsChanged     EventType = "settings.changed"
	EventForeignReservedIP   EventType = "ingress.foreign"
	EventClusterPaused       EventType = "cluster.paused"
	EventStoreUnreachable    EventType = "store.unreachable"
	EventNoLeader            EventType = "cluster.leaderless"
	EventCloudUnavailable    EventType = "cloud.unavailable"
	EventCallFailing         EventType = "cloud.call_failing"
	EventNodeBehind          EventType = "node.behind"
	EventVersionSkew         EventType = "node.version_skew"
	EventPoolDown            EventType = "pool.down"
	EventPoolErrors          EventType = "pool.errors"
	EventPoolRecoveryUnknown EventType = "pool.recovery_unknown"
	EventPoolDegraded        EventType = "pool.degraded"
	EventCheckRateLimited    EventType = "pool.check_rate_limited"
	EventCheckRedirected     EventType = "pool.check_redirected"
	EventPoolEmpty           EventType = "pool.empty"
	EventPoolMaintenance     EventType = "pool.maintenance"
	EventHAProxyDown         EventType = "haproxy.down"
	EventNodeRestarting      EventType = "node.restarting"
	EventCallMade            EventType = "audit.call"
	EventCallRefused         EventType = "audit.refused"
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
