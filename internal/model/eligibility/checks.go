package eligibility

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// stoppedReason says why a node serves no client at all, or returns "". n may be nil.
func stoppedReason(name string, n *inventory.Node) string {
	switch {
	case n == nil:
		return name + " is unresponsive"
	case isRunning(n):
		return ""
	case n.HAProxy == "failed":
		return name + "'s HAProxy has stopped or does not respond"
	case n.HAProxy == "starting" && n.HAProxyPID != 0: // the agent has lost its connection to that process
		return name + "'s HAProxy does not respond"
	}
	return fmt.Sprintf("%s's HAProxy is %s", name, n.HAProxy)
}

func isRunning(n *inventory.Node) bool { return n != nil && n.HAProxy == "running" }

func isDrained(m *inventory.Member) bool { return m != nil && !m.Drained.IsZero() }

// A need is one thing that clients need of a running node.
type need int

const (
	reachesServers need = iota
	hasRoutes
	hasCertificates
)

// A check tests one need. Its pool is empty if it concerns the whole site.
type check struct {
	need need
	pool string
}

// outcome is the result of a check on one node.
type outcome int

const (
	unknown outcome = iota // as after a reload, before the first health check
	passes
	fails
)

// checker runs the checks on the nodes of one state.
type checker struct {
	state *inventory.State // with upstreams
	// all has the checks by which nodes are compared.
	all []check
	// empty has the pools that have no server on any node, so that nothing can be said of who reaches them.
	empty       map[string]bool
	certificate int64
}

func newChecker(s *inventory.State) *checker {
	c := &checker{state: s.WithUpstreams(), empty: map[string]bool{}, certificate: neededCertificate(s)}
	c.all = []check{{need: hasRoutes}, {need: hasCertificates}}
	for name, pool := range s.Pools.All() {
		if !isCompared(s, pool) {
			continue
		}
		c.all = append(c.all, check{reachesServers, name}, check{hasRoutes, name})
		if !hasServers(c.state, name) {
			c.empty[name] = true
		}
	}
	return c
}

func hasServers(s *inventory.State, pool string) bool {
	isServing := func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }
	holds := func(n *inventory.Node) bool { return holdsServers(n, pool) }
	return slices.ContainsFunc(s.PoolDroplets(pool), isServing) || slices.ContainsFunc(s.SortedNodes(), holds)
}

// holdsServers reports whether a node's scale-in guard keeps servers of a pool that the records lack.
func holdsServers(n *inventory.Node, pool string) bool {
	return slices.ContainsFunc(n.Conditions, func(held inventory.Condition) bool { return held.Pool == pool && len(held.Names) > 0 })
}

// isCompared reports whether a difference between nodes in a pool says which of them serves clients better.
func isCompared(s *inventory.State, p *inventory.Pool) bool {
	sendsNoRequests := p.Worker || serving.IsInMaintenance(p)
	differsOnPurpose := s.StagedBackends.Get(p.Name).IsPending()
	return !sendsNoRequests && !differsOnPurpose
}

// run runs a check on a node whose HAProxy runs.
func (c *checker) run(n *inventory.Node, what check) outcome {
	switch {
	case what.need == reachesServers && c.empty[what.pool]:
		return unknown
	case what.need == reachesServers:
		return checkServers(c.state, n, what.pool)
	case what.need == hasRoutes:
		return checkRoutes(c.state, n, what.pool)
	case n.SiteCertificates < c.certificate:
		return fails
	}
	return passes
}

// missesPool reports whether a node finds all servers of a compared pool down.
func (c *checker) missesPool(n *inventory.Node) bool {
	return slices.ContainsFunc(c.all, func(what check) bool { return isAboutServers(what) && c.run(n, what) == fails })
}

// checkServers passes if a node finds one of a pool's servers up, or has one that the scale-in guard holds. s has the upstreams.
func checkServers(s *inventory.State, n *inventory.Node, pool string) outcome {
	if holdsServers(n, pool) {
		return passes
	}
	result := fails
	for _, d := range s.PoolDroplets(pool) {
		switch health := n.Health(d).Health; {
		case d.Phase != inventory.Serving:
		case health == inventory.Up:
			return passes
		case health == inventory.Unchecked:
			result = unknown
		}
	}
	return result
}

// checkAnyPool passes if checkServers does for some pool that takes requests, and fails if it fails for all.
func checkAnyPool(s *inventory.State, n *inventory.Node) outcome {
	if !isRunning(n) {
		return unknown
	}
	result := fails
	for name, pool := range s.Pools.All() {
		if pool.Worker {
			continue
		}
		switch checkServers(s, n, name) {
		case passes:
			return passes
		case unknown:
			result = unknown
		case fails:
		}
	}
	return result
}

// ReachesAnyServer reports whether a node finds some server up, whatever the other nodes do. n may be nil.
func ReachesAnyServer(s *inventory.State, n *inventory.Node) bool {
	return checkAnyPool(s.WithUpstreams(), n) == passes
}

// ReachesNoServer reports whether a node finds every server down, while another node finds one up. Its private network is down then, or a
// firewall keeps it out, so its health checks say nothing about the servers.
func ReachesNoServer(s *inventory.State, n *inventory.Node) bool {
	reachesAny := func(other *inventory.Node) bool { return ReachesAnyServer(s, other) }
	return checkAnyPool(s.WithUpstreams(), n) == fails && slices.ContainsFunc(s.SortedNodes(), reachesAny)
}

// DividesNodes reports whether one node reaches a pool and another does not. The comparison then needs the pool's request rate.
func DividesNodes(s *inventory.State, pool string) bool {
	s = s.WithUpstreams()
	isAny := func(want outcome) bool {
		return slices.ContainsFunc(s.SortedNodes(), func(n *inventory.Node) bool { return isRunning(n) && checkServers(s, n, pool) == want })
	}
	return isAny(fails) && isAny(passes)
}

// checkRoutes fails if a node cannot load the latest version of a pool, or of the settings.
func checkRoutes(s *inventory.State, n *inventory.Node, pool string) outcome {
	var latest inventory.Revision
	if p := s.Pools.Get(pool); p != nil {
		latest = p.Mod
	} else if s.Settings != nil {
		latest = s.Settings.Mod
	}
	switch {
	case n.AppliedFor(pool) >= latest:
		return passes
	case n.ErrorFor(pool) != "":
		return fails
	}
	return unknown
}

// neededCertificate returns the number up to which a node must have certificates: that of the last name whose clients are sent to HTTPS.
// What no node in service has is not asked of any.
func neededCertificate(s *inventory.State) (needed int64) {
	if s.Settings == nil || s.Settings.Ingress.HTTPS == nil {
		return 0
	}
	var loaded int64
	for name, n := range s.Nodes.All() {
		if isRunning(n) && !isDrained(s.Members.Get(name)) {
			loaded = max(loaded, n.SiteCertificates)
		}
	}
	for c := range s.SiteCertificates.Values() {
		if c.IsServed && c.First <= loaded {
			needed = max(needed, c.First)
		}
	}
	return needed
}
