package release

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Writes are the records that change together, in one transaction. Nil members are unchanged.
type Writes struct {
	Pool    *inventory.Pool
	Rollout *inventory.Rollout
	// Generation is normally that of the pool's latest rollout. If one begins, Ended is its predecessor, and Expired ones are deleted.
	Generation, Ended *inventory.Generation
	Expired           []*inventory.Generation
	// Stable is the stable generation with newer values of its secrets, unless that is Ended.
	Stable *inventory.Generation
	Staged *inventory.StagedBackend
	Events []inventory.Event
}

// IsEmpty reports whether no record changes.
func (w Writes) IsEmpty() bool { return w.Pool == nil && w.Rollout == nil && w.Generation == nil }

// Generations returns the generations to store.
func (w Writes) Generations() []*inventory.Generation {
	all := []*inventory.Generation{w.Generation, w.Ended, w.Stable}
	return slices.DeleteFunc(all, func(g *inventory.Generation) bool { return g == nil })
}

// AddTo adds the records to a transaction, each guarded by its revision.
func (w Writes) AddTo(txn *inventory.Txn, keys inventory.Keys) {
	if w.Pool != nil {
		txn.Add(inventory.Put(keys, w.Pool))
	}
	if w.Staged != nil {
		txn.Add(inventory.Put(keys, w.Staged))
	}
	if w.Rollout != nil {
		txn.Add(inventory.Put(keys, w.Rollout))
	}
	for _, g := range w.Generations() {
		txn.Add(inventory.Put(keys, g))
	}
	for _, g := range w.Expired {
		txn.Add(inventory.Delete(keys, g))
	}
}

// ApplyTo returns a copy of a state with the writes.
func (w Writes) ApplyTo(st *inventory.State) *inventory.State {
	next := *st
	if w.Pool != nil {
		next.Pools.Set(w.Pool.Name, w.Pool)
	}
	if w.Staged != nil {
		next.StagedBackends.Set(w.Staged.Pool, w.Staged)
	}
	if w.Rollout != nil {
		next.Rollouts.Set(w.Rollout.Pool, w.Rollout)
	}
	for _, g := range w.Generations() {
		next.Generations.Set(inventory.GenerationName(g.Pool, g.Number), g)
	}
	for _, g := range w.Expired {
		next.Generations.Delete(inventory.GenerationName(g.Pool, g.Number))
	}
	return &next
}

func (w *Writes) addEvent(kind inventory.EventType, pool, message, fix string) {
	w.Events = append(w.Events, inventory.Event{Type: kind, Pool: pool, Message: message, Fix: fix})
}
