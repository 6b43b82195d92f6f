// Package eligibility decides which load balancers should take traffic, and which should lead. Reserved IPs, DNS records, /serving, pages,
// drains, manual failovers and staged changes share its answer. It is pure: the caller supplies the inventory and the time.
//
// A node fails for one of four causes:
//
//   - Its agent or HAProxy has stopped (node.go), unless that is a requested restart during which HAProxy accepts connections (restart.go).
//   - It is cut off from the internet (uplink.go).
//   - Its HAProxy lags behind the inventory's servers (lag.go).
//   - Another node has served clients better for some time (checks.go and compare.go).
//
// A move cuts every open connection, so a node that still serves loses its traffic only if that helps clients for good. The timing is in
// tracker.go:
//
//	Eligible ──a check fails──▶ Suspect ──it keeps failing──▶ Failed ──it passes──▶ Recovering ──settle_after──▶ Eligible
//	    ▲                          │
//	    └────────it passes─────────┘
//
// A Suspect node keeps its traffic and gets no more. A Failed or Drained one loses it, but only to a node that can take it.
package eligibility
