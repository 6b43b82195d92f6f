package observe

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// maxOrdinalGap is how far a name's ordinal may exceed the pool's next one: more than an account can use in a month. Numbering
// continues from the highest ordinal, so an unbounded one could exhaust it.
const maxOrdinalGap = 1_000_000

// unmatched returns the list entries that match no record by name and ID.
func (v surveyor) unmatched() (all []*cloud.Droplet) {
	if v.facts.index.state == v.State && v.facts.index.list == v.List {
		return slices.SortedFunc(maps.Values(v.facts.index.unmatched), func(a, b *cloud.Droplet) int { return cmp.Compare(a.ID, b.ID) })
	}
	for i := range v.List.All {
		c := &v.List.All[i]
		if d := v.State.Droplets.Get(c.Name); d == nil || d.ID != c.ID {
			all = append(all, c)
		}
	}
	return all
}

// poolOfEntry returns an entry's pool from its tag, or from its name if the entry is invalid. The result may be empty.
func poolOfEntry(s *inventory.State, c *cloud.Droplet) string {
	if c.Pool != "" || c.Problem == "" {
		return c.Pool
	}
	for _, pool := range s.SortedPools() {
		if _, isOfPool := inventory.Ordinal(pool.HostnamePrefix, c.Name); isOfPool {
			return pool.Name
		}
	}
	return ""
}

// correctEntry replaces an invalid list entry with a recent GET, if there is one.
func (v surveyor) correctEntry(c *cloud.Droplet) *cloud.Droplet {
	if lookup := v.Lookup(c.ID); c.Problem != "" && lookup.Result == Found && !lookup.SentAt.Before(v.LookupCutoff()) {
		return &lookup.Droplet
	}
	return c
}

// LookupCutoff returns the time from which a GET takes precedence over the list.
func (v *View) LookupCutoff() time.Time { return v.List.Sent.Add(-time.Minute) }

// isImplausible reports whether a name has an ordinal that doproxy cannot have assigned. Imports may have any name.
func (v surveyor) isImplausible(c *cloud.Droplet) bool {
	pool := v.State.Pools.Get(c.Pool)
	if pool == nil || slices.Contains(pool.Import, c.ID) {
		return false
	}
	n, ok := inventory.Ordinal(pool.HostnamePrefix, c.Name)
	return ok && v.IsOrdinalTooFar(pool.HostnamePrefix, pool.NextOrdinal, n)
}

// IsOrdinalTooFar reports whether n exceeds all known ordinals by more than maxOrdinalGap.
func (v *View) IsOrdinalTooFar(prefix string, next, n int64) bool {
	return n-max(next, v.KnownOrdinal(prefix)) > maxOrdinalGap
}
