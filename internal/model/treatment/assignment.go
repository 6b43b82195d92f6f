package treatment

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// assignment is a request that goes to one pool, unless something responds first. Its steps are in the order of the template's rules.
type assignment struct {
	// req has the normalized host and path.
	req   *Request
	path  Path
	route *inventory.Route // nil unless it rewrites the path

	owner, target *inventory.Pool
	// pools are the owner, and the target if that is another pool. rules are theirs.
	pools []*inventory.Pool
	rules []Rule
	// selected are the rules whose options apply, and restricting those whose limits and denials do.
	selected, restricting []Rule

	out Outcome
}

func newAssignment(req *Request, t *Treatment, target *inventory.Pool, route *inventory.Route) *assignment {
	a := &assignment{req: req, path: t.Path, route: route, owner: t.Owner, target: target, out: Outcome{Pool: target}}
	a.pools = slices.Compact([]*inventory.Pool{t.Owner, target})
	for _, p := range a.pools {
		a.rules = append(a.rules, RulesOf(p.Name, &p.Backend)...)
	}

	for _, r := range a.rules {
		if req.IsSelectedBy(r.Route()) {
			a.selected = append(a.selected, r)
		}
		if r.Restricts() && a.isRestrictedBy(r) {
			a.restricting = append(a.restricting, r)
		}
	}
	return a
}

func (a *assignment) isRestrictedBy(r Rule) bool {
	return a.path.isRestrictedBy(r.Rule) && a.req.IsSelectedBy(inventory.Route{Host: r.Host, Match: r.Match})
}

// outcome takes the response that precedes all rules, if any, and the changes that every request's headers get on arrival.
func (a *assignment) outcome(early *Response, arrival HeaderChanges) Outcome {
	o := &a.out
	fixed := a.fixedResponse()
	o.Access = a.accessRules()
	respondsWithError := fixed != nil && fixed.Status >= http.StatusBadRequest
	o.IsClosed = a.deny() != nil || respondsWithError
	if early != nil {
		o.Response = early
		o.ResponseHeaders = a.poolResponseHeaders()
		return *o
	}

	o.CORS = a.selectCORS()
	o.ResponseHeaders = a.responseHeaders()
	o.Response = a.firstResponse()
	if o.Response != nil {
		return *o
	}

	o.RequestHeaders = a.requestHeaders(arrival)
	a.setTimeouts()
	return *o
}

// firstResponse runs the steps until one responds. Those that pass record their options.
func (a *assignment) firstResponse() *Response {
	a.countInPool()
	if r := cmp.Or(a.checkClient(), a.respondToPreflight(), a.deny()); r != nil {
		return r
	}

	a.limitConcurrency()
	a.countInRule()
	if r := cmp.Or(a.askForPassword(), a.redirect(), a.fixedResponse()); r != nil {
		return r
	}

	a.limitBody()
	a.out.ForwardedPath = a.path.sent
	if a.route != nil {
		path, ok := rewrite(a.path.sent, a.route)
		if !ok {
			return &Response{Kind: BadRewrite, Status: http.StatusBadRequest}
		}
		a.out.ForwardedPath = path
	}

	if a.req.isHeldByMaintenance(a.target) {
		return &Response{Kind: Maintenance, Status: http.StatusServiceUnavailable, Source: poolSource(a.target, "maintenance")}
	}
	return nil
}

func poolSource(p *inventory.Pool, key string) Source { return Source{p.Name, "backend", key} }

// countInPool applies the owner's rate limit. A preflight passes, so that the page can read the 429 of the request that follows it.
func (a *assignment) countInPool() {
	if limit := a.owner.Backend.RateLimit; limit != nil && a.respondToPreflight() == nil {
		a.count(limit, poolSource(a.owner, "rate_limit"))
	}
}

func (a *assignment) countInRule() {
	if !slices.ContainsFunc(a.restricting, func(r Rule) bool { return r.RateLimit != nil }) {
		return
	}
	for _, r := range LimitOrder(a.rules) {
		if slices.Contains(a.restricting, r) {
			a.count(r.RateLimit, r.Source("rate_limit"))
			return
		}
	}
}

