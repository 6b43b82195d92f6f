package ingress

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

const reachesNoDroplet = "'s HAProxy finds no droplet up, and another node does"

// updateReach keeps the time from which a node counts as cut off from the droplets. Servers that it has not checked, as after a reload,
// neither begin that nor end it.
func (h *health) updateReach(s *inventory.State, node *inventory.Node, t times, now time.Time) {
	switch {
	case node == nil || !s.MayBeCutOff(node):
		h.cutOff = time.Time{}
	case h.cutOff.IsZero() && s.IsCutOff(node):
		h.cutOff = now.Add(t.stale + checksApart(s))
	}
}

// checksApart returns how much later than another one a HAProxy may find out that a droplet is down, or up again: each checks by its own
// clock.
func checksApart(s *inventory.State) (longest time.Duration) {
	for pool := range s.Pools.Values() {
		longest = max(longest, time.Duration(pool.Backend.WithDefaults().CheckInterval))
	}
	return longest
}
