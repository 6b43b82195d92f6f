// Package eligibility decides which load balancers should take traffic. Reserved IPs, DNS records, /serving and the drain guard share its
// answer. It is pure: the caller supplies the inventory and the time.
//
// The first part is what a node can do for clients, as a list of checks. A node must run (checks.go) and keep up with the inventory's
// servers (lag.go). Its routes, its certificates and the pools that it reaches are compared with the other nodes'. A fault that all of them
// share is none, and a node with faults is outranked only by one that has fewer and no others. So a move never takes anything from clients.
//
// The second part is the timing (tracker.go):
//
//	Eligible ──a check fails──▶ Suspect ──it keeps failing──▶ Failed ──it passes──▶ Recovering ──settle_after──▶ Eligible
//	    ▲                          │
//	    └────────it passes─────────┘
//
// A Suspect node keeps its traffic and gets no more. A Failed or Drained one loses it, but only to a node that can take it.
package eligibility
