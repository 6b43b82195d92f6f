// Package observe answers one question for the planner: which droplets exist?
//
// Facts accumulates the cloud's responses during a leader's term. A View joins them with the inventory and the node reports at one
// instant. Survey derives from that a State for every record and a StrayState for every other droplet. All counts and limits are sums over
// these states.
//
// Missing information is never evidence: a droplet that a list omits still exists, and an unchecked server is neither up nor down. The
// package changes no record and makes no call.
package observe
