package condition

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// redirectedCheck warns of a health check that only gets redirects, unless the pool lists the statuses that it expects.
func redirectedCheck(st *inventory.State, p *inventory.Pool) []inventory.Condition {
	for n := range st.Nodes.Values() {
		if p.Backend.HealthStatus == "" && slices.Contains(n.RedirectedChecks, p.Name) {
			return []inventory.Condition{ofPool(inventory.EventCheckRedirected, p.Name, time.Time{},
				"the health check of "+p.Backend.WithDefaults().HealthPath+" only gets redirects, so it may pass while the application is broken",
				redirectFix(p))}
		}
	}
	return nil
}

func redirectFix(p *inventory.Pool) string {
	const fixPath = "set backend.health_path to a path that returns 200, or accept redirects with backend.health_status: 300-399"
	if p.Backend.ChecksAsClient() {
		return "if the application redirects to HTTPS, turn on ingress.https; otherwise " + fixPath
	}
	return "if the application redirects to HTTPS, set backend.health_as_client to true; otherwise " + fixPath
}
