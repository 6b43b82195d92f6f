package config

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// matcherRules returns the rules that run the steps of a routing.Program. They follow the lookup in the route map, and leave a pool's
// name in txn.pool, or nothing. A step that matches overwrites the marks of the others.
func matcherRules(pools []routing.Pool, steps []routing.Step) []string {
	if !slices.ContainsFunc(pools, func(p routing.Pool) bool { return p.HasMatchers() }) {
		return nil
	}
	var l ruleList
	for _, step := range steps {
		l.addTermACLs(step.Matcher)
	}
	for i := range pools { // a pool selects among all of its routes, even those that other pools shadow
		for _, r := range pools[i].Routes {
			l.addTermACLs(r.Matchers()...)
		}
	}
	l = lists.Set(l)
	for i, step := range steps { // the agent's checks are of hosts and paths alone
		l.addf("http-request set-var(txn.pool) str(%s) if { var(txn.pool) -m sub %s }%s !{ var(txn.asked) -m found }",
			step.Pool, routing.StepMark(i), satisfying(step.Matcher))
	}
	l.addf("http-request unset-var(txn.pool) if { var(txn.pool) -m beg / }")
	l.addf("http-request set-var(txn.pool) var(txn.pool),field(1,/) if { var(txn.pool) -m end / }")
	return l
}

// checkMatcherRules rejects a file without the rules for matchers, in which the values of the route map would name no pool.
func checkMatcherRules(cfg *Config, file []byte) error {
	rules := cfg.compiledRoutes().matcherRules
	if len(rules) == 0 || len(cfg.clientBinds()) == 0 {
		return nil
	}

	followLookup := containsInOrder(file, slices.Concat([]string{"set-var(txn.path)", RouteMapPrefix(cfg.File)}, rules))
	before, _, _ := bytes.Cut(file, []byte(rules[0])) // one of backend.rules may declare the same ACL again
	isPoolUsedBefore := bytes.Contains(before, []byte("var(txn.pool),concat(")) || bytes.Contains(before, []byte("var(txn.pool) -m str"))
	if followLookup && !isPoolUsedBefore {
		return nil
	}
	return fmt.Errorf("the template ignores exact or match in backend.routes, whose .MatcherRules must precede every rule that depends on "+
		"the pool: %s", templateFix)
}

func (l *ruleList) addTermACLs(matchers ...inventory.Matcher) {
	for _, m := range matchers {
		for t := range m.Terms() {
			l.addf("acl %s %s", termName(t), termTest(t))
		}
	}
}

// satisfying returns the condition that a request satisfies a matcher, with a space before each word.
func satisfying(m inventory.Matcher) (condition string) {
	for t := range m.Terms() {
		condition += " " + termName(t)
	}
	return condition
}

func termName(t inventory.MatchTerm) string {
	sum := sha256.Sum256([]byte(inventory.NewMatcher(t)))
	return fmt.Sprintf("match_%s_%x", t.Kind, sum[:8])
}

func termTest(t inventory.MatchTerm) string {
	switch t.Kind {
	case inventory.ExactTerm:
		return exactPathTest(t.Value)
	case inventory.MethodTerm:
		return "method,concat() -m str " + quoteWord(t.Value)
	case inventory.HeaderTerm:
		return fmt.Sprintf("req.fhdr(%s) -m str -- %s", t.Name, quoteWord(t.Value))
	case inventory.ContainsTerm:
		if t.Value == "" {
			return fmt.Sprintf("req.fhdr_cnt(%s) gt 0", t.Name)
		}
		return fmt.Sprintf("req.fhdr(%s) -i -m sub -- %s", t.Name, quoteWord(t.Value))
	}
	// HAProxy's urlp would compare every value of a repeated parameter, split at semicolons, and not decode names.
	value := "=" + queryPattern(t.Value)
	if t.Value == "" {
		value = "=?"
	}
	return fmt.Sprintf("query -m reg '(?<![^&])%s(?![^=&])(*COMMIT)%s(?![^&])'", queryPattern(t.Name), value)
}

func exactPathTest(path string) string {
	if path == "/" {
		return "var(txn.path),concat(/) -m str / //" // normalization leaves nothing of /a/..
	}
	return "var(txn.path) -m str " + quoteWord(path)
}

// queryPattern matches every encoding of a text in a query.
func queryPattern(text string) string {
	var pattern strings.Builder
	for _, c := range []byte(text) {
		switch c {
		case '&', '+', '%':
			fmt.Fprintf(&pattern, `(?i:%%%02x)`, c)
		case ' ':
			pattern.WriteString(`(?:[+]|%20)`)
		default:
			fmt.Fprintf(&pattern, `(?:\x%02x|(?i:%%%02x))`, c, c)
		}
	}
	return pattern.String()
}
