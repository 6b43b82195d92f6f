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
	l.addRouteSelection(&b.Backend, b.owns())
	l.addf("http-request unset-var(txn.split) if %s !{ var(txn.route) -m int %s }", b.owns(), strings.Join(numbers, " "))
	return l
}

// SplitLogField returns the log fields for what a shift cannot learn from the counters of whole pools: the requests of a split that is
// limited to routes, and those that a target denies. It is empty if no split needs them.
func (v *view) SplitLogField() string {
	if slices.ContainsFunc(v.Backends, backendView.isGuardedTarget) {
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
func (b backendView) isGuardedTarget() bool { return len(b.Options.Access) > 0 && len(b.owners) > 0 }

// ownersOf returns the backends whose splits have a target.
func ownersOf(cfg *Config, target string) (owners []*Backend) {
	for i := range cfg.Backends {
		b := &cfg.Backends[i]
		if b.Name != target && slices.ContainsFunc(b.Options.Split, func(t inventory.SplitTarget) bool { return t.Pool == target }) {
			owners = append(owners, b)
		}
	}
	return owners
}

// markDenials wraps a step of the request rules, so that the log names a split's target if its rules end a request.
func (c *chain) markDenials(l *ruleList, step func(*party)) func(*party) {
	return func(p *party) {
		start := len(*l)
		step(p)
		if isTarget := p != c.owner(); isTarget && len(*l) > start {
			*l = slices.Insert(*l, start, "http-request set-var(txn.checked_by) var(txn.target) if "+p.on)
			l.addf("http-request unset-var(txn.checked_by) if %s", p.on)
		}
	}
}

// FallbackRules returns the rules that move a request from a pool without servers to the first of the split that has one, and a weight.
func (c *chain) FallbackRules(settingsMap string) []string {
	var l ruleList
	splits := "splits_" + c.Name
	for _, p := range c.parties {
		l.addf("http-request set-var(txn.target_is_up) bool(true) if %s", p.hasServerAnd(splits+" { var(txn.target) -m str "+p.Name+" } "))
	}
	for _, p := range slices.Backward(c.parties) {
		l.addf("http-request set-var(txn.target) str(%s/fallback/%s),map_str(%s) if %s",
			c.Name, p.Name, settingsMap, p.hasServerAnd(splits+" !{ var(txn.target_is_up) -m found } "))
	}
	return l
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
