package inventory

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
)

// ErrNotRead means that a State was not read from the store.
var ErrNotRead = errors.New("the inventory was not read from the store yet")

// ErrReplaced means that the cluster was replaced by another, by request. Nothing of the
// former one is to stay, so that all records are to be listed again.
var ErrReplaced = errors.New("the cluster was replaced by another")

// Update is the State that comes of reading records.
type Update struct {
	// State has Err and Since of the State before.
	State *State
	// SetAside says by key what is wrong with records that cannot be read since now.
	SetAside map[string]string
	// IsFrequent says that nothing changed but records of kinds that change frequently, see
	// Kind.
	IsFrequent bool
	// NeedsListing says that records which were set aside may be good now, so that all are to
	// be listed again.
	NeedsListing bool
}

// NewState returns the State of a node that has read nothing.
func NewState() *State {
	return &State{
		Unreadable: map[string]string{},
		Settings:   new(Settings),
		Err:        ErrNotRead,
		order:      newOrder(Droplets{}),
		index:      newNodeIndex(Map[string, *Node]{}),
	}
}

// WithoutCluster returns what is left of s for a node that is to follow another cluster.
// Whoever leads begins another term there, as after a restore.
func (s *State) WithoutCluster() *State {
	next := NewState()
	next.Revision, next.EventCount, next.Restored = s.Revision, s.EventCount, s.Restored+1
	next.Err, next.Since = s.Err, s.Since
	return next
}

// AfterListing returns the State that a listing of all records makes of s, which has what the
// node knew before. It fails as Foreign does.
func (s *State) AfterListing(keys Keys, l Listing) (Update, error) {
	old := s
	if metaOf(keys, l).replaces(s.Meta) {
		old = s.WithoutCluster()
	}
	d := newDraft(keys, NewState())
	events := old.EventCount
	isLast := lastEvents(keys, l.KVs)
	var pools []KV
	for i, kv := range l.KVs {
		switch kind, _ := keys.parse(kv.Key); kind {
		case eventKind:
			if kv.Mod > old.Revision {
				events++
			}
			if !isLast[i] {
				continue
			}
		case PoolKind:
			pools = append(pools, kv)
			continue
		}
		d.put(kv)
	}
	// The oldest first: should there be no room for all, every node has the same.
	slices.SortStableFunc(pools, func(a, b KV) int { return cmp.Compare(a.Created, b.Created) })
	for _, kv := range pools {
		d.put(kv)
	}
	d.keepGood(old)
	if d.Settings.Mod == 0 {
		d.Settings = old.Settings.remembered()
	}
	if err := d.foreign(old.Meta); err != nil {
		return Update{}, err
	}
	d.Restored = old.Restored
	if old.Listed && (l.Revision < old.Revision || d.replaceCopiedReports(old)) {
		d.Restored++
	}
	d.Listed, d.ListedAt, d.EventCount = true, l.Revision, events
	d.Inventory, d.Floor = l.Revision, old.Floor
	d.Err, d.Since = old.Err, old.Since
	return d.update(old, l.Revision), nil
}

// AfterBatch returns the State that changes make of s. It fails as Foreign does, and with
// ErrReplaced.
func (s *State) AfterBatch(keys Keys, b Batch) (Update, error) {
	d := newDraft(keys, s)
	for _, c := range b.Changes {
		if c.Deleted {
			d.remove(c.Key)
		} else {
			d.put(c.KV)
		}
	}
	if err := d.foreign(s.Meta); err != nil {
		return Update{}, err
	}
	if d.Meta.replaces(s.Meta) {
		return Update{}, ErrReplaced
	}
	next := d.update(s, b.Revision)
	next.IsFrequent = len(b.Changes) > 0 && !slices.ContainsFunc(b.Changes, func(c Change) bool {
		kind, _ := keys.parse(c.Key)
		return kind == nil || !kind.IsFrequent
	})
	return next, nil
}

// What the JSON of an event of the audit trail has in it, and no other.
var (
	auditCall    = []byte(`"type":"` + EventCallMade + `"`)
	auditRefused = []byte(`"type":"` + EventCallRefused + `"`)
)

// lastEvents returns the places in a listing of the events that a State holds, so that only they are decoded.
func lastEvents(keys Keys, kvs []KV) map[int]bool {
	last := map[int]bool{}
	others, audit := 0, 0
	for i, kv := range slices.Backward(kvs) {
		if !keys.isEvent(kv.Key) {
			if others+audit > 0 {
				break // they stand together
			}
			continue
		}
		count, most := &others, maxEvents
		if bytes.Contains(kv.Value, auditCall) || bytes.Contains(kv.Value, auditRefused) {
			count, most = &audit, maxAudit
		}
		if *count < most {
			*count++
			last[i] = true
		}
	}
	return last
}

// update makes the draft the State after old, as of a revision.
func (d *draft) update(old *State, rev Revision) Update {
	s := d.done()
	s.Revision = rev
	if s.Pools != old.Pools || s.Droplets != old.Droplets || s.StagedBackends != old.StagedBackends || s.Settings != old.Settings ||
		s.Upstreams != old.Upstreams {
		s.Inventory = rev
	}
	if s.Pools != old.Pools {
		s.Floor = raised(s.Floor, s.Pools)
	}
	return Update{State: s, SetAside: d.reported, NeedsListing: d.relist}
}

// foreign says why the records of a draft are not this cluster's to act upon, as
// far as the meta record tells.
func (d *draft) foreign(before *Meta) error {
	if d.arriving && (d.Meta == nil || d.Meta.Moved != nil) {
		return errArriving
	}
	return Foreign(before, d.Meta)
}

// maxFloor bounds State.Floor, which has prefixes of pools that were deleted, too.
const maxFloor = 4096

// raised is floor, or a higher copy of it if a pool has come further.
func raised(floor map[string]int64, pools Pools) map[string]int64 {
	cloned := false
	for p := range pools.Values() {
		if p.NextOrdinal > floor[p.HostnamePrefix] {
			own(&cloned, &floor)
			floor[p.HostnamePrefix] = p.NextOrdinal
		}
	}
	if len(floor) > maxFloor {
		return lowered(floor, pools)
	}
	return floor
}

// lowered returns the floor of the prefixes that pools have, and of those others that had most names.
func lowered(floor map[string]int64, pools Pools) map[string]int64 {
	next := map[string]int64{}
	for p := range pools.Values() {
		next[p.HostnamePrefix] = floor[p.HostnamePrefix]
	}
	others := slices.SortedFunc(maps.Keys(floor), func(a, b string) int {
		return cmp.Or(cmp.Compare(floor[b], floor[a]), strings.Compare(a, b))
	})
	for _, prefix := range others[:maxFloor/2] {
		next[prefix] = floor[prefix]
	}
	return next
}

// metaOf is the cluster's own record of a listing, if there is one that can be read.
func metaOf(keys Keys, l Listing) *Meta {
	for _, kv := range l.KVs {
		if kv.Key == keys.Meta() {
			if meta, err := Decode[Meta](keys, kv); err == nil {
				return meta
			}
		}
	}
	return nil
}
