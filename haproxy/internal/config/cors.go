package config

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Of the rules with CORS that match a request, the last one decides. txn.cors names it, and txn.origin is set if it allows the origin.

const (
	hasAllowedOrigin = "{ var(txn.origin) -m found }"
	isCORSPreflight  = "{ var(txn.cors_preflight) -m found }"
)

func (p *party) followsCORS(i int) string {
	return p.on + " { var(txn.cors) -m str " + p.ruleVariable("rule", i) + " }"
}

// hasCORS returns the condition that one of the chain's rules with CORS applies. It is empty if there are none.
func (c *chain) hasCORS() string {
	for _, p := range c.parties {
		if slices.ContainsFunc(p.Options.Rules, func(r inventory.Rule) bool { return r.CORS != nil }) {
			return c.owner().on + " { var(txn.cors) -m found }"
		}
	}
	return ""
}

// PassesPreflights reports whether the chain has CORS, so that its rate limit must let preflights pass.
func (c *chain) PassesPreflights() bool { return c.hasCORS() != "" }

func (l *ruleList) addCORSSelection(c *chain) {
	hasCORS := c.hasCORS()
	if hasCORS == "" {
		return
	}

	l.addf("http-request set-var(txn.announced) req.fhdr(access-control-request-method) if %s METH_OPTIONS { req.fhdr(origin) -m found }",
		c.owner().on)
	for n := range slices.Backward(c.parties) {
		for _, r := range slices.Backward(c.parties[n].rules()) {
			if r.CORS != nil {
				l.addCORSRule(&c.parties[n], r)
			}
		}
	}

	l.addf("http-request set-var(txn.cors_preflight) var(txn.announced) if %s", hasCORS)
	l.addf("http-request set-var(txn.cors_headers) req.fhdr(access-control-request-headers) if %s %s", hasCORS, isCORSPreflight)
	// This precedes all rules that set response headers, so it removes only the application's.
	l.addf("http-after-response del-header %s -m beg if %s", treatment.CORSPrefix, hasCORS)
}

func (l *ruleList) addCORSRule(p *party, r treatment.Rule) {
	choose := "http-request set-var(txn.cors) str(" + p.ruleVariable("rule", r.Index) + ") if %s !{ var(txn.cors) -m found }"
	l.addf(choose, p.matchesRule(r.Index))
	if r.Match != nil {
		for _, matcher := range r.Route().Matchers() {
			l.addf(choose, p.on+" { var(txn.announced) -m found }"+onHost(r.Host)+belowPath(r.Path)+l.addAnnouncedTerms(matcher))
		}
	}

	on := p.followsCORS(r.Index)
	if slices.Contains(r.CORS.AllowOrigins, "*") {
		l.addf("http-request set-var(txn.origin) str(*) if %s { req.fhdr(origin) -m found }", on)
		return
	}
	l.addf("http-request set-var(txn.origin) req.fhdr(origin) if %s { req.fhdr_cnt(origin) eq 1 } { req.fhdr(origin) -m reg %s }",
		on, quoteWord(treatment.OriginsPattern(r.CORS.AllowOrigins)))
}

// addAnnouncedTerms is like satisfying, for the request that a preflight announces: it names that one's method, and its headers
// without their values.
func (l *ruleList) addAnnouncedTerms(m inventory.Matcher) (condition string) {
	for t := range m.Terms() {
		name := "announces_" + termName(t)
		switch t.Kind {
		case inventory.MethodTerm:
			l.addOnce("acl " + name + " var(txn.announced) -m str " + quoteWord(t.Value))
		case inventory.HeaderTerm, inventory.ContainsTerm:
			l.addOnce("acl " + name + " " + termTest(t))
			l.addOnce("acl " + name + " req.hdr(access-control-request-headers) -i -m str -- " + t.Name)
		default:
			name = termName(t)
		}
		condition += " " + name
	}
	return condition
}

// addPreflightResponse precedes basic auth, because a preflight never has credentials. It also precedes denials and limits, so that the
// page can read the error that the actual request gets.
func (l *ruleList) addPreflightResponse(c *chain) {
	if c.hasCORS() != "" {
		l.addf("http-request return status 204 if %s %s", c.owner().on, isCORSPreflight)
	}
}

// addCORSHeaders follows all other response headers. Every response varies by origin, even one to a request without it.
func (l *ruleList) addCORSHeaders(c *chain) {
	hasCORS := c.hasCORS()
	if hasCORS == "" {
		return
	}

	for _, name := range treatment.CORSHeaders {
		if c.setsResponseHeader(treatment.CORSPrefix + name) {
			l.addf("http-after-response del-header %s%s if %s", treatment.CORSPrefix, name, hasCORS)
		}
	}
	l.addf("http-after-response add-header Vary Origin if %s !{ res.hdr(Vary) -i -m str origin }", hasCORS)
	for n := range c.parties {
		for _, r := range c.parties[n].rules() {
			if r.CORS != nil {
				l.addAllowance(schema.WithDefaults(*r.CORS), c.parties[n].followsCORS(r.Index))
			}
		}
	}
}

// setsResponseHeader reports whether the chain's pool or one of its rules names a response header.
func (c *chain) setsResponseHeader(name string) bool {
	lists := []map[string]string{c.ResponseHeaders}
	for _, p := range c.parties {
		for _, r := range p.rules() {
			lists = append(lists, r.ResponseHeaders, r.AddResponseHeaders, r.DefaultResponseHeaders)
		}
	}
	return slices.ContainsFunc(lists, func(headers map[string]string) bool {
		return slices.ContainsFunc(slices.Collect(maps.Keys(headers)), func(other string) bool { return strings.EqualFold(other, name) })
	})
}

func (l *ruleList) addAllowance(c inventory.CORS, on string) {
	allowed := on + " " + hasAllowedOrigin
	set := func(name, value, condition string) {
		if value != "" {
			l.addf("http-after-response set-header Access-Control-%s %s if %s", name, value, condition)
		}
	}
	set("Allow-Origin", "%[var(txn.origin)]", allowed)
	if c.AllowCredentials {
		set("Allow-Credentials", "true", allowed)
	}
	set("Expose-Headers", listOr(c.ExposeHeaders, "*"), allowed)

	preflight := allowed + " " + isCORSPreflight
	set("Allow-Methods", listOr(c.AllowMethods, "%[var(txn.cors_preflight)]"), preflight)
	set("Allow-Headers", listOr(c.AllowHeaders, "%[var(txn.cors_headers)]"), preflight)
	set("Max-Age", strings.TrimSuffix(duration(time.Duration(c.MaxAge).Truncate(time.Second)), "s"), preflight)
}

// listOr returns a header's value for a list, which is forAny if that has a star, and empty for an empty list.
func listOr(items []string, forAny string) string {
	switch {
	case len(items) == 0:
		return ""
	case slices.Contains(items, "*"):
		return forAny
	}
	return quoteFormat(strings.Join(items, ", "))
}
