package conflict

import (
	"cmp"
	"fmt"
	"net/url"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// checkRolloutChecks finds the declared checks whose path no client's request brings to their pool.
func (f *finder) checkRolloutChecks(names []string) {
	var site *treatment.Site
	for _, name := range names {
		p := f.st.Pools.Get(name)
		checks := p.RolloutChecks()
		if len(checks) == 0 {
			continue
		}
		if site == nil {
			site = treatment.NewSite(treatment.Declared(f.st))
		}

		s := &ruleSearch{f, site, p, f.ownersOf(p)}
		for i, check := range checks {
			if obstacle := s.findObstacle(check); obstacle != "" {
				f.warnf(name, fmt.Sprintf("rollout.checks[%d].path", i), check.Path,
					"%s, so the check tests a request that the droplets never get from clients: use a path that clients request", obstacle)
			}
		}
	}
}

// findObstacle returns why the load balancer never forwards a check's path to the pool. It is empty if it does, or if no route reaches
// the pool yet.
func (s *ruleSearch) findObstacle(check inventory.RolloutCheck) (obstacle string) {
	target, err := url.ParseRequestURI(check.Path)
	if err != nil || len(s.owners) == 0 {
		return ""
	}

	for _, owner := range s.owners {
		for _, route := range routing.Claims(&owner.PoolSpec) {
			req := route.Typical()
			req.Path = target.EscapedPath()
			req.Query = cmp.Or(target.RawQuery, req.Query)

			found, isForwarded := s.describeObstacle(s.site.Treat(treatment.Request{Request: req, IsTLS: true}))
			if isForwarded {
				return ""
			}
			obstacle = cmp.Or(obstacle, found)
		}
	}
	return cmp.Or(obstacle, "matches none of the pool's routes")
}

// describeObstacle returns the setting that responds to a request in the pool's place, if there is one. Maintenance is temporary.
func (s *ruleSearch) describeObstacle(t treatment.Treatment) (obstacle string, isForwarded bool) {
	for i := range t.Outcomes {
		switch o := &t.Outcomes[i]; {
		case o.Pool == nil, o.Pool.Name != s.pool.Name:
		case o.Response == nil, o.Response.Kind == treatment.Maintenance:
			return "", true
		case o.Response.Section != "":
			return "gets the load balancer's own response because of " + o.Response.Field(), false
		default:
			return "gets the load balancer's own response", false
		}
	}
	return "", false
}
