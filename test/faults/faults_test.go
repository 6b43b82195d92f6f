package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// A fault is something that goes wrong in a cluster.
type fault struct {
	name string // in the names of rows
	text string // in the manual
	// begin starts the fault, and returns a function that ends it.
	begin func(s *scene) (end func())
	// maxconn is the nodes' haproxy.maxconn; 0 is the default.
	maxconn int
}

// The faults of one node.
var (
	publicNetwork = fault{name: "public-network", text: "Loses its public network", begin: dropping(func(s *scene) []string {
		return link(s.target, "public")
	})}
	privateNetwork = fault{name: "private-network", text: "Loses its private network", begin: dropping(func(s *scene) []string {
		return link(s.target, "private")
	})}
	onlyAPI = fault{name: "api", text: "Loses only DigitalOcean's API", begin: dropping(func(s *scene) []string {
		return []string{connections(s.target.Public, apiHost)}
	})}
	frozenAgent   = fault{name: "frozen-agent", text: "Its agent freezes", begin: freezing("doproxy*")}
	frozenHAProxy = fault{name: "frozen-haproxy", text: "Its HAProxy freezes", begin: freezing("haproxy")}
	powerLoss     = fault{name: "power-loss", text: "Loses power", begin: cutPower}
	busyPool      = fault{name: "busy-pool", text: "Cannot reach a pool that has clients", begin: dropping(func(s *scene) []string {
		return []string{connections(s.target.Private, s.cloud.serverOf(web))}
	})}
)

// The faults of one direction between two nodes.
var (
	oneWayToLeader    = fault{name: "one-way-to-leader", text: "Cannot connect to the leader", begin: oneWayTo(leader)}
	oneWayToHolder    = fault{name: "one-way-to-holder", text: "Cannot connect to the holder", begin: oneWayTo(holder)}
	oneWayToBystander = fault{name: "one-way-to-bystander", text: "Cannot connect to a bystander", begin: oneWayTo(bystander)}
)

// The faults that must move nothing.
var (
	idlePoolFlaps = fault{name: "idle-pool-flaps", text: "Repeatedly loses a pool without clients", begin: flapIdlePool}
	idlePoolOnOne = fault{name: "idle-pool-on-one", text: "Is the only node that reaches a pool without clients", begin: dropping(
		func(s *scene) []string {
			return []string{connections("!= "+s.target.Private.String(), s.cloud.serverOf(blog))}
		})}
	stagedChange = fault{name: "staged-change", text: "A staged change repairs a pool that is down", begin: stageRepair}
	maintenance  = fault{name: "maintenance", text: "Cannot reach a pool that is in maintenance", begin: losePoolInMaintenance}
	overload     = fault{name: "connection-limit", text: "Is at its connection limit", begin: exhaustConnections, maxconn: 50}

	tightFirewall = fault{name: "tight-firewall", text: "A firewall admits clients, but no other node", begin: dropping(
		func(s *scene) []string { return inbound(s, "!= "+clientHost) })}
	closedFirewall = fault{name: "closed-firewall", text: "A firewall admits neither clients nor other nodes", begin: dropping(
		func(s *scene) []string { return inbound(s, "0.0.0.0/0") })}

	failingAPI = fault{name: "api-errors", text: "DigitalOcean's API returns 503", begin: func(s *scene) func() {
		return s.cloud.inject(dosim.Fault{Kind: dosim.FaultError, Status: 503})
	}}
	slowAPI = fault{name: "api-slow", text: "DigitalOcean's API takes 8 seconds to respond", begin: func(s *scene) func() {
		return s.cloud.inject(dosim.Fault{Kind: dosim.FaultLatency, Latency: dosim.Duration(8 * time.Second)})
	}}
	unreachableAPI = fault{name: "api-down", text: "DigitalOcean's API does not respond", begin: dropping(func(*scene) []string {
		return []string{connections("0.0.0.0/0", apiHost)}
	})}
)

// dropping returns a fault that drops the packets which match any of some nftables expressions.
func dropping(matches func(*scene) []string) func(*scene) func() {
	return func(s *scene) func() {
		s.network.drop(matches(s)...)
		return func() { s.network.drop() }
	}
}

