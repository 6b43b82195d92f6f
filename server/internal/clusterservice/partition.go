package clusterservice

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/safeguard"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/edit"
)

// Limits of one Apply transaction. They leave room for other records within the store's 1.5 MiB.
const (
	maxPartOps   = inventory.MaxOps - 8
	maxPartBytes = 1 << 20
	// maxPartTotal also counts the responses that are stored for retries.
	maxPartTotal = maxPartBytes + 256<<10
)

// load is the size of a transaction.
type load struct{ ops, bytes, resultBytes int }

func (l load) plus(other load) load {
	return load{l.ops + other.ops, l.bytes + other.bytes, l.resultBytes + other.resultBytes}
}

func (l load) fits() bool {
	return l.ops <= maxPartOps && l.bytes <= maxPartBytes && l.bytes+l.resultBytes <= maxPartTotal
}

// loadOf estimates the size of writing pools, with their ordinals, staged backends and rollouts. A rollout stores the template twice
// more. now has the current pools.
func (a *applyRequest) loadOf(now inventory.Pools, next []*inventory.Pool) (sum load) {
	for _, p := range next {
		one := load{ops: 2, bytes: jsonSize(p)}
		old := now.Get(p.Name)
		if old != nil { // a staged backend stores the previous one
			one.bytes += jsonSize(old.Backend)
		}
		if old != nil && !old.Template.Equals(&p.Template) {
			one = load{ops: 2 + inventory.MaxRolloutOps, bytes: 2*one.bytes + jsonSize(old.Template)}
		}
		one.resultBytes = a.resultBytes[p.Name]
		sum = sum.plus(one)
	}
	return sum
}

func jsonSize(v any) int {
	data, err := json.Marshal(v)
	if err != nil {
		panic("server: cannot encode pool as JSON: " + err.Error())
	}
	return len(data)
}

// partition splits a request into transactions, settings first. next has the resulting pools. Pools that exchange routes stay together
// or, if too large, follow the pools whose routes they take. No transaction leaves conflicting pools.
func partition(pools inventory.Pools, a applyRequest, next []*inventory.Pool) ([]applyRequest, error) {
	if a.loadOf(pools, next).fits() {
		return []applyRequest{a}, nil
	}
	now := edit.ClaimsOf(pools)
	wanted := make(map[string]*edit.PoolRequest, len(next))
	for _, w := range a.pools {
		wanted[w.Spec.Name] = w
	}
	// The whole request has passed the check of its safeguards, and must not stop halfway because of a state between its parts.
	checked := safeguard.Named{All: true}
	parts, placed := []applyRequest{{settings: a.settings, poolNames: a.poolNames, named: checked}}, load{}
	place := func(group []*inventory.Pool, more load) {
		if placed.ops > 0 && !placed.plus(more).fits() {
			parts, placed = append(parts, applyRequest{named: checked}), load{}
		}
		last := &parts[len(parts)-1]
		for _, p := range group {
			last.pools = append(last.pools, wanted[p.Name])
			now.Replace(pools, p.PoolSpec)
		}
		placed = placed.plus(more)
	}
	for _, group := range related(now, next) {
		if all := a.loadOf(pools, group); all.fits() {
			place(group, all)
			continue
		}
		for _, p := range group {
			if len(now.Rivals(p.PoolSpec)) > 0 {
				return nil, exchangeTooLarge(len(group))
			}
			one := []*inventory.Pool{p}
			place(one, a.loadOf(pools, one))
		}
	}
	return parts, nil
}

func exchangeTooLarge(pools int) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonExchangeTooLarge, Claim: api.NothingChanged,
		Subject: "pools", Message: fmt.Sprintf(
			"%d pools exchange hosts and paths, too many for one transaction: split the change into several applies",
			pools)}
}

// related groups the pools that take claims from each other. Within a group, a pool follows those it takes from, except in a cycle.
func related(now edit.Claims, next []*inventory.Pool) [][]*inventory.Pool {
	byName := make(map[string]*inventory.Pool, len(next))
	for _, p := range next {
		byName[p.Name] = p
	}
	group := make(map[string]int, len(next)) // of each pool visited
	groups := make([][]*inventory.Pool, len(next))
	var visit func(p *inventory.Pool, into int)
	visit = func(p *inventory.Pool, into int) {
		group[p.Name] = into
		for _, name := range slices.Sorted(maps.Keys(now.Rivals(p.PoolSpec))) {
			rival := byName[name]
			of, visited := group[name]
			switch {
			case rival == nil:
			case !visited:
				visit(rival, into)
			case of != into: // merge the groups
				for _, member := range groups[of] {
					group[member.Name] = into
				}
				groups[of], groups[into] = nil, append(groups[of], groups[into]...)
			}
		}
		groups[into] = append(groups[into], p)
	}
	for i, p := range next {
		if _, visited := group[p.Name]; !visited {
			visit(p, i)
		}
	}
	return slices.DeleteFunc(groups, func(g []*inventory.Pool) bool { return len(g) == 0 })
}
