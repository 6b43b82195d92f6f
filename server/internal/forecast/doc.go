// Package forecast runs the leader's planner for dry runs, to predict droplets and costs. It may read from the cloud, and changes
// nothing.
package forecast
