package edit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// Claims indexes what must be unique across pools: hostname prefixes and routes.
type Claims struct {
	prefixes map[string][]string // names of pools by prefix, in lower case
	routes   map[routing.Match][]string
}

// ClaimsOf indexes the claims of all pools.
func ClaimsOf(pools inventory.Pools) Claims {
	c := Claims{prefixes: map[string][]string{}, routes: map[routing.Match][]string{}}
	for p := range pools.Values() {
		c.add(p.PoolSpec)
	}
	return c
}

func (c Claims) add(spec inventory.PoolSpec) {
	prefix := strings.ToLower(spec.HostnamePrefix)
	c.prefixes[prefix] = append(c.prefixes[prefix], spec.Name)
	for _, r := range routing.Claims(&spec) {
		c.routes[r] = append(c.routes[r], spec.Name)
	}
}

func (c Claims) remove(spec inventory.PoolSpec) {
	is := func(name string) bool { return name == spec.Name }
	prefix := strings.ToLower(spec.HostnamePrefix)
	c.prefixes[prefix] = slices.DeleteFunc(c.prefixes[prefix], is)
	for _, r := range routing.Claims(&spec) {
		c.routes[r] = slices.DeleteFunc(c.routes[r], is)
	}
}

// Replace replaces a pool's claims with those of next.
func (c Claims) Replace(pools inventory.Pools, next inventory.PoolSpec) {
	if p := pools.Get(next.Name); p != nil {
		c.remove(p.PoolSpec)
	}
	c.add(next)
}

// Rivals returns the pools that conflict with spec, each with the first shared route, or nil if only the prefix is shared.
func (c Claims) Rivals(spec inventory.PoolSpec) map[string]*routing.Match {
	found := map[string]*routing.Match{}
	for _, name := range c.prefixes[strings.ToLower(spec.HostnamePrefix)] {
		found[name] = nil
	}
	for _, r := range routing.Claims(&spec) {
		for _, name := range c.routes[r] {
			if found[name] == nil {
				found[name] = &r
			}
		}
	}
	delete(found, spec.Name)
	return found
}

// CheckClaims adds spec's conflicts to v, with prefix before field names. It names one rival per claim, because a file may have
// hundreds of pools.
func CheckClaims(v *api.Violations, c Claims, spec inventory.PoolSpec, prefix string) {
	rivals := c.Rivals(spec)
	samePrefix, isNamed := c.prefixes[strings.ToLower(spec.HostnamePrefix)], map[routing.Match]bool{}
	for name, request := range lists.ByKey(rivals) {
		if slices.Contains(samePrefix, name) {
			v.Check(false, prefix+"hostname_prefix", spec.HostnamePrefix, fmt.Sprintf("is already used by pool %s: choose another", name))
			samePrefix = nil
		}
		if request == nil || isNamed[*request] {
			continue
		}
		isNamed[*request] = true
		switch *request {
		case catchAll:
			x := conflict.SecondCatchAll(&spec, name)
			v.Check(false, prefix+x.Field, x.Value, x.Message)
		default:
			v.Check(false, prefix+"backend", request.String(), fmt.Sprintf("is already routed to pool %s: remove it from one of the pools", name))
		}
	}
}

// SerializeClaims makes transactions that change routes conflict with each other, so that two pools cannot claim a route concurrently.
// It also adds the resulting pending routes, which other changes of a backend can end too.
func (e *Editor) SerializeClaims(ctx context.Context, st *inventory.State, asked []*PoolRequest, next []*inventory.Pool, tx *inventory.Txn,
) error {
	if !slices.ContainsFunc(next, func(p *inventory.Pool) bool { return !hasSameClaims(st, p) || affectsPendingRoutes(st, p) }) {
		return nil
	}
	e.putPendingRoutes(planRoutes(st, asked, next), tx)
	kv, err := e.Store.Get(ctx, e.Store.Keys.Backends())
	if err != nil {
		return err
	}
	// If the state predates the last route change, the guard fails and the transaction is retried.
	tx.Add(inventory.Guard{Key: kv.Key, Mod: min(kv.Mod, st.Revision)}, inventory.Op{Key: kv.Key, Value: []byte("{}")})
	return nil
}

// hasSameClaims reports whether a pool is already stored with the same routes.
func hasSameClaims(st *inventory.State, p *inventory.Pool) bool {
	old := st.Pools.Get(p.Name)
	return old != nil && slices.Equal(routing.Claims(&old.PoolSpec), routing.Claims(&p.PoolSpec))
}

var catchAll = routing.Match{}
