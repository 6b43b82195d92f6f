package ingress

import "github.com/doproxy/doproxy/inventory"

// Types of events and conditions of reserved IPs.
const (
	// EventMoved is recorded when a reserved IP is to go to a node, with the reason.
	EventMoved inventory.EventType = "ingress.moved"
	// EventVerified is recorded when DigitalOcean shows a reserved IP at the node that is to
	// hold it.
	EventVerified inventory.EventType = "ingress.verified"
	// EventAdopted is recorded when a reserved IP stays with the node that holds it: the cluster never assigned it,
	// or its record is older than its last move.
	EventAdopted inventory.EventType = "ingress.adopted"
	// EventRepaired is recorded when somebody else moved a reserved IP: it is assigned again.
	EventRepaired inventory.EventType = "ingress.repaired"
	// EventRefused is recorded when DigitalOcean does not give a reserved IP to a node.
	EventRefused inventory.EventType = "ingress.refused"
	// EventForgotten is recorded when a reserved IP is no longer in ingress.reserved_ips. It
	// is left where it is.
	EventForgotten inventory.EventType = "ingress.forgotten"
	// EventHeld is a condition: settings or a record of the entry point cannot be read, so
	// what it is about is left alone. Write the settings with doproxy apply.
	EventHeld inventory.EventType = "ingress.held"
	// EventCutOff is a condition: a node's HAProxy finds no droplet up, and another node does. Its reserved IPs and DNS records go to the
	// others. See to its VPC and the droplets' firewall.
	EventCutOff inventory.EventType = "node.cut_off"
	// EventStays is a condition: a reserved IP should move or has no node, and cannot be
	// given to one. Bring a node back, or add one.
	EventStays inventory.EventType = "ingress.stays"
	// EventWaiting is a condition: a failover that was asked for cannot be done yet.
	EventWaiting inventory.EventType = "ingress.waiting"
	// EventFailing is a condition: a call about a reserved IP fails, and is tried again.
	EventFailing inventory.EventType = "ingress.failing"
	// EventDiffers is a condition: a reserved IP is not where it is to be, and all changes
	// are paused. End that with doproxy resume.
	EventDiffers inventory.EventType = "ingress.differs"
	// EventMissing is a condition: the account has no such reserved IP. Create it at
	// DigitalOcean, or take it out of ingress.reserved_ips.
	EventMissing inventory.EventType = "ingress.missing"
	// EventDuplicateNode is a condition: two nodes have one droplet id or public address, as
	// after a copy of a disk. On the copy run doproxy-node-setup, then restart doproxy.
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
	// EventDNSAdded is recorded when a DNS record of a node is there.
	EventDNSAdded inventory.EventType = "dns.added"
	// EventDNSAdopted is recorded when a DNS record that points at a node was there already:
	// it is doproxy's from now on.
	EventDNSAdopted inventory.EventType = "dns.adopted"
	// EventDNSRemoved is recorded when a DNS record of a node is gone, with the reason.
	EventDNSRemoved inventory.EventType = "dns.removed"
	// EventDNSRepaired is recorded when somebody else deleted or changed a DNS record: it is
	// created again.
	EventDNSRepaired inventory.EventType = "dns.repaired"
	// EventDNSRefused is recorded when DigitalOcean refuses to create a DNS record.
	EventDNSRefused inventory.EventType = "dns.refused"
	// EventDNSForgotten is recorded when a name is no longer in ingress.dns. Its records are
	// left at DigitalOcean.
	EventDNSForgotten inventory.EventType = "dns.forgotten"
	// EventDNSKept is a condition: a DNS record should go, and is the last one of its type
	// that leads to a node, or all changes are paused.
	EventDNSKept inventory.EventType = "dns.kept"
	// EventDNSWaiting is a condition: a DNS record is to be added, and all changes are
	// paused. End that with doproxy resume.
	EventDNSWaiting inventory.EventType = "dns.waiting"
	// EventDNSHeld is a condition: a DNS record was created again and again within an hour,
	// and goes each time. Find out who deletes it, then doproxy verify --repair.
	EventDNSHeld inventory.EventType = "dns.held"
	// EventDNSFailing is a condition: a change of a DNS record fails, and is tried again.
	EventDNSFailing inventory.EventType = "dns.failing"
	// EventDNSMissing is a condition when the account has no such domain, and a difference
	// when a node has no DNS record. Add the domain at DigitalOcean, or take its names out
	// of ingress.dns; a record is added by itself.
	EventDNSMissing inventory.EventType = "dns.missing"
	// EventDNSUnbound is a condition: no node's HAProxy listens on its public address, so a name in ingress.dns gets no record. Correct
	// haproxy.bind and haproxy.bind_tls.
	EventDNSUnbound inventory.EventType = "dns.unbound"
	// EventDNSForeign is a condition and a difference: beside the nodes, a name in ingress.dns has the address of another machine,
	// such as a former server. Part of the visitors are sent there. doproxy leaves the record alone: delete it if nobody needs it.
	EventDNSForeign inventory.EventType = "dns.foreign"
)

// Types of the differences that doproxy verify finds.
const (
	// EventAddressUnknown is a difference: the reserved IPs cannot be listed.
	EventAddressUnknown inventory.EventType = "reserved_ip.unknown"
	// EventAddressMissing is a difference: the account has no such reserved IP.
	EventAddressMissing inventory.EventType = "reserved_ip.missing"
	// EventAddressUnassigned is a difference: no node is to hold a reserved IP.
	EventAddressUnassigned inventory.EventType = "reserved_ip.unassigned"
	// EventAddressHolder is a difference: a reserved IP is at another droplet than it is to be.
	EventAddressHolder inventory.EventType = "reserved_ip.holder"
	// EventDNSUnknown is a difference: the DNS records of a name cannot be listed.
	EventDNSUnknown inventory.EventType = "dns.unknown"
	// EventDNSChanged is a difference: a DNS record has another address than it is to have.
	EventDNSChanged inventory.EventType = "dns.changed"
	// EventDNSLeaving is a difference: a DNS record is there that is to go.
	EventDNSLeaving inventory.EventType = "dns.leaving"
	// EventDNSTTL is a difference: a DNS record has another TTL than it is to have.
	EventDNSTTL inventory.EventType = "dns.ttl"
)
