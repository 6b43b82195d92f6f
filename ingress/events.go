package ingress

import "github.com/doproxy/doproxy/inventory"

// Types of events and conditions of reserved IPs.
const (
	// EventMoved is recorded when a reserved IP starts moving to a node.
	EventMoved inventory.EventType = "ingress.moved"
	// EventVerified is recorded when DigitalOcean confirms a reserved IP's assignment.
	EventVerified inventory.EventType = "ingress.verified"
	// EventAdopted is recorded when a reserved IP's existing assignment is adopted because its record is missing or
	// stale.
	EventAdopted inventory.EventType = "ingress.adopted"
	// EventRepaired is recorded when a reserved IP is reassigned because it was externally unassigned, or moved to another node.
	EventRepaired inventory.EventType = "ingress.repaired"
	// EventRefused is recorded when DigitalOcean rejects a reserved IP assignment.
	EventRefused inventory.EventType = "ingress.refused"
	// EventForgotten is recorded when a reserved IP is removed from ingress.reserved_ips. It stays assigned.
	EventForgotten inventory.EventType = "ingress.forgotten"
	// EventHeld is a condition: the settings or an ingress record are unreadable, so the affected resources are not managed.
	// Severity: warning. Fix: Restore the settings with doproxy apply -f FILE. Remove another record with doproxy store delete KEY.
	EventHeld inventory.EventType = "ingress.held"
	// EventCutOff is a condition: a node cannot reach a pool's servers while others can. If the pool has requests, the node's traffic moves.
	// Severity: critical. Fix: Check its VPC and the droplets' firewall.
	EventCutOff inventory.EventType = "node.cut_off"
	// EventNoInternet is a condition: a node is cut off from the internet. Its traffic moves, and it is not replaced.
	// Severity: critical. Fix: Check its public network interface and firewall.
	EventNoInternet inventory.EventType = "node.no_internet"
	// EventNoAPI is a condition: DigitalOcean's API does not respond to a node, but does to others. It keeps its traffic, and stops leading.
	// Severity: warning. Fix: Check its DNS resolver and its outbound firewall rules.
	EventNoAPI inventory.EventType = "node.no_api"
	// EventUnreachable is a condition: other nodes cannot connect to a node's public address. That alone moves no traffic.
	// Severity: warning. Fix: Check its firewall and its load, or drain it.
	EventUnreachable inventory.EventType = "node.unreachable"
	// EventProbesBlocked is a condition: no node can connect to another's public address, as when a firewall admits only a CDN.
	// Severity: info. Fix: Allow the nodes' public addresses on the HTTP port.
	EventProbesBlocked inventory.EventType = "node.probes_blocked"
	// EventStays is a condition: a reserved IP needs a node but cannot move.
	// Severity: critical. Fix: Repair or add a node.
	EventStays inventory.EventType = "ingress.stays"
	// EventWaiting is a condition: a manual failover is not possible yet.
	// Severity: warning. Fix: Correct the cause in the message.
	EventWaiting inventory.EventType = "ingress.waiting"
	// EventFailing is a condition: a reserved IP call failed and is retried.
	// Severity: critical. Fix: Correct the cause in the message.
	EventFailing inventory.EventType = "ingress.failing"
	// EventDiffers is a condition: a pause blocks reassigning a reserved IP.
	// Severity: warning. Fix: Run doproxy resume.
	EventDiffers inventory.EventType = "ingress.differs"
	// EventMissing is a condition: a reserved IP does not exist.
	// Severity: critical. Fix: Create it, or remove it from ingress.reserved_ips.
	EventMissing inventory.EventType = "ingress.missing"
	// EventDuplicateNode is a condition: two nodes share a droplet id or public address, as after cloning a disk.
	// Severity: warning. Fix: On the clone, run doproxy-node-setup and restart doproxy.
	EventDuplicateNode inventory.EventType = "node.duplicate"
)

// EventParameters has the names of the parameters of each type that has some.
var EventParameters = map[inventory.EventType][]string{
	EventStays:                       {inventory.ParameterAddress},
	EventWaiting:                     {inventory.ParameterAddress},
	EventFailing:                     {inventory.ParameterAddress},
	EventDiffers:                     {inventory.ParameterAddress},
	EventMissing:                     {inventory.ParameterAddress},
	EventDNSForeign:                  {inventory.ParameterAddress},
	inventory.EventForeignReservedIP: {inventory.ParameterAddress},
}

