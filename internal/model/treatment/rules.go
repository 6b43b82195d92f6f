package treatment

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Rule is an entry of a pool's backend.rules.
type Rule struct {
	*inventory.Rule
	Pool  string
	Index int
}

// RulesOf returns the rules of a pool. In a split, those of the target follow those of the owner.
func RulesOf(pool string, b *inventory.Backend) []Rule {
	rules := make([]Rule, len(b.Rules))
	for i := range rules {
		rules[i] = Rule{&b.Rules[i], pool, i}
	}
	return rules
}

// Source returns the source of one of the rule's keys.
func (r Rule) Source(key string) Source {
	return Source{Pool: r.Pool, Section: fmt.Sprintf("backend.rules[%d]", r.Index), Key: key}
}

// Keys returns the keys of the options that the rule sets, as in Source. Each header is an option.
func (r Rule) Keys() (keys []string) {
	for key, isSet := range lists.ByKey(map[string]bool{
		"timeout": r.Timeout > 0, "client_timeout": r.ClientTimeout > 0, "websocket_timeout": r.WebSocketTimeout > 0, "cors": r.CORS != nil,
		"max_body_mib": r.MaxBodyMiB > 0, "rate_limit": r.RateLimit != nil, "deny": r.Deny, "respond": r.Respond != nil,
	}) {
		if isSet {
			keys = append(keys, key)
		}
	}
	for _, c := range slices.Concat(r.requestHeaders(), r.responseHeaders()) {
		keys = append(keys, c.Key)
	}
	return keys
}

// Closes reports whether the rule responds with an error, as a denial does.
func (r Rule) Closes() bool {
	respondsWithError := r.Respond != nil && r.Respond.StatusCode() >= http.StatusBadRequest
	return r.Deny || respondsWithError
}

// Matches returns the sets of requests that the rule selects.
func (r Rule) Matches() []routing.Match { return routing.MatchesOf(r.Route()) }

// Includes reports whether the rule selects every request that another one does.
func (r Rule) Includes(other Rule) bool {
	wider := r.Matches()
	isIncluded := func(m routing.Match) bool {
		return slices.ContainsFunc(wider, func(w routing.Match) bool { return w.Includes(m) })
	}
	return !slices.ContainsFunc(other.Matches(), func(m routing.Match) bool { return !isIncluded(m) })
}

// Counter names the table of the rule's rate limit. Counts survive a reload, so the name says what was counted and for how long, and
// does not depend on the rule's position. No pool has a dot in its name.
func (r Rule) Counter() string {
	period := time.Duration(schema.WithDefaults(*r.RateLimit).Period)
	selected := make([]string, 0, 1)
	for _, m := range r.Matches() {
		selected = append(selected, m.Matcher.Key(m.Host, cmp.Or(m.Path, "/")))
	}
	slices.Sort(selected)
	return r.Pool + "." + hexid.ShortSum(fmt.Sprint(selected, period), 6)
}

// LimitOrder returns the rules that have a rate limit, by precedence: only the first that matches a request applies, because HAProxy has
// one counter left for them. A later rule precedes an earlier one, unless it includes that one and more, and so would cancel it.
func LimitOrder(rules []Rule) (order []Rule) {
	for _, r := range rules {
		if r.RateLimit == nil {
			continue
		}
		position := 0
		for i, earlier := range order {
			if r.Includes(earlier) && !earlier.Includes(r) {
				position = i + 1
			}
		}
		order = slices.Insert(order, position, r)
	}
	return order
}

// lastOption returns an option of the last rule that sets it.
func lastOption[T comparable](rules []Rule, key string, get func(Rule) T) Option[T] {
	var unset T
	for _, r := range slices.Backward(rules) {
		if value := get(r); value != unset {
			return Option[T]{value, r.Source(key)}
		}
	}
	return Option[T]{}
}
