// Package condition is the catalog of the types of conditions, events and differences.
//
// Each type has one constant and one [Entry], in the types_*.go file of its subject. The constant is named after its value. Package
// inventory cannot import this one, so the entries of its types use its constants. Other packages ask [Of] how to treat a type, and keep
// no tables of types. `make generate` writes docs/events.md from the entries.
package condition

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

var entries = slices.Concat(
	accessTypes, alertingTypes, capacityTypes, certificateTypes, cloudTypes, clusterTypes, dropletTypes, haproxyTypes, ingressTypes,
	memberTypes, nodeTypes, poolTypes, releaseTypes,
)

var byType = func() map[inventory.EventType]Entry {
	all := make(map[inventory.EventType]Entry, len(entries))
	for _, e := range entries {
		all[e.Type] = e
	}
	return all
}()

// Of returns the entry of a type, whose slices must not be modified. If the type is not a known condition, the entry still says how to
// treat it as one.
func Of[T ~string](t T) Entry {
	e := byType[inventory.EventType(t)]
	if e.IsCondition() {
		return e
	}
	e.Type = inventory.EventType(t)
	return withFallback(e)
}

// SeverityOf returns the severity of a type. An unknown type, such as one from a newer version, is a warning.
func SeverityOf(t inventory.EventType) Severity { return Of(t).Severity }

// All returns the entries as they are declared, sorted by type.
func All() []Entry {
	return slices.SortedFunc(slices.Values(entries), func(a, b Entry) int { return cmp.Compare(a.Type, b.Type) })
}

// Types returns the sorted types of all conditions, events and differences.
func Types() (types []string) {
	for _, e := range All() {
		types = append(types, string(e.Type))
	}
	return types
}

// With returns the sorted types that have a trait.
func With(trait Trait) (types []inventory.EventType) {
	for _, e := range entries {
		if e.Has(trait) {
			types = append(types, e.Type)
		}
	}
	slices.Sort(types)
	return types
}
