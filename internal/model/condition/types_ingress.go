package condition

import "github.com/doproxy/doproxy/inventory"

// Types about reserved IPs and DNS records.
const (
	IngressDiffers    inventory.EventType = "ingress.differs"
	IngressFailing    inventory.EventType = "ingress.failing"
	IngressHeld       inventory.EventType = "ingress.held"
	IngressMissing    inventory.EventType = "ingress.missing"
	IngressNoFailover inventory.EventType = "ingress.no_failover"
	IngressProxied    inventory.EventType = "ingress.proxied"
	IngressStays      inventory.EventType = "ingress.stays"
	IngressWaiting    inventory.EventType = "ingress.waiting"
	DNSAbandoned      inventory.EventType = "dns.abandoned"
	DNSFailing        inventory.EventType = "dns.failing"
	DNSForeign        inventory.EventType = "dns.foreign"
	DNSHeld           inventory.EventType = "dns.held"
	DNSKept           inventory.EventType = "dns.kept"
	DNSMissing        inventory.EventType = "dns.missing"
	DNSUnbound        inventory.EventType = "dns.unbound"
	DNSWaiting        inventory.EventType = "dns.waiting"

	IngressAdopted              inventory.EventType = "ingress.adopted"
	IngressForgotten            inventory.EventType = "ingress.forgotten"
	IngressMoved                inventory.EventType = "ingress.moved"
	IngressRefused              inventory.EventType = "ingress.refused"
	IngressRepaired             inventory.EventType = "ingress.repaired"
	IngressVerified             inventory.EventType = "ingress.verified"
	ReservedIPFailoverRequested inventory.EventType = "reserved_ip.failover_requested"
	DNSAdded                    inventory.EventType = "dns.added"
	DNSAdopted                  inventory.EventType = "dns.adopted"
	DNSForgotten                inventory.EventType = "dns.forgotten"
	DNSRefused                  inventory.EventType = "dns.refused"
	DNSRemoved                  inventory.EventType = "dns.removed"
	DNSRepaired                 inventory.EventType = "dns.repaired"

	ReservedIPHolder     inventory.EventType = "reserved_ip.holder"
	ReservedIPMissing    inventory.EventType = "reserved_ip.missing"
	ReservedIPUnassigned inventory.EventType = "reserved_ip.unassigned"
	ReservedIPUnknown    inventory.EventType = "reserved_ip.unknown"
	DNSChanged           inventory.EventType = "dns.changed"
	DNSLeaving           inventory.EventType = "dns.leaving"
	DNSTTL               inventory.EventType = "dns.ttl"
	DNSUnknown           inventory.EventType = "dns.unknown"
)

