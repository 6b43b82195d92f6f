// Package raft keeps the inventory in the agents themselves: each is a member of one
// replicated log, by github.com/hashicorp/raft.
//
// Every write is an entry of the log. It takes effect where it is applied, under the
// guards that hold there. The leader key is bound to the term: the first entry of a later
// term deletes it before anything else is done, so that whatever an ended leader still has
// under way finds its fence gone.
//
// # Parts
//
//	machine     what the log makes: keys, leases, sessions, history, snapshots
//	logstore    the disk: log, votes, snapshots; what happens when it is full
//	transport   the one port, TLS, connections to the others
//	consensus   the raft library: clocks, messages, whether this member leads
//	membership  who belongs to the store: identity, tokens, admission, removal
//	pki         the keys of members, and the tokens that let a node join
//
// Each may import those above it in this list, and pki. This package puts them together.
//
// # Lifetimes
//
// A Node lives as long as the agent. While its directory belongs to a member and the disk
// works, it has a replica; a replica that leads has a term.
//
//	Node     context: until Close
//	         goroutines: those that restart its replica, or expel it
//	         lock: transition, while a replica starts or stops
//	replica  context: until it is stopped
//	         goroutines: term, port, services, contact, quorum, registration, announcements
//	term     context: while its member leads
//	         goroutines: heartbeats, proof, leases, announcer, admin
//
// Whoever has a context ends it and waits for the goroutines. The parts have small locks of
// their own, and hold none while they wait for another member, with one exception:
// membership.Admin holds one while it changes the configuration.
package raft
