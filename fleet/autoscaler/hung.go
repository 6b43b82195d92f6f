package autoscaler

import (
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// hungRequests are those that one node has open to a release that may hang. More droplets would not end them, so they are not load.
type hungRequests struct {
	generation int64
	count      int
}

// after returns the hung requests in a node's next sample of a pool.
func (h hungRequests) after(s *inventory.State, node, pool string, sample inventory.PoolSample) hungRequests {
	r := s.Rollouts.Get(pool)
	if r == nil {
		return hungRequests{}
	}
	if h.count == 0 || h.generation == r.Generation {
		return hungRequests{r.Generation, release.SuspectRequests(s, r, sample)}
	}

	// The release was abandoned. Nodes no longer count its requests, which stay open until its droplets have drained.
	remains := false
	sessions := 0
	for _, d := range s.PoolDroplets(pool) {
		mayHaveRequests := d.Phase == inventory.Draining || d.Phase == inventory.Serving && release.IsInProgress(r)
		if d.Generation == h.generation && mayHaveRequests {
			remains = true
			sessions += s.Nodes.Get(node).Health(d).Sessions
		}
	}
	if !remains {
		return hungRequests{}
	}
	h.count = min(max(h.count, sessions), sample.InFlight)
	return h
}
