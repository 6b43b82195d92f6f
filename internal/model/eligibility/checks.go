package eligibility

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/prose"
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
		return name + "'s HAProxy has failed"
	}
	return fmt.Sprintf("%s's HAProxy is %s", name, n.HAProxy)
}

func isRunning(n *inventory.Node) bool { return n != nil && n.HAProxy == "running" }

func isDrained(m *inventory.Member) bool { return m != nil && !m.Drained.IsZero() }

// A check is one thing that clients need of a running node. They are ordered by how much that explains.
type check int

const (
	reachesServers check = iota
	hasRoutes
	hasCertificates
)

// A fault is a check that a node fails and another one passes. Its pool is empty if it concerns the whole site.
type fault struct {
	check check
	pool  string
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
	// all has every check, for every pool that it applies to.
	all         []fault
	certificate int64
}

func newChecker(s *inventory.State) *checker {
	c := &checker{state: s.WithUpstreams(), certificate: neededCertificate(s)}
	c.all = []fault{{check: hasRoutes}, {check: hasCertificates}}
	for name, pool := range s.Pools.All() {
		if !pool.Worker {
			c.all = append(c.all, fault{reachesServers, name}, fault{hasRoutes, name})
		}
	}
	return c
}

func (c *checker) run(n *inventory.Node, f fault) outcome {
	switch {
	case !isRunning(n):
		return unknown
	case f.check == reachesServers:
		return c.checkServers(n, f.pool)
	case f.check == hasRoutes:
		return c.checkRoutes(n, f.pool)
	case n.SiteCertificates < c.certificate:
		return fails
	}
	return passes
}

// checkServers passes if a node finds one of a pool's servers up, or has one that the scale-in guard holds.
func (c *checker) checkServers(n *inventory.Node, pool string) outcome {
	isHold := func(held inventory.Condition) bool { return held.Pool == pool && len(held.Names) > 0 }
	if slices.ContainsFunc(n.Conditions, isHold) {
		return passes
	}
	result := fails
	for _, d := range c.state.PoolDroplets(pool) {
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

// checkRoutes fails if a node cannot load the latest version of a pool, or of the settings.
func (c *checker) checkRoutes(n *inventory.Node, pool string) outcome {
	var latest inventory.Revision
	if p := c.state.Pools.Get(pool); p != nil {
		latest = p.Mod
	} else if c.state.Settings != nil {
		latest = c.state.Settings.Mod
	}
	switch {
	case n.AppliedFor(pool) >= latest:
		return passes
	case n.ErrorFor(pool) != "":
		return fails
	}
	return unknown
}

func (c *checker) isPassedByAny(f fault) bool {
	return slices.ContainsFunc(c.state.SortedNodes(), func(n *inventory.Node) bool { return c.run(n, f) == passes })
}

// faultsOf returns the checks that a node fails and another one passes.
func (c *checker) faultsOf(n *inventory.Node) (found []fault) {
	for _, f := range c.all {
		if c.run(n, f) == fails && c.isPassedByAny(f) {
			found = append(found, f)
		}
	}
	return found
}

func (c *checker) reachesAny(n *inventory.Node) bool {
	return slices.ContainsFunc(c.all, func(f fault) bool { return f.check == reachesServers && c.run(n, f) == passes })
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

// rank is how well a running node serves clients, compared with the others.
type rank struct {
	faults []fault
	// isCutOff means that it reaches no pool at all, while another node does.
	isCutOff bool
}

func (c *checker) rankOf(n *inventory.Node, faults []fault) rank {
	missesPool := slices.ContainsFunc(faults, func(f fault) bool { return f.check == reachesServers })
	return rank{faults: faults, isCutOff: missesPool && !c.reachesAny(n)}
}

// beats reports whether clients would gain something, and lose nothing, by moving from the other node to this one.
func (r rank) beats(other rank) bool {
	if r.isCutOff != other.isCutOff {
		return other.isCutOff
	}
	hasOwnFault := slices.ContainsFunc(r.faults, func(f fault) bool { return !slices.Contains(other.faults, f) })
	return len(r.faults) < len(other.faults) && !hasOwnFault
}

// pools returns, sorted, those for which the node fails a check.
func (r rank) pools(failed check) (names []string) {
	for _, f := range r.faults {
		if f.check == failed && f.pool != "" {
			names = append(names, f.pool)
		}
	}
	slices.Sort(names)
	return names
}

// describe names the worst of a node's faults.
func (r rank) describe(name string) string {
	const mostPools = 5
	switch unreachable := r.pools(reachesServers); {
	case r.isCutOff:
		return name + "'s HAProxy sees no healthy droplet, but another node does"
	case len(unreachable) > 0:
		return fmt.Sprintf("%s's HAProxy sees no healthy server in pool %s, but another node does", name, prose.List(unreachable, mostPools))
	case slices.ContainsFunc(r.faults, func(f fault) bool { return f.check == hasRoutes }):
		return name + "'s HAProxy cannot load a configuration that another node has loaded"
	}
	return name + "'s HAProxy is missing TLS certificates for HTTPS hosts"
}
