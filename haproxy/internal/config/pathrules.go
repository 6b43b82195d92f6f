package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// The frontend decides once which of a pool's rules match a request, before anything rewrites it, and keeps that in variables. Limits and
// denials have their own, because they match every spelling of a path.

func (b *Backend) ruleVariable(kind string, i int) string {
	return fmt.Sprintf("txn.%s_%s_%d", kind, strings.ReplaceAll(b.Name, "-", "_"), i)
}

// matchesRule is the condition that a rule's options apply, and isRestrictedBy that its limits and its denial do.
func (b *Backend) matchesRule(i int) string {
	return "{ var(" + b.ruleVariable("rule", i) + ") -m found }"
}
func (b *Backend) isRestrictedBy(i int) string {
	return "{ var(" + b.ruleVariable("limit", i) + ") -m found }"
}

// RuleSelection returns the frontend's lines that choose the options of rules. They precede the rate limits of pools, whose responses
// get the rules' headers too.
func (v *view) RuleSelection() []string {
	var l ruleList
	for n := range v.Backends {
		if b := &v.Backends[n].Backend; len(b.Options.Rules) > 0 {
			l.declareHandles(b)
			l.addOptionSelection(b)
			l.addCORSSelection(b)
		}
	}
	return l
}

// ruleScope is the condition that a request is for a rule's pool and host. The agent's checks are of routes alone.
func (b *Backend) ruleScope(r *inventory.Rule) string {
	return b.handles() + " !{ var(txn.asked) -m found }" + onHost(r.Host)
}

func (l *ruleList) addOptionSelection(b *Backend) {
	for i := range b.Options.Rules {
		if r := &b.Options.Rules[i]; hasOptions(*r) {
			l.addSelection(b.ruleVariable("rule", i), b.ruleScope(r)+belowPath(r.Path), r.Route())
		}
	}
}

func (l *ruleList) addLimitSelection(b *Backend) {
	for i := range b.Options.Rules {
		if r := &b.Options.Rules[i]; r.Restricts() {
			l.addSelection(b.ruleVariable("limit", i), b.ruleScope(r)+l.addRestrictedPath(b, i), inventory.Route{Match: r.Match})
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
func (l *ruleList) addRestrictedPath(b *Backend, i int) string {
	r, name := &b.Options.Rules[i], fmt.Sprintf("rule_%s_%d_path", b.Name, i)
	switch {
	case r.Exact:
		l.addProtectedPath(name, "str", r.Path)
	case pathPrefix(r.Path) != "":
		l.addProtectedPath(name, "beg", r.Path)
	default:
		return ""
	}
	return " " + name
}

func (l *ruleList) addClientTimeouts(b *Backend) {
	for i := range b.Options.Rules {
		if timeout := b.Options.Rules[i].ClientTimeout; timeout > 0 {
			l.addf(".if version_atleast(3.0)")
			l.addf("http-request set-timeout client %s if %s", duration(time.Duration(timeout)), b.matchesRule(i))
			l.addf(".endif")
		}
	}
}

func (l *ruleList) addDenials(b *Backend) {
	for i := range b.Options.Rules {
		if b.Options.Rules[i].Deny {
			l.addf("%s if %s", respond(403, "Access denied."), b.isRestrictedBy(i))
		}
	}
}

// addFixedResponses lets the last rule that has one respond.
func (l *ruleList) addFixedResponses(b *Backend) {
	for i := range slices.Backward(b.Options.Rules) {
		switch f := b.Options.Rules[i].Respond; {
		case f == nil:
		case f.Body == "":
			l.addf("http-request return status %d if %s", f.StatusCode(), b.matchesRule(i))
		default:
			l.addf("http-request return status %d content-type %s string %s if %s",
				f.StatusCode(), quoteWord(cmp.Or(f.ContentType, "text/plain")), escapeWord(f.Body), b.matchesRule(i))
		}
	}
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
			l.addf("%s if %s", rule, b.matchesRule(i))
		}
		for name, timeout := range lists.ByKey(map[string]inventory.Duration{"server": r.Timeout, "tunnel": r.WebSocketTimeout}) {
			if timeout > 0 {
				l.addf("http-request set-timeout %s %s if %s", name, duration(time.Duration(timeout)), b.matchesRule(i))
			}
		}
	}
	return l
}

// ResponseRules returns the frontend's lines for the response headers of rules. They follow those of the pools, and so override them.
func (v *view) ResponseRules() []string {
	var l ruleList
	for n := range v.Backends {
		b := &v.Backends[n].Backend
		for i := range b.Options.Rules {
			l.addResponseHeaders(&b.Options.Rules[i], b.matchesRule(i))
		}
		l.addCORSHeaders(b)
	}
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
