package routing

import (
	"slices"
	"strings"
)

// Decision explains where an HTTP request goes.
type Decision struct {
	// Host and Path are normalized.
	Host, Path string
	// IsAmbiguous means that the path is rejected with 400. The fields below are empty then.
	IsAmbiguous bool
	// Pool receives the request, and is empty for a 404. While a route is pending, it is not the pool of the first candidate.
	Pool string
	// RedirectHost is the host to which that pool redirects, if any.
	RedirectHost string
	// Candidates are the rules that match, in order of precedence.
	Candidates []Candidate
}

// Entry returns the index in backend.routes of the receiving pool's most specific rule, or -1.
func (d *Decision) Entry() int {
	for _, c := range d.Candidates {
		if c.Pool == d.Pool {
			return c.Entry
		}
	}
	return -1
}

// Candidate is a rule that matches a request.
type Candidate struct {
	Rule
	Pool string
}

// Resolve routes a request as the built-in template does. host has no port, and path is as the client sends it.
func Resolve(pools []Pool, host, path string) Decision {
	path, ok := PathModeOf(pools).Normalize(path)
	d := Decision{Host: strings.TrimRight(strings.ToLower(host), "."), Path: path, IsAmbiguous: !ok}
	if d.IsAmbiguous {
		return d
	}
	if d.Pool = NewTable(Routes(pools)).find(d.Host, path); d.Pool != "" {
		d.RedirectHost = findPool(pools, d.Pool).RedirectHost(d.Host)
	}
	for i := range pools {
		for _, rule := range pools[i].Rules() {
			if rule.Port == 0 && rule.CoversHost(d.Host) && strings.HasPrefix(path+"/", rule.Path+"/") {
				d.Candidates = append(d.Candidates, Candidate{rule, pools[i].Name})
			}
		}
	}
	slices.SortFunc(d.Candidates, func(a, b Candidate) int {
		return compareRoutes(Route{a.Host, a.declaredPath, a.Pool}, Route{b.Host, b.declaredPath, b.Pool})
	})
	return d
}

// CoversHost reports whether the match includes a canonical host.
func (m Match) CoversHost(host string) bool {
	suffix, isWildcard := strings.CutPrefix(m.Host, "*")
	return m.Host == "" || m.Host == host || isWildcard && strings.HasSuffix(host, suffix)
}
