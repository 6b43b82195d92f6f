// Package rollout connects the fleet planner to package release, which decides what becomes of a rollout. It collects the evidence,
// passes on the pool's Target, and proposes the droplets that release names for replacement. It also stages backend changes on one node.
// It never creates or removes a droplet.
package rollout