// link matches all packets on a node's public or private link.
func link(n *node, side string) []string {
	return []string{fmt.Sprintf(`iifname "%s-%s"`, n.Name, side), fmt.Sprintf(`oifname "%s-%s"`, n.Name, side)}
}

// connections matches the packets of the connections that one address opens to another. Those that the other opens are not affected.
func connections(from, to any) string {
	return fmt.Sprintf("ct original ip saddr %v ct original ip daddr %v", from, to)
}

// oneWayTo drops the target's connections to one peer, on both networks. Dropping all packets in one direction would instead break TCP
// in both.
func oneWayTo(peer role) func(*scene) func() {
	return dropping(func(s *scene) []string {
		to := s.nodeWith(peer)
		return []string{connections(s.target.Private, to.Private), connections(s.target.Public, to.Public)}
	})
}

// inbound matches connections from some sources to the public side of the target, or of all nodes if the row has no target.
func inbound(s *scene, sources string) (matches []string) {
	for _, n := range s.nodes {
		if s.target == nil || s.target == n {
			matches = append(matches, fmt.Sprintf(`oifname "%s-public" ct direction original ip saddr %s`, n.Name, sources))
		}
	}
	return matches
}

func freezing(process string) func(*scene) func() {
	return func(s *scene) func() {
		s.signal(s.target, "STOP", process)
		return func() { s.signal(s.target, "CONT", process) }
	}
}

// cutPower cuts the links first, so that no peer learns of the closed sockets.
func cutPower(s *scene) func() {
	s.network.drop(append(link(s.target, "public"), link(s.target, "private")...)...)
	s.signal(s.target, "KILL", "*")
	return func() {
		s.network.drop()
		if s.row.store == localEtcd {
			s.startEtcdMember(s.target.Machine)
		}
		s.startAgent(s.target)
	}
}

// flapIdlePool makes the pool unreachable twice, each time for longer than its health checks and ingress.stale_after take together.
func flapIdlePool(s *scene) func() {
	const down, up = 35 * time.Second, 8 * time.Second
	unreachable := connections(s.target.Private, s.cloud.serverOf(blog))

	s.network.drop(unreachable)
	time.Sleep(down)
	s.network.drop()
	time.Sleep(up)
	s.network.drop(unreachable)
	time.Sleep(down)
	return func() { s.network.drop() }
}

// stageRepair breaks the health check of a pool with clients, and applies the correction. During its trial only one node finds the pool up.
func stageRepair(s *scene) func() {
	visitors := s.startReservedIPClients(blog)
	s.applyBlog(`health_status: "204"`, "--at-once --no-wait")
	s.await("the pool is down on all nodes", func() error {
		for _, n := range s.nodes {
			if s.get(s.t.Context(), n.Public, blog) == nil {
				return errors.New(n.Name + " serves it")
			}
		}
		return nil
	})

	broken := time.Now()
	s.applyBlog(`health_status: "200"`, "")
	s.await("the pool is repaired", func() error { return visitors.since(broken).checkServed() })
	return func() {}
}

func losePoolInMaintenance(s *scene) func() {
	s.startReservedIPClients(blog)
	time.Sleep(warmUp) // The pool has had requests until its maintenance begins.
	s.applyBlog("maintenance: {enabled: true}", "")
	s.network.drop(connections(s.target.Private, s.cloud.serverOf(blog)))

	return func() {
		s.network.drop()
		time.Sleep(warmUp) // The health check passes again.
		s.applyBlog("maintenance: {enabled: false}", "")
	}
}

// exhaustConnections keeps enough slow requests open at the reserved IP to fill HAProxy's connections and its listen queue.
func exhaustConnections(s *scene) func() {
	ctx, cancel := context.WithCancel(s.t.Context())
	for range 4 * s.row.fault.maxconn {
		s.every(ctx, requestInterval, func() { s.request(ctx, s.cloud.reservedIP, web, "/slow?ms=20000") })
	}
	return cancel
}
