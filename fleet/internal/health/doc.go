// Package health interprets the nodes' health checks. It tracks downtime, panic mode, regional outages, outlier ejection and the liveness
// of nodes, and proposes droplets for replacement. It never creates or removes one.
package health
