package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// The frontend decides once which of a pool's rules match a request, before anything rewrites it, and keeps that in variables. Limits and
// denials have their own, because they match every spelling of a path.

func ruleVariable(kind, pool string, i int) string {
	return fmt.Sprintf("txn.%s_%s_%d", kind, strings.ReplaceAll(pool, "-", "_"), i)
}

func (b *Backend) ruleVariable(kind string, i int) string { return ruleVariable(kind, b.Name, i) }

// hasMatched is the condition that a rule's options apply. It holds in backends too.
func (b *Backend) hasMatched(i int) string {
	return "{ var(" + b.ruleVariable("rule", i) + ") -m found }"
}

// matchesRule is hasMatched for a chain, and isRestrictedBy the condition that the rule's limits and its denial apply.
func (p *party) matchesRule(i int) string { return p.on + " " + p.hasMatched(i) }

func (p *party) isRestrictedBy(i int) string {
	return p.on + " { var(" + p.ruleVariable("limit", i) + ") -m found }"
}

// ruleSelection returns the lines that choose the options of rules.
func (c *chain) ruleSelection() []string {
	var l ruleList
	for i := range c.parties {
		l.addOptionSelection(&c.parties[i])
	}
	l.addCORSSelection(c)
	return l
}

// ruleScope is the condition that a request is for a rule's pool and host. The agent's checks are of routes alone.
func (p *party) ruleScope(r *inventory.Rule) string {
	return p.on + " !{ var(txn.asked) -m found }" + onHost(r.Host)
}

func (l *ruleList) addOptionSelection(p *party) {
	for i := range p.Options.Rules {
		if r := &p.Options.Rules[i]; hasOptions(*r) {
			l.addSelection(p.ruleVariable("rule", i), p.ruleScope(r)+belowPath(r.Path), r.Route())
		}
	}
}

func (l *ruleList) addLimitSelection(p *party) {
	for i := range p.Options.Rules {
		if r := &p.Options.Rules[i]; r.Restricts() {
			l.addSelection(p.ruleVariable("limit", i), p.ruleScope(r)+l.addRestrictedPath(p, i), inventory.Route{Match: r.Match})
		}
	}
}

// hasOptions reports whether a rule has anything but limits and a denial.
func hasOptions(r inventory.Rule) bool {
	return !reflect.DeepEqual(r, inventory.Rule{
		Host: r.Host, Path: r.Path, Exact: r.Exact, Match: r.Match, Deny: r.Deny, RateLimit: r.RateLimit, MaxBodyMiB: r.MaxBodyMiB,
	})
}

func (l *ruleList) addSelection(variable, scope string, route inventory.Route) {
	var terms ruleList
	terms.addTermACLs(route.Matchers()...)
	*l = append(*l, lists.Set(terms)...)
	for _, matcher := range route.Matchers() {
		l.addf("http-request set-var(%s) bool(true) if %s%s", variable, scope, satisfying(matcher))
	}
}

// addRestrictedPath declares the ACL for the path of a rule's limits, and returns its condition with a space before it.
func (l *ruleList) addRestrictedPath(p *party, i int) string {
	r, name := &p.Options.Rules[i], fmt.Sprintf("rule_%s_%d_path", p.id, i)
	switch {
	case r.Exact:
		l.addProtectedPath(name, "str", r.Path)
	case treatment.Prefix(r.Path) != "":
		l.addProtectedPath(name, "beg", r.Path)
	default:
		return ""
	}
	return " " + name
}

func (l *ruleList) addClientTimeouts(p *party) {
	for i := range p.Options.Rules {
		if timeout := p.Options.Rules[i].ClientTimeout; timeout > 0 {
			l.addf(".if version_atleast(3.0)")
			l.addf("http-request set-timeout client %s if %s", duration(time.Duration(timeout)), p.matchesRule(i))
			l.addf(".endif")
		}
	}
}

func (l *ruleList) addDenials(p *party) {
	for i := range p.Options.Rules {
		if p.Options.Rules[i].Deny {
			l.addf("%s if %s", respond(403, "Access denied."), p.isRestrictedBy(i))
		}
	}
}

// addFixedResponses lets the last rule that has one respond.
func (l *ruleList) addFixedResponses(p *party) {
	for i := range slices.Backward(p.Options.Rules) {
		switch f := p.Options.Rules[i].Respond; {
		case f == nil:
		case f.Body == "":
			l.addf("http-request return status %d if %s", f.StatusCode(), p.matchesRule(i))
		default:
			l.addf("http-request return status %d content-type %s string %s if %s",
				f.StatusCode(), quoteWord(contentType(f)), escapeWord(f.Body), p.matchesRule(i))
		}
	}
}

// contentType adds the charset to the default type. A body is always UTF-8, and browsers would guess otherwise.
func contentType(f *inventory.FixedResponse) string {
	if declared := schema.WithDefaults(*f).ContentType; declared != "text/plain" {
		return declared
	}
	return "text/plain; charset=utf-8"
}

// escapeWord writes any text, even of several lines, as one word of letters, digits and escapes.
func escapeWord(text string) string {
	var word strings.Builder
	for _, c := range []byte(text) {
		isLetter := 'a' <= c|0x20 && c|0x20 <= 'z'
		if isDigit := '0' <= c && c <= '9'; isLetter || isDigit {
			word.WriteByte(c)
		} else {
			fmt.Fprintf(&word, `\x%02x`, c)
		}
	}
	return word.String()
}

// backendRules returns the lines for the rules' request headers and timeouts, which belong in the backend.
func (b *Backend) backendRules() []string {
	var l ruleList
	for i := range b.Options.Rules {
		r := &b.Options.Rules[i]
		for _, rule := range headerRules("http-request", r.RequestHeaders) {
			l.addf("%s if %s", rule, b.hasMatched(i))
		}
		for name, timeout := range lists.ByKey(map[string]inventory.Duration{"server": r.Timeout, "tunnel": r.WebSocketTimeout}) {
			if timeout > 0 {
				l.addf("http-request set-timeout %s %s if %s", name, duration(time.Duration(timeout)), b.hasMatched(i))
			}
		}
	}
	return l
}

// responseRules returns the lines for the response headers of rules. They follow those of the pool, and so override them.
func (c *chain) responseRules() []string {
	var l ruleList
	for n := range c.parties {
		p := &c.parties[n]
		for i := range p.Options.Rules {
			l.addResponseHeaders(&p.Options.Rules[i], p.matchesRule(i))
		}
	}
	l.addCORSHeaders(c)
	return l
}

func (l *ruleList) addResponseHeaders(r *inventory.Rule, condition string) {
	if r.SuccessOnly {
		condition += " { status lt 400 }"
	}
	for _, rule := range headerRules("http-after-response", r.ResponseHeaders) {
		l.addf("%s if %s", rule, condition)
	}
	for name, value := range lists.ByKey(r.DefaultResponseHeaders) {
		l.addf("http-after-response add-header %s %s if %s { res.fhdr_cnt(%[1]s) eq 0 }", name, quoteFormat(value), condition)
	}
	for name, value := range lists.ByKey(r.AddResponseHeaders) {
		l.addf("http-after-response add-header %s %s if %s", name, quoteFormat(value), condition)
	}
}
