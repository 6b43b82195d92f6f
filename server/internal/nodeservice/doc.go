// Package nodeservice implements NodeService: drains, failover, agent restarts and reloads. It is the only service that controls this
// node's HAProxy.
package nodeservice
