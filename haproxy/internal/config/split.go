package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// withCurrentWeights returns a pool's backend with the split weights that are in effect.
func withCurrentWeights(p *inventory.Pool) inventory.Backend {
	b := p.Backend
	b.Split = slices.Clone(b.Split)
	for i := range b.Split {
		b.Split[i].Weight = p.SplitWeights()[b.Split[i].Pool]
	}
	return b
}

// SplitPools returns the backend's name, followed by those of its targets.
func (b backendView) SplitPools() []string {
	return (&inventory.PoolSpec{Name: b.Name, Backend: b.Options}).SplitPools()
}

// SplitRouteRules returns the rules that exempt a pool's other routes from a split that is limited to some.
func (b backendView) SplitRouteRules() []string {
	var numbers []string
	for i, r := range b.Options.Routes {
		if r.Split {
			numbers = append(numbers, strconv.Itoa(i+1))
		}
	}
	if len(numbers) == 0 {
		return nil
	}
	var l ruleList
	l.addRouteSelection(&b.Backend)
	l.addf("http-request unset-var(txn.split) if %s !{ var(txn.route) -m int %s }", b.owns(), strings.Join(numbers, " "))
	return l
}

// SplitLogField returns the log fields for what a shift cannot learn from the counters of whole pools: the requests of a split that is
// limited to routes, and those that a target denies. It is empty if no split needs them.
func (v *view) SplitLogField() string {
	if slices.ContainsFunc(v.Backends, func(b backendView) bool { return v.isGuardedTarget(&b.Backend) }) {
		return `\ checked_by=%[var(txn.checked_by)]\ split=%[var(txn.split)]`
	}
	for i := range v.Backends {
		if v.Backends[i].Options.HasRouteSplit() {
			return `\ split=%[var(txn.split)]`
		}
	}
	return ""
}

// isGuardedTarget reports whether a backend has access rules, and is the target of a split.
func (v *view) isGuardedTarget(b *Backend) bool {
	return len(b.Options.Access) > 0 && slices.ContainsFunc(v.Backends, func(owner backendView) bool {
		return slices.ContainsFunc(owner.Options.Split, func(t inventory.SplitTarget) bool { return t.Pool == b.Name })
	})
}

// markDenials wraps a step of RequestRules, so that the log names a split's target if its rules end a request.
func (v *view) markDenials(l *ruleList, step func(*Backend)) func(*Backend) {
	return func(b *Backend) {
		start := len(*l)
		if step(b); len(*l) > start && v.isGuardedTarget(b) {
			*l = slices.Insert(*l, start, "http-request set-var(txn.checked_by) var(txn.target) if { var(txn.target) -m str "+b.Name+" }")
			l.addf("http-request unset-var(txn.checked_by)")
		}
	}
}

// PreviewRules returns the rules that select a target by header or cookie. Validation limits both to characters that need no quoting.
func (b backendView) PreviewRules() (rules []string) {
	for _, t := range b.Options.Split {
		add := func(fetch, pair, separator string) {
			if name, value, ok := strings.Cut(pair, separator); ok {
				rules = append(rules, fmt.Sprintf("http-request set-var(txn.target) str(%s) if splits_%s { %s(%s) -m str %s }",
					t.Pool, b.Name, fetch, name, strings.TrimSpace(value)))
			}
		}
		add("req.cook", t.Cookie, "=")
		add("req.hdr", t.Header, ":")
	}
	return rules
}

// addSplitEntries assigns the 100 buckets of clients to pools. The order is fixed, so a shift moves clients in one direction only.
func (b *Backend) addSplitEntries(settings map[string]string) {
	if len(b.Options.Split) == 0 {
		return
	}
	if !b.Maintenance.IsOn { // the owner's backend serves its maintenance page, and only the clients that it allows are split
		settings[b.Name+"/split"] = b.Name
	}
	weights, bucket := inventory.WeightsOf(b.Name, b.Options.Split), 0
	for _, pool := range (backendView{Backend: *b}).SplitPools() {
		for range weights[pool] {
			settings[b.Name+"/split/"+strconv.Itoa(bucket)] = pool
			settings[b.Name+"/fallback/"+pool] = pool
			bucket++
		}
	}
}
