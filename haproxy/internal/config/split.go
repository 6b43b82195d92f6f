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

// SplitLogField returns the log field that names the owner of a split request. It is empty unless a split is limited to routes, whose
// analysis cannot use the counters of whole pools.
func (v *view) SplitLogField() string {
	for i := range v.Backends {
		if v.Backends[i].Options.HasRouteSplit() {
			return `\ split=%[var(txn.split)]`
		}
	}
	return ""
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
	if len(b.Options.Split) == 0 || b.Maintenance.IsOn { // the owner's backend serves its maintenance page
		return
	}
	settings[b.Name+"/split"] = b.Name
	weights, bucket := inventory.WeightsOf(b.Name, b.Options.Split), 0
	for _, pool := range (backendView{Backend: *b}).SplitPools() {
		for range weights[pool] {
			settings[b.Name+"/split/"+strconv.Itoa(bucket)] = pool
			settings[b.Name+"/fallback/"+pool] = pool
			bucket++
		}
	}
}

// addGenerationEntries adds each server's generation and, while several generations serve, the servers of each.
func (b *Backend) addGenerationEntries(settings map[string]string) {
	if b.Options.GenerationCookie == "" {
		return
	}
	serving := map[string][]string{}
	for i := range b.Servers {
		s := &b.Servers[i]
		generation := strconv.FormatInt(s.Generation, 10)
		settings[b.Name+"/generation/"+s.Name] = generation
		if s.Weight > 0 && !s.IsFaulty && !s.IsEjected && !s.IsBackup {
			serving[generation] = append(serving[generation], s.Name)
		}
	}
	if len(serving) < 2 {
		return
	}
	for generation, servers := range serving {
		settings[b.Name+"/peers/"+generation] = strconv.Itoa(len(servers))
		for i, server := range servers {
			settings[fmt.Sprintf("%s/peer/%s/%d", b.Name, generation, i)] = server
		}
	}
}
