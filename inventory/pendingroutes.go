package inventory

import "fmt"

// PendingRoute is a host and path that is moving to a pool which does not serve yet. Until it does, the requests stay with the pool
// that had them. Among the pending routes of a pool the most specific match counts, and only for requests that the pool's backend claims.
type PendingRoute struct {
	// Host and Path have the canonical form of Backend.Hosts and Backend.Paths. Empty is any.
	Host string `json:"host,omitempty"`
	Path string `json:"path,omitempty"`
	// From is the pool that keeps the requests. The pool's own name exempts them from a less specific pending route.
	From string `json:"from"`
	// Matcher narrows the route to some of the requests for Host and Path.
	Matcher Matcher `json:"matcher,omitempty"`
}

// validatePendingRoutes rejects routes that cannot be written into HAProxy's map.
func validatePendingRoutes(routes []PendingRoute) error {
	for i, r := range routes {
		switch {
		case r.Host != "" && !hostPattern.MatchString(r.Host):
			return fmt.Errorf("pending_routes[%d].host: %q %s", i, r.Host, hostFix)
		case r.Path != "" && checkPath(r.Path) != "":
			return fmt.Errorf("pending_routes[%d].path: %q %s", i, r.Path, pathFix)
		case !matcherPattern.MatchString(string(r.Matcher)):
			return fmt.Errorf("pending_routes[%d].matcher: %q is not a list of terms", i, r.Matcher)
		}
	}
	return nil
}

// AcceptsRequestsEmpty says whether the pool is meant to get requests while no droplet of it serves: it shows its maintenance page, or
// it has scaled to zero and waits for a request. Routes move to such a pool immediately.
func (p *Pool) AcceptsRequestsEmpty() bool {
	return p.IsInMaintenance() || p.StartsOnDemand() && p.Desired == 0
}
