package ingress

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// A node can run, have every server, and serve nobody: its private network is down, or a firewall keeps it from the droplets. That is told
// from an application that fails everywhere by what the other nodes find.

const reachesNoDroplet = "'s HAProxy finds no droplet up, and another node does"

// updateReach keeps the time from which a node counts as cut off from the droplets. Servers that it has not checked, as after a reload,
// neither begin that nor end it.
func (h *health) updateReach(s *inventory.State, node *inventory.Node, t times, now time.Time) {
	switch {
	case node == nil || !findsNoneUp(s, node):
		h.cutOff = time.Time{}
	case h.cutOff.IsZero() && isCutOff(s, node):
		h.cutOff = now.Add(t.stale + checksApart(s))
	}
}

// isCutOff says whether a node finds every serving droplet down, and another node finds one up.
func isCutOff(s *inventory.State, node *inventory.Node) bool {
	return findsNoneUp(s, node) && !findsAny(s, node, inventory.Unchecked)
}

// findsNoneUp says whether a node finds no serving droplet up, and another node does.
func findsNoneUp(s *inventory.State, node *inventory.Node) bool {
	if len(node.Servers) == 0 || findsAny(s, node, inventory.Up) {
		return false
	}
	for name, other := range s.Nodes.All() {
		if unfit(name, other) == "" && findsAny(s, other, inventory.Up) {
			return true
		}
	}
	return false
}

// findsAny says whether a node reports this health of a droplet that serves.
func findsAny(s *inventory.State, node *inventory.Node, health string) bool {
	for d := range s.Droplets.Values() {
		if d.Phase == inventory.Serving && node.Health(d).Health == health {
			return true
		}
	}
	return false
}

// checksApart returns how much later than another one a HAProxy may find out that a droplet is down, or up again: each checks by its own
// clock.
func checksApart(s *inventory.State) (longest time.Duration) {
	for pool := range s.Pools.Values() {
		longest = max(longest, time.Duration(pool.Backend.WithDefaults().CheckInterval))
	}
	return longest
}
