package condition

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
)

// rateLimitedCheck warns of health checks that get status 429, unless the pool lists the statuses that it expects.
func rateLimitedCheck(st *inventory.State, p *inventory.Pool) []inventory.Condition {
	for n := range st.Nodes.Values() {
		if p.Backend.HealthStatus == "" && slices.Contains(n.RateLimitedChecks, p.Name) {
			return []inventory.Condition{ofPool(inventory.EventCheckRateLimited, p.Name, time.Time{},
				"the health check of "+p.Backend.WithDefaults().HealthPath+" gets HTTP status 429, so it cannot detect a broken application",
				healthcheck.Fix(healthcheck.RateLimited))}
		}
	}
	return nil
}
