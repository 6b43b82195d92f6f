package config

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/doproxy/doproxy/internal/model/idn"
	"github.com/doproxy/doproxy/inventory"
)

// ruleList collects lines of haproxy.cfg.
type ruleList []string

func (l *ruleList) addf(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

func (l *ruleList) addOnce(line string) {
	if !slices.Contains(*l, line) {
		*l = append(*l, line)
	}
}

// respond returns an action that responds with a fixed text.
func respond(status int, text string) string {
	return fmt.Sprintf(`http-request return status %d content-type text/plain string "%s\n"`, status, text)
}

// quoteWord writes a text as one literal word.
func quoteWord(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// owns is the condition that the backend owns the request's route.
func (b *Backend) owns() string { return "{ var(txn.pool) -m str " + b.Name + " }" }

// requestRules returns the rules for request IDs, access, limits, responses and rewrites, in the order that package treatment describes.
// Each step runs for all parties before the next.
func (c *chain) requestRules() []string {
	var l ruleList
	owner := c.owner()
	forAll := func(step func(*party)) {
		for i := range c.parties {
			step(&c.parties[i])
		}
	}

	if slices.ContainsFunc(c.parties, func(p party) bool { return p.protectsPaths() }) {
		l.addAccessPath(owner)
	}
	forAll(l.addRequestID)
	l.addRewriteSelection(owner)
	forAll(l.addLimitSelection)
	forAll(l.addClientTimeouts)
	forAll(func(p *party) { l.addClientIdentity(p, c.trustedProxies) })

	forAll(c.markDenials(&l, l.addClientChecks))
	l.addPreflightResponse(c)
	forAll(l.addDenials)
	l.addConcurrencyLimit(owner)
	l.addRuleRateLimits(c)
	forAll(c.markDenials(&l, l.addBasicAuth))

	l.addRedirects(owner)
	for i := range slices.Backward(c.parties) {
		l.addFixedResponses(&c.parties[i])
	}
	forAll(l.addBodyLimit)
	l.addRewrites(owner)
	return l
}

func (b *Backend) protectsPaths() bool {
	return len(b.Options.Access) > 0 || slices.ContainsFunc(b.Options.Rules, func(r inventory.Rule) bool { return r.Restricts() })
}

func (l *ruleList) addRequestID(p *party) {
	if name := p.Options.RequestID; name != "" {
		l.addf("http-request set-var(txn.request_id) uuid if %s !{ var(txn.request_id) -m found }", p.on)
		l.addf("http-request set-header %s %%[var(txn.request_id)] if %s", name, p.on)
		l.addf("http-after-response set-header %s %%[var(txn.request_id)] if %s { var(txn.request_id) -m found }", name, p.on)
	}
}

// StickyCookieAttributes returns the attributes of the sticky cookie as a log format.
func (b backendView) StickyCookieAttributes() string {
	text, sameSite, secure := "Path=/; HttpOnly", "Lax", "%[var(txn.secure,0),iif(; Secure,)]"
	if o := b.Options.StickyCookieOptions; o != nil {
		if o.MaxAge > 0 {
			text += fmt.Sprintf("; Max-Age=%d", time.Duration(o.MaxAge)/time.Second)
		}
		if o.Domain != "" {
			text += "; Domain=" + idn.ToASCII(o.Domain) // older versions stored it as it was written
		}
		sameSite = cmp.Or(map[string]string{"strict": "Strict", "none": "None"}[o.SameSite], sameSite)
		if sameSite == "None" { // browsers reject it otherwise
			secure = "; Secure"
		}
	}
	return text + "; SameSite=" + sameSite + secure
}

// proxyOptions returns the server keywords for the PROXY protocol. A separate health port gets no header.
func (b *Backend) proxyOptions() string {
	options := map[string]string{"v1": " send-proxy", "v2": " send-proxy-v2"}[b.Options.ProxyProtocol]
	if options != "" && b.HealthCheckPort == 0 {
		options += " check-send-proxy"
	}
	return options
}

// checkRequestRules rejects a file that lacks any request rule, or the variables that they read. checkOptions would accept a template
// that renders only a part of an option.
func checkRequestRules(t *template.Template, cfg *Config, file []byte) error {
	if t == nil || t == Builtin || len(cfg.clientBinds()) == 0 { // the search takes the whole file for each pool
		return nil
	}
	v := newView(cfg)
	for _, c := range v.Chains {
		needed := slices.Concat(c.RuleSelection, c.RequestRules, c.ResponseRules)
		if len(needed) > 0 && !containsInOrder(file, slices.Insert(needed, 0, "set-var(txn.normalize)", "set-var(txn.pool)")) {
			return fmt.Errorf("the template ignores backend.access, redirects, request_id, max_body_mib or a route's rewrite, or "+
				"backend.rules or max_requests_per_client: %s", templateFix)
		}
	}
	for i := range v.Backends {
		b := &v.Backends[i]
		if rules := b.SplitRouteRules(); len(rules) > 0 && !containsInOrder(file, slices.Insert(rules, 0, v.SplitLogField())) {
			return fmt.Errorf("the template ignores the split routes of pool %s: %s", b.Name, templateFix)
		}
		if !containsInOrder(file, b.ownRuleTexts()) {
			return fmt.Errorf("the template ignores backend.rules or max_requests_per_client of pool %s: %s", b.Name, templateFix)
		}
		if b.TCPPort != 0 && !containsInOrder(file, b.TCPAccessRules()) {
			return fmt.Errorf("the template ignores backend.access of pool %s: %s", b.Name, templateFix)
		}
	}
	return nil
}

// ownRuleTexts returns what a file needs for a backend's rules and concurrency limit, beside the frontend's rules.
func (b *backendView) ownRuleTexts() []string {
	if b.Options.MaxRequestsPerClient > 0 && b.RateLimit != nil {
		return append([]string{"table " + b.Name + " ", ",conn_cur"}, b.ruleLines()...)
	}
	return b.ruleLines()
}

func containsInOrder(file []byte, texts []string) bool {
	for _, text := range texts {
		var ok bool
		if _, file, ok = bytes.Cut(file, []byte(text)); !ok {
			return false
		}
	}
	return true
}
