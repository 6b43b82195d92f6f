package ingress

import "github.com/doproxy/doproxy/internal/model/condition"

// Types of events and conditions of reserved IPs. docs/events.md describes each.
const (
	EventMoved         = condition.IngressMoved
	EventVerified      = condition.IngressVerified
	EventAdopted       = condition.IngressAdopted
	EventRepaired      = condition.IngressRepaired
	EventRefused       = condition.IngressRefused
	EventForgotten     = condition.IngressForgotten
	EventHeld          = condition.IngressHeld
	EventCutOff        = condition.NodeCutOff
	EventNoInternet    = condition.NodeNoInternet
	EventNoAPI         = condition.NodeNoAPI
	EventUnreachable   = condition.NodeUnreachable
	EventProbesBlocked = condition.NodeProbesBlocked
	EventStays         = condition.IngressStays
	EventWaiting       = condition.IngressWaiting
	EventFailing       = condition.IngressFailing
	EventDiffers       = condition.IngressDiffers
	EventMissing       = condition.IngressMissing
	EventDuplicateNode = condition.NodeDuplicate
)

// EventParameters has the names of the parameters of each type that has some.
var EventParameters = condition.ParametersOf("ingress", "dns")

// Types of events and conditions of DNS records. docs/events.md describes each.
const (
	EventDNSAdded     = condition.DNSAdded
	EventDNSAdopted   = condition.DNSAdopted
	EventDNSRemoved   = condition.DNSRemoved
	EventDNSRepaired  = condition.DNSRepaired
	EventDNSRefused   = condition.DNSRefused
	EventDNSForgotten = condition.DNSForgotten
	EventDNSKept      = condition.DNSKept
	EventDNSWaiting   = condition.DNSWaiting
	EventDNSHeld      = condition.DNSHeld
	EventDNSFailing   = condition.DNSFailing
	EventDNSMissing   = condition.DNSMissing
	EventDNSUnbound   = condition.DNSUnbound
	EventDNSForeign   = condition.DNSForeign
)

// Types of the differences that doproxy verify finds. docs/events.md describes each.
const (
	EventAddressUnknown    = condition.ReservedIPUnknown
	EventAddressMissing    = condition.ReservedIPMissing
	EventAddressUnassigned = condition.ReservedIPUnassigned
	EventAddressHolder     = condition.ReservedIPHolder
	EventDNSUnknown        = condition.DNSUnknown
	EventDNSChanged        = condition.DNSChanged
	EventDNSLeaving        = condition.DNSLeaving
	EventDNSTTL            = condition.DNSTTL
)
