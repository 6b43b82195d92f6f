package config

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Of the rules with CORS that match a request, the last one decides. txn.cors names it, and txn.origin is set if it allows the origin.

const (
	hasAllowedOrigin = "{ var(txn.origin) -m found }"
	isCORSPreflight  = "{ var(txn.cors_preflight) -m found }"
)

func (b *Backend) followsCORS(i int) string {
	return "{ var(txn.cors) -m str " + b.ruleVariable("rule", i) + " }"
}

func (l *ruleList) addCORSSelection(b *Backend) {
	for i := range slices.Backward(b.Options.Rules) {
		c := b.Options.Rules[i].CORS
		if c == nil {
			continue
		}
		on := b.followsCORS(i)
		l.addf("http-request set-var(txn.cors) str(%s) if %s !{ var(txn.cors) -m found }", b.ruleVariable("rule", i), b.matchesRule(i))
		if slices.Contains(c.AllowOrigins, "*") {
			l.addf("http-request set-var(txn.origin) str(*) if %s { req.fhdr(origin) -m found }", on)
		} else {
			l.addf("http-request set-var(txn.origin) req.fhdr(origin) if %s { req.fhdr_cnt(origin) eq 1 } { req.fhdr(origin) -m reg %s }",
				on, quoteWord(originsPattern(c.AllowOrigins)))
		}
		l.addf("http-request set-var(txn.cors_preflight) req.fhdr(access-control-request-method) if %s METH_OPTIONS "+
			"{ req.fhdr(origin) -m found }", on)
		l.addf("http-request set-var(txn.cors_headers) req.fhdr(access-control-request-headers) if %s %s", on, isCORSPreflight)
	}
}

// addPreflights responds to them. They never have credentials, and so must precede basic auth. They also use up no limit of a rule.
func (l *ruleList) addPreflights(b *Backend) {
	for i := range b.Options.Rules {
		if b.Options.Rules[i].CORS != nil {
			l.addf("http-request return status 204 if %s %s", b.followsCORS(i), isCORSPreflight)
		}
	}
}

// originsPattern matches the origins of a list. A star stands for one or more labels, and browsers omit a scheme's default port.
func originsPattern(origins []string) string {
	alternatives := make([]string, len(origins))
	for i, origin := range origins {
		for scheme, port := range map[string]string{"https://": ":443", "http://": ":80"} {
			if strings.HasPrefix(origin, scheme) {
				origin = strings.TrimSuffix(origin, port)
			}
		}
		alternatives[i] = strings.Replace(regexp.QuoteMeta(origin), `\*`, `[a-z0-9.-]+`, 1)
	}
	return "^(" + strings.Join(alternatives, "|") + ")$"
}

// addCORSHeaders replaces the application's own CORS headers. Every response varies by origin, even one to a request without it.
func (l *ruleList) addCORSHeaders(b *Backend) {
	for i := range b.Options.Rules {
		if c := b.Options.Rules[i].CORS; c != nil {
			l.addAllowance(schema.WithDefaults(*c), b.followsCORS(i))
		}
	}
}

func (l *ruleList) addAllowance(c inventory.CORS, on string) {
	l.addf("http-after-response del-header Access-Control- -m beg if %s", on)
	l.addf("http-after-response add-header Vary Origin if %s !{ res.hdr(Vary) -i -m str origin }", on)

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
