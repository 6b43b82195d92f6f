// Package capacity decides how many droplets a pool needs and of which variants. It creates the missing ones within the operator's limits,
// and proposes the spare ones for removal. It never removes a droplet: see package disrupt.
//
// All replacements work alike, whatever their reason: the pool surges above its size, and an old droplet is proposed for removal once the
// pool can spare it. As in Kubernetes' Deployment controller, everything follows from counts. A new leader, a recovery, a resize or another
// template therefore needs no special case.
package capacity
