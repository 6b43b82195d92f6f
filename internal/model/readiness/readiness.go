// Package readiness decides whether a load balancer is ready: whether it serves the cluster's routes and certificates. Launch,
// replacement, restart and upgrade all wait for it. Failover has its own, weaker test, because any running HAProxy is better than none.
package readiness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

// maxGaps limits the result of Gaps.
const maxGaps = 20

// IsRunning reports whether a node's agent reports a running HAProxy. n may be nil.
func IsRunning(n *inventory.Node) bool { return n != nil && n.HAProxy == "running" }

// Failure says why a node's HAProxy does not run its configuration, whatever the other nodes do, or returns "". n may be nil.
func Failure(n *inventory.Node) string {
	switch {
	case n == nil:
		return "its agent is unresponsive"
	case n.Error != "":
		return "its HAProxy failed to load the configuration: " + secret.Hide(n.Error)
	case !IsRunning(n):
		return "its HAProxy is " + n.HAProxy
	}
	return ""
}

// These gaps hide others, so they are never accepted as known.
const (
	notLoaded = "its HAProxy has not loaded the pools yet"
	notTested = "it has not tested its routes yet"
)

// Gaps returns the reasons why a node is not ready. The same gap always has the same text.
//
// A gap that at least half of the other running nodes share is the cluster's, such as a broken application or a certificate that HAProxy
// rejects everywhere. It does not count, so that it cannot block a repair.
func Gaps(s *inventory.State, name string, now time.Time) []string {
	n := s.Nodes.Get(name)
	if !IsRunning(n) || max(n.Applied, n.OthersApplied) == 0 {
		return []string{cmp.Or(Failure(n), notLoaded)}
	}
	c := comparison{state: s.WithUpstreams(), node: n}
	for _, other := range s.SortedNodes() {
		if other != n && IsRunning(other) && max(other.Applied, other.OthersApplied) > 0 {
			c.peers = append(c.peers, other)
		}
	}
	c.check(Failure(n), func(n *inventory.Node) bool { return n.Error != "" })
	c.checkRoutes()
	c.checkCertificates(now)
	if len(c.peers) > 0 { // only another node can show that these are this node's fault
		c.checkCertificateFiles()
		c.checkDroplets()
	}
	return c.gaps
}

// FirstNew returns the first gap that is not among the known ones, or "". A restart must not fail for what was wrong before it.
func FirstNew(gaps, known []string) string {
	for _, gap := range gaps {
		if gap == notLoaded || gap == notTested || !slices.Contains(known, gap) {
			return gap
		}
	}
	return ""
}

// Rejection names something of which a node serves an earlier version, or returns "". A new node would not have that version.
func Rejection(s *inventory.State, n *inventory.Node) string {
	for _, name := range slices.Sorted(maps.Keys(n.CertificateErrors)) {
		if s.SiteCertificates.Get(name) != nil {
			return "it cannot load the TLS certificate of " + name
		}
	}
	return Failure(n)
}

// comparison finds the gaps of one node.
type comparison struct {
	state *inventory.State
	node  *inventory.Node
	peers []*inventory.Node
	gaps  []string
}

// check adds a gap if the node has it and most of its peers do not.
func (c *comparison) check(gap string, hasGap func(*inventory.Node) bool) {
	if len(c.gaps) == maxGaps || !hasGap(c.node) {
		return
	}
	shared := 0
	for _, peer := range c.peers {
		if hasGap(peer) {
			shared++
		}
	}
	if shared == 0 || 2*shared < len(c.peers) {
		c.gaps = append(c.gaps, gap)
	}
}

func (c *comparison) checkRoutes() {
	c.check(notTested, func(n *inventory.Node) bool { return n.RoutesDue })
	isDown := func(d *inventory.Droplet) bool { return c.state.Reports().CountUp(d) == 0 }
	for _, lost := range c.node.Conditions {
		if lost.Type != inventory.EventRouteLost {
			continue
		}
		// Nodes test a route once, so only a new one notices that the whole pool is down.
		if len(slices.DeleteFunc(slices.Clone(c.state.PoolDroplets(lost.Pool)), isDown)) == 0 {
			continue
		}
		c.check("it does not route requests to pool "+lost.Pool, func(n *inventory.Node) bool {
			return n.ErrorFor(lost.Pool) != "" || slices.ContainsFunc(n.Conditions, func(other inventory.Condition) bool {
				return other.Type == lost.Type && other.Pool == lost.Pool
			})
		})
	}
}

func (c *comparison) checkCertificates(now time.Time) {
	if c.state.Settings == nil || c.state.Settings.Ingress.HTTPS == nil {
		return
	}
	for _, name := range slices.Sorted(c.state.SiteCertificates.Keys()) {
		if stored := c.state.SiteCertificates.Get(name); stored.IsValid(now) {
			c.check("it has not loaded the TLS certificate of "+name, func(n *inventory.Node) bool {
				return !n.HasCertificate(name, stored.First)
			})
		}
	}
}

// checkCertificateFiles accepts any file, because nodes may have different ones.
func (c *comparison) checkCertificateFiles() {
	c.check("it has not loaded haproxy.certificate", func(n *inventory.Node) bool { return len(n.CertificateFiles) == 0 })
}

func (c *comparison) checkDroplets() {
	for _, name := range slices.Sorted(maps.Keys(c.node.Servers)) {
		if d := c.state.Droplets.Get(name); d != nil && d.Phase == inventory.Serving {
			c.check("it cannot reach droplet "+name, func(n *inventory.Node) bool { return n.Health(d).Health != inventory.Up })
		}
	}
}
