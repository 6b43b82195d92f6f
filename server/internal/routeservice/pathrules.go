package routeservice

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/access"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// ruleMatch is how one of a pool's rules applies to a request.
type ruleMatch struct {
	*inventory.Rule
	field string
	// hasOptions means that the request matches as it would a route. Its limits and denial apply if it isRestricted.
	hasOptions, isRestricted bool
}

func (e *explanation) matchRules(p *inventory.Pool, host string, path access.Path) (all []ruleMatch) {
	req := routing.Request{Host: host, Path: path.Normalized, Method: e.req.Method, Query: e.url.RawQuery, Header: e.req.Header}
	for i := range p.Backend.Rules {
		r := &p.Backend.Rules[i]
		all = append(all, ruleMatch{
			Rule: r, field: fmt.Sprintf("backend.rules[%d]", i), hasOptions: req.IsSelectedBy(r.Route()),
			isRestricted: req.IsSelectedBy(inventory.Route{Host: r.Host, Match: r.Match}) && path.IsRestrictedBy(r),
		})
	}
	return all
}

// addRules explains what the rules do. It reports whether one denies the request, or responds to a preflight.
func (e *explanation) addRules(rules []ruleMatch) bool {
	for _, r := range rules {
		if effects := r.effects(); len(effects) > 0 {
			e.notef("gets %s (%s)", strings.Join(effects, "; "), r.field)
		}
	}
	for _, r := range rules {
		if r.Deny && r.isRestricted {
			e.respondf(http.StatusForbidden, "is denied (%s)", r.field)
			return true
		}
	}
	isPreflight := e.req.Method == http.MethodOptions && e.req.Header.Get("Origin") != "" &&
		e.req.Header.Get("Access-Control-Request-Method") != ""
	for _, r := range slices.Backward(rules) {
		if r.CORS != nil && r.hasOptions && isPreflight {
			e.respondf(http.StatusNoContent, "the load balancer responds to this CORS preflight itself (%s)", r.field)
			return true
		}
	}
	return false
}

// addFixedResponse reports whether a rule responds.
func (e *explanation) addFixedResponse(rules []ruleMatch) bool {
	for _, r := range slices.Backward(rules) {
		if r.Respond != nil && r.hasOptions {
			e.respondf(int32(r.Respond.StatusCode()), "the load balancer responds itself (%s)", r.field)
			return true
		}
	}
	return false
}

// effects names headers without their values, which may be secret.
func (r ruleMatch) effects() (all []string) {
	add := func(applies bool, format string, value any) {
		if applies {
			all = append(all, fmt.Sprintf(format, value))
		}
	}
	addHeaders := func(key string, headers map[string]string) {
		add(r.hasOptions && len(headers) > 0, key+" %s", strings.Join(slices.Sorted(maps.Keys(headers)), ", "))
	}
	add(r.hasOptions && r.Timeout > 0, "timeout %s", time.Duration(r.Timeout))
	add(r.hasOptions && r.ClientTimeout > 0, "client_timeout %s", time.Duration(r.ClientTimeout))
	add(r.hasOptions && r.WebSocketTimeout > 0, "websocket_timeout %s", time.Duration(r.WebSocketTimeout))
	addHeaders("request_headers", r.RequestHeaders)
	addHeaders("response_headers", r.ResponseHeaders)
	addHeaders("add_response_headers", r.AddResponseHeaders)
	addHeaders("default_response_headers", r.DefaultResponseHeaders)
	add(r.isRestricted && r.MaxBodyMiB > 0, "max_body_mib %d", r.MaxBodyMiB)
	if r.CORS != nil {
		add(r.hasOptions, "CORS for %s", strings.Join(r.CORS.AllowOrigins, ", "))
	}
	if r.RateLimit != nil {
		add(r.isRestricted, "a rate limit of %s", schema.WithDefaults(*r.RateLimit))
	}
	return all
}
