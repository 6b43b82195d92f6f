// Package autoscaler is the controller that has pools follow their load.
//
// Each node's HAProxy counts what clients ask of the pools, and the node writes that down every two seconds
// (inventory.Samples). On the leader this package joins the samples of all nodes, has package autoscale
// decide every five seconds, and writes what that changes: the pool's Desired, which fleet then carries out as if
// a person had set it.
//
//	file          is about
//	samples.go    the load, from the samples of all nodes
//	external.go   further measures of the load: droplets' metrics, Prometheus
//	warmup.go     how new and surge droplets count in droplets' metrics
//	blocked.go    why nothing may be removed from a pool now
//	boots.go      how long the pool's droplets take until they serve
//	pool.go       one pool: when to decide, and from what
//	writes.go     what a decision changes on record
//	conditions.go what people are to know
//
// What the next leader must know is on record (inventory.Autoscaler), written with each change and otherwise once a
// minute. A new leader goes on from it, and removes nothing for one stabilization window.
package autoscaler
