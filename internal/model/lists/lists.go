// Package lists has the operations on slices and maps that the standard library lacks.
package lists

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// Map returns the result of convert for each item, or nil if there is none.
func Map[T, U any](items []T, convert func(T) U) []U {
	out := slices.Grow([]U(nil), len(items))
	for _, item := range items {
		out = append(out, convert(item))
	}
	return out
}

// Find returns a pointer to the first item that matches, or nil.
func Find[T any](items []T, matches func(T) bool) *T {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return &items[i]
	}
	return nil
}

// Set returns a new, sorted slice of the distinct items of some slices, or nil if there is none.
func Set[T cmp.Ordered](parts ...[]T) []T {
	all := slices.Concat(parts...)
	slices.Sort(all)
	return slices.Compact(all)
}

// ByKey iterates over a map in the order of its keys.
func ByKey[K cmp.Ordered, V any](m map[K]V) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if !yield(key, m[key]) {
				return
			}
		}
	}
}

// IsSame reports whether two slices are the same part of the same array, without comparing their items.
func IsSame[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// HaveSameItems reports whether two slices differ at most in their order.
func HaveSameItems[T cmp.Ordered](a, b []T) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