var ingressTypes = []Entry{
	{
		Type: IngressDiffers, Kind: Condition, Severity: Warning,
		Meaning:    "A pause blocks reassigning a reserved IP.",
		Fix:        "Run doproxy resume.",
		Parameters: []string{inventory.ParameterAddress},
		Family:     Suspension,
		Traits:     FailedFailover,
		Guide:      Guide{Actions: []Action{Resume}, ReplacesFix: true},
	},
	{
		Type: IngressProxied, Kind: Condition, Severity: Warning,
		Meaning: "Most requests come from Cloudflare or from private addresses, and no proxy is trusted, so their proxy headers are removed.",
		Fix:     "Set ingress.trusted_proxies. If there is no proxy, set ingress.strip_proxy_headers to true.",
	},
	{
		Type: IngressFailing, Kind: Condition, Severity: Critical,
		Meaning:    "A reserved IP call failed and is retried.",
		Fix:        "Correct the cause in the message.",
		Paging:     Paging{AddsImpact: true},
		Parameters: []string{inventory.ParameterAddress},
		Traits:     FailedFailover,
		Guide:      Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: inventory.EventForeignReservedIP, Kind: Condition, Severity: Critical,
		Meaning:    "A droplet outside the cluster holds a reserved IP.",
		Fix:        "Claim it with doproxy failover ADDRESS.",
		Parameters: []string{inventory.ParameterAddress},
		Guide:      Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: IngressHeld, Kind: Condition, Severity: Warning,
		Meaning: "The settings or an ingress record are unreadable, so the affected resources are not managed.",
		Fix:     "Restore the settings with doproxy apply -f FILE. Remove another record with doproxy store delete KEY.",
		Guide:   Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: IngressMissing, Kind: Condition, Severity: Critical,
		Meaning:    "A reserved IP does not exist.",
		Fix:        "Create it, or remove it from ingress.reserved_ips.",
		Parameters: []string{inventory.ParameterAddress},
		Guide:      Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: IngressNoFailover, Kind: Condition, Severity: Warning,
		Meaning: "A condition and a difference: a reserved IP would not fail over.",
		Fix:     "Add it to ingress.reserved_ips, or add load balancers.",
		Paging:  Paging{AddsImpact: true},
		Traits:  FailsVerify,
		Guide:   Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: IngressStays, Kind: Condition, Severity: Critical,
		Meaning:    "A reserved IP needs a node but cannot move.",
		Fix:        "Repair or add a node.",
		Paging:     Paging{AddsImpact: true},
		Parameters: []string{inventory.ParameterAddress},
		Traits:     FailedFailover,
		Guide:      Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: IngressWaiting, Kind: Condition, Severity: Warning,
		Meaning:    "A manual failover is not possible yet.",
		Fix:        "Correct the cause in the message.",
		Parameters: []string{inventory.ParameterAddress},
		Guide:      Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: DNSAbandoned, Kind: Condition, Severity: Warning,
		Meaning:    "A name was removed from ingress.dns, but still has a record with a node's address, which another customer may get later.",
		Fix:        "Delete that record, or add the name again.",
		Parameters: []string{inventory.ParameterAddress, ParameterDomain, ParameterHost, ParameterRecordID},
	},
	{
		Type: DNSFailing, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "A DNS change failed and is retried.",
		Fix:     "Correct the cause in the message.",
		Traits:  FailedFailover,
		Guide:   Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: DNSForeign, Kind: Condition, Severity: Warning,
		Meaning:    "A condition and a difference: a name in ingress.dns also resolves to another machine, which receives some of the traffic.",
		Fix:        "Delete that record if it is unused; doproxy does not.",
		Parameters: []string{inventory.ParameterAddress},
		Traits:     WarnsAfterRestore,
		Guide:      Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: DNSHeld, Kind: Condition, Severity: Warning,
		Meaning: "A DNS record disappeared repeatedly within an hour.",
		Fix:     "Find what deletes it, then run doproxy verify --repair.",
		Guide:   Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: DNSKept, Kind: Condition, Severity: Warning,
		Meaning: "A DNS record is not removed because it is the last of its type that points to a node, or changes are paused.",
		Fix:     "Repair or add a node, or run doproxy resume.",
		Traits:  FailedFailover,
		Guide:   Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: DNSMissing, Kind: Condition, Severity: Warning,
		Meaning: "A condition and a difference: the account lacks the domain. " +
			"As a difference, a node's record is missing, which is repaired automatically.",
		Fix:   "Add the domain, or remove its names from ingress.dns.",
		Guide: Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: DNSUnbound, Kind: Condition, Severity: Warning,
		Meaning: "No node's HAProxy listens on its public address, so a name in ingress.dns gets no record.",
		Fix:     "Correct haproxy.bind and haproxy.bind_tls.",
		Guide:   Guide{Links: []Link{ToAddresses}},
	},
	{
		Type: DNSWaiting, Kind: Condition, Severity: Warning,
		Meaning: "A pause blocks adding a DNS record.",
		Fix:     "Run doproxy resume.",
		Family:  Suspension,
		Guide:   Guide{Actions: []Action{Resume}, ReplacesFix: true},
	},

	{Type: IngressAdopted, Kind: Event, Meaning: "A reserved IP's existing assignment is adopted because its record is missing or stale."},
	{Type: IngressForgotten, Kind: Event, Meaning: "A reserved IP is removed from ingress.reserved_ips. It stays assigned."},
	{Type: IngressMoved, Kind: Event, Meaning: "A reserved IP starts moving to a node."},
	{Type: IngressRefused, Kind: Event, Tone: Failure, Meaning: "DigitalOcean rejects a reserved IP assignment."},
	{
		Type: IngressRepaired, Kind: Event,
		Meaning: "A reserved IP is reassigned because it was externally unassigned, or moved to another node.",
	},
	{Type: IngressVerified, Kind: Event, Meaning: "DigitalOcean confirms a reserved IP's assignment."},
	{Type: ReservedIPFailoverRequested, Kind: Event, Meaning: "A request moves a reserved IP."},
	{Type: DNSAdded, Kind: Event, Meaning: "A node's DNS record is created."},
	{Type: DNSAdopted, Kind: Event, Meaning: "doproxy starts managing a node's existing DNS record."},
	{Type: DNSForgotten, Kind: Event, Meaning: "A name is removed from ingress.dns. Its records remain."},
	{Type: DNSRefused, Kind: Event, Tone: Failure, Meaning: "DigitalOcean rejects a DNS record."},
	{Type: DNSRemoved, Kind: Event, Tone: Caution, Meaning: "A node's DNS record is removed."},
	{Type: DNSRepaired, Kind: Event, Meaning: "An externally deleted or changed DNS record is recreated."},

	{Type: ReservedIPHolder, Kind: Difference, Meaning: "A reserved IP is on the wrong droplet."},
	{Type: ReservedIPMissing, Kind: Difference, Meaning: "The account has no such reserved IP."},
	{Type: ReservedIPUnassigned, Kind: Difference, Meaning: "No node is selected for a reserved IP."},
	{Type: ReservedIPUnknown, Kind: Difference, Meaning: "The reserved IPs cannot be listed."},
	{Type: DNSChanged, Kind: Difference, Meaning: "A DNS record has the wrong address."},
	{Type: DNSLeaving, Kind: Difference, Meaning: "A DNS record is pending removal."},
	{Type: DNSTTL, Kind: Difference, Meaning: "A DNS record has the wrong TTL."},
	{Type: DNSUnknown, Kind: Difference, Meaning: "The DNS records of a name cannot be listed."},
}
