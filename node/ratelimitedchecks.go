package node

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
)

// rateLimitMemory is how long a 429 is reported. A limiter lets some checks through, which must not make the warning flap.
const rateLimitMemory = time.Minute

// rateLimitedChecks finds the pools in which a health check has lately passed with status 429.
type rateLimitedChecks struct {
	complete time.Time            // the sample's time of that name
	seen     map[string]time.Time // by pool
}

func (c *rateLimitedChecks) update(sample haproxy.Sample) []string {
	if !c.complete.Equal(sample.Complete) {
		c.read(sample)
	}
	return slices.Sorted(maps.Keys(c.seen))
}

func (c *rateLimitedChecks) read(sample haproxy.Sample) {
	if c.seen == nil {
		c.seen = map[string]time.Time{}
	}
	c.complete = sample.Complete
	for key, h := range sample.Servers {
		if h.IsRateLimited {
			pool, _, _ := strings.Cut(key, "/")
			c.seen[pool] = c.complete
		}
	}
	maps.DeleteFunc(c.seen, func(_ string, at time.Time) bool { return c.complete.Sub(at) >= rateLimitMemory })
}

// healthOfDroplet returns the health of a droplet's server. A 429 does not show that an application works, so it admits no new droplet
// unless backend.health_status lists it.
func healthOfDroplet(st *inventory.State, d *inventory.Droplet, sample haproxy.Sample) haproxy.ServerHealth {
	h, _ := sample.Server(d.Pool, haproxy.ServerName(d.ID))
	if !h.IsRateLimited || d.Phase != inventory.Booting {
		return h
	}
	if p := st.Pools.Get(d.Pool); p != nil && p.BackendOf(d).HealthStatus == "" {
		h.Up = false
		h.Check = healthcheck.RateLimited
	}
	return h
}
