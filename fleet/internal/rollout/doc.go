// Package rollout connects the fleet planner to package release, which decides what becomes of a rollout. It collects the evidence, turns
// the result into a pool's Target, and proposes outdated droplets for replacement. It also stages backend changes on one node. It never
// creates or removes a droplet.
//
// A new template starts with a trial: the canaries, or one step of the rollout. All other new droplets use the stable generation until one
// of the new template has served for min_healthy_time. A paused or failing rollout adds none.
package rollout
