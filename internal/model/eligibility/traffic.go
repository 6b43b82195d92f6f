package eligibility

import (
	"maps"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// trafficMemory is how long a pool counts as used after its last reported request. The node that had the requests may have died, and a
// quiet site must not regain a bad DNS record between two visitors.
const trafficMemory = 10 * time.Minute

// requestRates has the traffic of each pool on all nodes together, so that a node does not look better for having lost its clients. Nodes
// report it for pools that fail requests, and for those that divide them (DividesNodes).
type requestRates map[string]requestRate

type requestRate struct {
	perSecond float64
	reported  time.Time
}

// updated returns the rates after an observation.
func (r requestRates) updated(s *inventory.State, now time.Time) requestRates {
	next := requestRates{}
	for _, n := range s.SortedNodes() {
		for pool, rate := range n.PoolErrors {
			if rate.Requests > 0 && !isStray(rate) {
				next[pool] = requestRate{next[pool].perSecond + rate.Requests, now}
			}
		}
	}

	remembered := requestRates{}
	for pool, rate := range r {
		if now.Sub(rate.reported) < trafficMemory {
			remembered[pool] = rate
		}
	}
	maps.Copy(remembered, next)
	return remembered
}

// isStray reports whether a rate stands for one failed request alone, such as a scanner's. That is no reason to cut connections.
func isStray(rate inventory.ErrorRate) bool {
	return rate.Failures == 1 && rate.Requests <= rate.AppErrors+rate.ProxyErrors
}

// sum returns the requests per second that fail on a node which fails these checks of servers.
func (r requestRates) sum(checks []check) (perSecond float64) {
	for _, pool := range poolsOf(checks) {
		perSecond += r[pool].perSecond
	}
	return perSecond
}
