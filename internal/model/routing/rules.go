package routing

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// Pool is the part of a pool that decides which requests it receives.
type Pool struct {
	Name string
	// Hosts include RedirectHosts, which redirect to the first of them.
	Hosts, RedirectHosts, Paths []string
	Routes                      []inventory.Route
	TCPPort                     uint16
	// TargetOnly pools have no rules: they receive requests only through splits.
	TargetOnly bool
	// RulePaths are the paths of access rules and redirects. They claim nothing, but need normalization.
	RulePaths []string
	// RuleMatches are further sets of the pool's requests that Cases tells apart.
	RuleMatches []Match
	// Pending are the requests that other pools keep until this one serves.
	Pending []inventory.PendingRoute
}

// PoolOf returns the routing that a pool declares.
func PoolOf(spec *inventory.PoolSpec) Pool {
	b := &spec.Backend
	return Pool{
		Name: spec.Name, Hosts: slices.Concat(b.Hosts, b.RedirectHosts), RedirectHosts: b.RedirectHosts, Paths: b.Paths,
		Routes: b.Routes, TCPPort: b.TCPPort, TargetOnly: b.TargetOnly,
		RulePaths: RulePaths(b),
	}
}

// PoolsOf returns the routing of stored pools, including their pending routes.
func PoolsOf(pools inventory.Pools) (all []Pool) {
	for p := range pools.Values() {
		pool := PoolOf(&p.PoolSpec)
		pool.Pending = p.PendingRoutes
		all = append(all, pool)
	}
	return all
}

// Match is a set of requests, or a TCP port, that only one pool can claim. The zero value matches every HTTP request.
type Match struct {
	Host, Path string // as in Route
	Port       uint16
	Matcher    inventory.Matcher
}

func (m Match) String() string {
	if m.Port != 0 {
		return fmt.Sprintf("port %d", m.Port)
	}
	return m.Matcher.Describe(m.Host, cmp.Or(m.Path, "/"))
}

// Rule is one match that a pool declares.
type Rule struct {
	Match
	// Entry is its index in backend.routes, or -1 if it comes from other keys.
	Entry int

	declaredPath string // distinguishes "/" from no path
}

// Rules expands what a pool declares. An entry of routes replaces the rule that hosts and paths give for the same match.
func (p *Pool) Rules() (rules []Rule) {
	if p.TargetOnly {
		return nil
	}
	if p.TCPPort != 0 {
		return []Rule{{Match: Match{Port: p.TCPPort}, Entry: -1}}
	}
	seen := make(map[Match]bool, p.roughSize())
	rules = make([]Rule, 0, p.roughSize())
	add := func(entry int, matcher inventory.Matcher, hosts []string, paths ...string) {
		for _, host := range orAny(hosts) {
			for _, path := range orAny(paths) {
				if path = inventory.CanonicalPath(path); matcher != "" {
					path = cmp.Or(path, "/")
				}
				if m := (Match{Host: inventory.CanonicalHost(host), Path: strings.TrimSuffix(path, "/"), Matcher: matcher}); !seen[m] {
					seen[m], rules = true, append(rules, Rule{m, entry, path})
				}
			}
		}
	}
	for i := range p.Routes {
		if r := &p.Routes[i]; r.Host != "" {
			for _, m := range r.Matchers() {
				add(i, m, []string{r.Host}, r.Path)
			}
		}
	}
	for i := range p.Routes {
		if r := &p.Routes[i]; r.Host == "" {
			for _, m := range r.Matchers() {
				add(i, m, p.Hosts, r.Path)
			}
		}
	}
	if len(p.Routes) == 0 || len(p.Hosts)+len(p.Paths) > 0 {
		add(-1, "", p.Hosts, p.Paths...)
	}
	return rules
}

// roughSize estimates the number of rules.
func (p *Pool) roughSize() int { return max(1, len(p.Hosts))*max(1, len(p.Paths)) + len(p.Routes) }

// Claims returns the matches of a pool's rules.
func Claims(spec *inventory.PoolSpec) (all []Match) {
	pool := PoolOf(spec)
	for _, rule := range pool.Rules() {
		all = append(all, rule.Match)
	}
	return all
}

// SplitRoutes returns the matches that a pool's split covers, and whether the pool has no others.
func SplitRoutes(spec *inventory.PoolSpec) (covered []Match, isWholePool bool) {
	pool := PoolOf(spec)
	rules := pool.Rules()
	for _, rule := range rules {
		if spec.Backend.Splits(rule.Entry) {
			covered = append(covered, rule.Match)
		}
	}
	return covered, len(covered) == len(rules)
}

// RedirectHost returns the host to which the pool redirects a canonical host, or an empty string.
func (p *Pool) RedirectHost(host string) string {
	if target := inventory.CanonicalHost(orAny(p.Hosts)[0]); target != host && p.redirects(host) {
		return target
	}
	return ""
}

func (p *Pool) redirects(host string) bool {
	return slices.ContainsFunc(p.RedirectHosts, func(h string) bool { return inventory.CanonicalHost(h) == host })
}

// findPool returns a pool that is known to be in the list.
func findPool(pools []Pool, name string) *Pool {
	return &pools[slices.IndexFunc(pools, func(p Pool) bool { return p.Name == name })]
}

// orAny returns one empty pattern in place of none.
func orAny(patterns []string) []string {
	if len(patterns) == 0 {
		return []string{""}
	}
	return patterns
}

// challengePath is where a CA asks for a token (RFC 8555, 8.3).
const challengePath = "/.well-known/acme-challenge"

// HandlesChallenges reports whether the pool claims the path of ACME challenges, so that the load balancer leaves them to it.
func (p *Pool) HandlesChallenges() bool {
	isChallenge := func(path string) bool { return strings.HasPrefix(inventory.CanonicalPath(path)+"/", challengePath+"/") }
	return slices.ContainsFunc(p.Paths, isChallenge) ||
		slices.ContainsFunc(p.Routes, func(r inventory.Route) bool { return isChallenge(r.Path) })
}