// Types of events and conditions of DNS records.
const (
	// EventDNSAdded is recorded when a node's DNS record is created.
	EventDNSAdded inventory.EventType = "dns.added"
	// EventDNSAdopted is recorded when doproxy starts managing a node's existing DNS record.
	EventDNSAdopted inventory.EventType = "dns.adopted"
	// EventDNSRemoved is recorded when a node's DNS record is removed.
	EventDNSRemoved inventory.EventType = "dns.removed"
	// EventDNSRepaired is recorded when an externally deleted or changed DNS record is recreated.
	EventDNSRepaired inventory.EventType = "dns.repaired"
	// EventDNSRefused is recorded when DigitalOcean rejects a DNS record.
	EventDNSRefused inventory.EventType = "dns.refused"
	// EventDNSForgotten is recorded when a name is removed from ingress.dns. Its records remain.
	EventDNSForgotten inventory.EventType = "dns.forgotten"
	// EventDNSKept is a condition: a DNS record is not removed because it is the last of its type that points to a node, or changes are
	// paused.
	// Severity: warning. Fix: Repair or add a node, or run doproxy resume.
	EventDNSKept inventory.EventType = "dns.kept"
	// EventDNSWaiting is a condition: a pause blocks adding a DNS record.
	// Severity: warning. Fix: Run doproxy resume.
	EventDNSWaiting inventory.EventType = "dns.waiting"
	// EventDNSHeld is a condition: a DNS record disappeared repeatedly within an hour.
	// Severity: warning. Fix: Find what deletes it, then run doproxy verify --repair.
	EventDNSHeld inventory.EventType = "dns.held"
	// EventDNSFailing is a condition: a DNS change failed and is retried.
	// Severity: warning. Fix: Correct the cause in the message.
	EventDNSFailing inventory.EventType = "dns.failing"
	// EventDNSMissing is a condition and a difference: the account lacks the domain. As a difference, a node's record is missing, which is
	// repaired automatically.
	// Severity: warning. Fix: Add the domain, or remove its names from ingress.dns.
	EventDNSMissing inventory.EventType = "dns.missing"
	// EventDNSUnbound is a condition: no node's HAProxy listens on its public address, so a name in ingress.dns gets no record.
	// Severity: warning. Fix: Correct haproxy.bind and haproxy.bind_tls.
	EventDNSUnbound inventory.EventType = "dns.unbound"
	// EventDNSForeign is a condition and a difference: a name in ingress.dns also resolves to another machine, which receives some of the
	// traffic.
	// Severity: warning. Fix: Delete that record if it is unused; doproxy does not.
	EventDNSForeign inventory.EventType = "dns.foreign"
)

// Types of the differences that doproxy verify finds.
const (
	// EventAddressUnknown is a difference: the reserved IPs cannot be listed.
	EventAddressUnknown inventory.EventType = "reserved_ip.unknown"
	// EventAddressMissing is a difference: the account has no such reserved IP.
	EventAddressMissing inventory.EventType = "reserved_ip.missing"
	// EventAddressUnassigned is a difference: no node is selected for a reserved IP.
	EventAddressUnassigned inventory.EventType = "reserved_ip.unassigned"
	// EventAddressHolder is a difference: a reserved IP is on the wrong droplet.
	EventAddressHolder inventory.EventType = "reserved_ip.holder"
	// EventDNSUnknown is a difference: the DNS records of a name cannot be listed.
	EventDNSUnknown inventory.EventType = "dns.unknown"
	// EventDNSChanged is a difference: a DNS record has the wrong address.
	EventDNSChanged inventory.EventType = "dns.changed"
	// EventDNSLeaving is a difference: a DNS record is pending removal.
	EventDNSLeaving inventory.EventType = "dns.leaving"
	// EventDNSTTL is a difference: a DNS record has the wrong TTL.
	EventDNSTTL inventory.EventType = "dns.ttl"
)
