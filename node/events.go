package node

import "github.com/doproxy/doproxy/internal/model/condition"

// Types of events and conditions of a node. docs/events.md describes each.
const (
	EventServersHeld          = condition.NodeHeld
	EventServersReleased      = condition.NodeReleased
	EventHAProxyRefused       = condition.HAProxyRefused
	EventPortBusy             = condition.HAProxyPort
	EventOverloaded           = condition.HAProxyOverloaded
	EventConnectionsCut       = condition.HAProxyConnectionsCut
	EventHAProxyAccepted      = condition.HAProxyAccepted
	EventChainIncomplete      = condition.CertificateChainIncomplete
	EventResponseTimesMissing = condition.HAProxyUntimed
	EventRegionUnknown        = condition.NodeRegion
	EventInventoryUnsaved     = condition.NodeUnsaved
)

// Types of the differences that doproxy verify finds at a node. docs/events.md describes each.
const (
	EventHAProxySilent = condition.HAProxySilent
	EventHAProxyDrift  = condition.HAProxyDrift
	EventHAProxyBehind = condition.HAProxyBehind
	EventHAProxyHeld   = condition.HAProxyHeld
)