func (a *assignment) count(limit *inventory.RateLimit, source Source) {
	if !a.req.comesFrom(limit.Exempt) {
		a.out.Limits = append(a.out.Limits, Limit{schema.WithDefaults(*limit), source})
	}
}

// limitConcurrency shares the counter of the owner's rate limit, and so its exemptions.
func (a *assignment) limitConcurrency() {
	b := &a.owner.Backend
	isExempt := b.RateLimit != nil && a.req.comesFrom(b.RateLimit.Exempt)
	if b.MaxRequestsPerClient > 0 && !isExempt {
		a.out.MaxRequests = Option[int]{b.MaxRequestsPerClient, poolSource(a.owner, "max_requests_per_client")}
	}
}

// deny names the narrowest of the rules that deny the request, so that each of them is the source for some request.
func (a *assignment) deny() *Response {
	var narrowest *Rule
	for i := range a.restricting {
		if r := &a.restricting[i]; r.Deny && (narrowest == nil || narrowest.Includes(*r)) {
			narrowest = r
		}
	}
	if narrowest == nil {
		return nil
	}
	return &Response{Kind: Denied, Status: http.StatusForbidden, Source: narrowest.Source("deny")}
}

func (a *assignment) redirect() *Response {
	for i := range a.owner.Backend.Redirects {
		if r := &a.owner.Backend.Redirects[i]; r.Matches(a.req.Host, a.req.Path) {
			return &Response{
				Kind: Redirect, Status: cmp.Or(r.Status, http.StatusPermanentRedirect), Location: routing.Location(r, a.path.sent, a.req.Query),
				Source: Source{Pool: a.owner.Name, Section: fmt.Sprintf("backend.redirects[%d]", i)},
			}
		}
	}
	return nil
}

func (a *assignment) fixedResponse() *Response {
	fixed := lastOption(a.selected, "respond", func(r Rule) *inventory.FixedResponse { return r.Respond })
	if fixed.Value == nil {
		return nil
	}
	return &Response{Kind: FixedResponse, Status: fixed.Value.StatusCode(), Body: fixed.Value.Body, Source: fixed.Source}
}

// limitBody takes each pool's limit from its last rule, or else from the pool. In a split, the lower one applies.
func (a *assignment) limitBody() {
	for _, p := range a.pools {
		own := slices.DeleteFunc(slices.Clone(a.restricting), func(r Rule) bool { return r.Pool != p.Name })
		limit := lastOption(own, "max_body_mib", func(r Rule) int { return r.MaxBodyMiB })
		if limit.Value == 0 {
			limit = Option[int]{p.Backend.MaxBodyMiB, poolSource(p, "max_body_mib")}
		}

		lowest := a.out.MaxBodyMiB.Value
		if isLower := lowest == 0 || limit.Value <= lowest; limit.Value > 0 && isLower {
			a.out.MaxBodyMiB = limit
		}
	}
}

func (a *assignment) setTimeouts() {
	o := &a.out
	o.Timeout = lastOption(a.selected, "timeout", func(r Rule) time.Duration { return time.Duration(r.Timeout) })
	if timeout := time.Duration(a.target.Backend.Timeout); o.Timeout.Value == 0 && timeout > 0 {
		o.Timeout = Option[time.Duration]{timeout, poolSource(a.target, "timeout")}
	}
	o.HasOwnTimeout = slices.ContainsFunc(a.selected, func(r Rule) bool {
		isNarrow := Prefix(r.Path) != "" || r.Exact || r.Match != nil
		return r.Timeout > 0 && isNarrow
	})
	o.ClientTimeout = lastOption(a.selected, "client_timeout", func(r Rule) time.Duration { return time.Duration(r.ClientTimeout) })
	o.WebSocketTimeout = lastOption(a.selected, "websocket_timeout", func(r Rule) time.Duration { return time.Duration(r.WebSocketTimeout) })
}
