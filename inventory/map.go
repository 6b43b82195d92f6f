package inventory

import (
	"cmp"
	"encoding/json"
	"hash/maphash"
	"iter"
	"maps"
	"slices"
)

// Map holds records by name. It is persistent: assigning it copies it at once, and a
// change to one copy leaves the others as they are, at a cost that does not grow with
// what the map holds. The zero Map is empty. Two maps that are == hold the same; maps
// that hold the same need not be ==.
//
// It is a hash trie, read as fast as a built-in map, because planner and nodes read far more
// than they write: with 10,000 records a lookup in a go-immutable-radix takes eight times as long.
type Map[K comparable, V any] struct {
	root *mapNode[K, V]
	len  int
}

// Pools has the pools of a State, by name.
type Pools = Map[string, *Pool]

// Droplets has the droplets of a State, by name.
type Droplets = Map[string, *Droplet]

// MapOf returns a Map with the entries of a built-in one.
func MapOf[K comparable, V any](entries map[K]V) (m Map[K, V]) {
	for key, value := range entries {
		m.Set(key, value)
	}
	return m
}

// Len returns the number of entries.
func (m Map[K, V]) Len() int { return m.len }

// Get returns the value of a key, or the zero value if there is none.
func (m Map[K, V]) Get(key K) V {
	value, _ := m.Lookup(key)
	return value
}

// Lookup returns the value of a key, and whether there is one.
func (m Map[K, V]) Lookup(key K) (value V, ok bool) {
	if m.root == nil {
		return value, false
	}
	hash := maphash.Comparable(mapSeed, key)
	n := m.root
	for rest := hash; n.children != nil; rest >>= mapBits {
		n = &n.children[rest%(1<<mapBits)]
	}
	for i := range n.entries {
		if e := &n.entries[i]; e.hash == hash && e.key == key {
			return e.value, true
		}
	}
	return value, false
}

// All iterates over keys and values, in no particular order.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { eachEntry(m.root, yield) }
}

// Keys iterates over the keys, in no particular order.
func (m Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) { eachEntry(m.root, func(key K, _ V) bool { return yield(key) }) }
}

// Values iterates over the values, in no particular order.
func (m Map[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) { eachEntry(m.root, func(_ K, value V) bool { return yield(value) }) }
}

// MarshalJSON encodes a map as a built-in one.
func (m Map[K, V]) MarshalJSON() ([]byte, error) { return json.Marshal(maps.Collect(m.All())) }

// Set gives a key its value in this copy of the map.
func (m *Map[K, V]) Set(key K, value V) {
	var root mapNode[K, V]
	if m.root != nil {
		root = *m.root
	}
	if setEntry(&root, mapEntry[K, V]{hash: maphash.Comparable(mapSeed, key), key: key, value: value}, 0) {
		m.len++
	}
	m.root = &root
}

// Delete takes a key out of this copy of the map, if it is there.
func (m *Map[K, V]) Delete(key K) {
	if _, ok := m.Lookup(key); !ok {
		return
	}
	if m.len--; m.len == 0 {
		m.root = nil
		return
	}
	root := *m.root
	deleteEntry(&root, maphash.Comparable(mapSeed, key), key, 0)
	m.root = &root
}

const (
	mapBits = 5  // of the hash, that choose a child
	mapLeaf = 16 // entries, at most
)

var mapSeed = maphash.MakeSeed()

// mapNode is a leaf with entries, or has children by the next bits of the hash. What it
// points at is shared with other maps and never changes.
//
// It has functions in place of methods. Every package that uses a State would compile each method again, for each kind of record.
type mapNode[K comparable, V any] struct {
	children *[1 << mapBits]mapNode[K, V]
	entries  []mapEntry[K, V]
}

type mapEntry[K comparable, V any] struct {
	hash  uint64
	key   K
	value V
}

func eachEntry[K comparable, V any](n *mapNode[K, V], yield func(K, V) bool) bool {
	if n == nil {
		return true
	}
	for i := range n.entries {
		if e := &n.entries[i]; !yield(e.key, e.value) {
			return false
		}
	}
	if n.children != nil {
		for i := range n.children {
			if !eachEntry(&n.children[i], yield) {
				return false
			}
		}
	}
	return true
}

// copyChild copies the children of a node, and returns the one that has a hash.
func copyChild[K comparable, V any](n *mapNode[K, V], hash uint64, shift uint) *mapNode[K, V] {
	children := *n.children
	n.children = &children
	return &children[hash>>shift%(1<<mapBits)]
}

// setEntry adds an entry, or replaces that of the same key.
func setEntry[K comparable, V any](n *mapNode[K, V], e mapEntry[K, V], shift uint) (added bool) {
	if n.children != nil {
		return setEntry(copyChild(n, e.hash, shift), e, shift+mapBits)
	}
	if i := indexOfKey(n, e.hash, e.key); i >= 0 {
		n.entries = slices.Clone(n.entries)
		n.entries[i] = e
		return false
	}
	entries := append(slices.Clip(n.entries), e)
	if len(entries) <= mapLeaf || shift >= 64 { // keys with the same hash cannot be parted
		n.entries = entries
		return true
	}
	n.children, n.entries = new([1 << mapBits]mapNode[K, V]), nil
	for _, e := range entries {
		setEntry(&n.children[e.hash>>shift%(1<<mapBits)], e, shift+mapBits)
	}
	return true
}

// deleteEntry takes out a key that is there.
func deleteEntry[K comparable, V any](n *mapNode[K, V], hash uint64, key K, shift uint) {
	if n.children != nil {
		deleteEntry(copyChild(n, hash, shift), hash, key, shift+mapBits)
		return
	}
	i := indexOfKey(n, hash, key)
	n.entries = slices.Delete(slices.Clone(n.entries), i, i+1)
}

// indexOfKey returns where a leaf has a key, or -1.
func indexOfKey[K comparable, V any](n *mapNode[K, V], hash uint64, key K) int {
	return slices.IndexFunc(n.entries, func(e mapEntry[K, V]) bool { return e.hash == hash && e.key == key })
}

// Changed iterates over the keys that two maps have otherwise, in no particular order: those whose values are not ==, and those that only
// one has. What one map has taken over from the other costs nothing.
func (m Map[K, V]) Changed(before Map[K, V]) iter.Seq[K] {
	return func(yield func(K) bool) {
		now, then := cmp.Or(m.root, new(mapNode[K, V])), cmp.Or(before.root, new(mapNode[K, V]))
		eachChanged(now, then, m, before, yield)
	}
}

func eachChanged[K comparable, V any](n, then *mapNode[K, V], m, before Map[K, V], yield func(K) bool) bool {
	isShared := n.children == then.children && len(n.entries) == len(then.entries) &&
		(len(n.entries) == 0 || &n.entries[0] == &then.entries[0])
	switch {
	case isShared:
		return true
	case n.children != nil && then.children != nil:
		for i := range n.children {
			if !eachChanged(&n.children[i], &then.children[i], m, before, yield) {
				return false
			}
		}
		return true
	}
	return eachEntry(n, func(key K, value V) bool {
		was, isThere := before.Lookup(key)
		return isThere && any(was) == any(value) || yield(key)
	}) && eachEntry(then, func(key K, _ V) bool {
		_, isThere := m.Lookup(key)
		return isThere || yield(key)
	})
}
