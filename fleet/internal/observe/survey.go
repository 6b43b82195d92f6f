package observe

import (
	"maps"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Fleet is the result of Survey: every droplet that may exist, with its state.
type Fleet struct {
	Pools []*Pool // sorted by name
	// Strays are those that count toward no pool.
	Strays []Stray
	// Unrecorded are the droplets that the next leader must know about.
	Unrecorded []inventory.UnrecordedDroplet
	// Unlisted is the number of unrecorded droplets that the list wrongly omits.
	Unlisted int
	// WithoutID are the list entries that have no valid ID.
	WithoutID []cloud.Droplet
}

// Pool is a pool's part of a Fleet.
type Pool struct {
	Record   *inventory.Pool
	Droplets []Droplet // without the steady ones
	Steady   *Steady   // may be nil
	Strays   []Stray
	Regions  Regions
	// IsQuarantined means that one of the pool's records cannot be read, so its counts are unreliable.
	IsQuarantined bool
}

// surveyor is one run of Survey.
type surveyor struct {
	*View

	pools map[string]*Pool
	// Names of the pools and droplets with unreadable records. They need not be in the state.
	quarantinedPools, quarantinedDroplets map[string]bool
}

// Survey rates the view's list and determines the state of every droplet. It treats no droplet as steady in the pools for which
// needsAll returns true.
func Survey(view *View, needsAll func(*inventory.Pool) bool) *Fleet {
	v, fleet := newSurveyor(view), new(Fleet)
	for _, record := range v.State.SortedPools() {
		pool := &Pool{Record: record, IsQuarantined: v.quarantinedPools[record.Name]}
		fleet.Pools, v.pools[record.Name] = append(fleet.Pools, pool), pool
	}
	records := v.selectRecords(needsAll)
	v.ListTrust = v.rateList(records)
	for _, d := range records {
		switch pool, isBilled := v.pools[d.Pool], RecordedState(d).IsBilled(); {
		case pool == nil:
			fleet.Strays = append(fleet.Strays, Stray{State: PoolMissing, Droplet: &cloud.Droplet{Droplet: *d}, IsBilled: isBilled})
		case v.quarantinedDroplets[d.Name]:
			fleet.Strays = append(fleet.Strays, Stray{State: Quarantined, Droplet: &cloud.Droplet{Droplet: *d}, IsBilled: isBilled})
		default:
			pool.Droplets = append(pool.Droplets, v.classifyRecord(d))
		}
	}
	for _, s := range slices.Concat(v.listedStrays(), v.importedStrays(fleet.Pools), v.vanishedStrays(), v.heldStrays()) {
		if pool := v.pools[s.pool]; pool != nil {
			pool.Strays = append(pool.Strays, s)
		} else {
			fleet.Strays = append(fleet.Strays, s)
		}
	}
	v.surveyRegions(fleet.Pools)
	fleet.Unrecorded = v.unrecorded()
	if v.List != nil {
		fleet.Unlisted, fleet.WithoutID = v.countUnlisted(), v.List.unusable
	}
	return fleet
}

func newSurveyor(view *View) surveyor {
	v := surveyor{View: view, pools: map[string]*Pool{}, quarantinedPools: map[string]bool{}, quarantinedDroplets: map[string]bool{}}
	for key := range v.State.Unreadable {
		switch kind, names := inventory.ParseKey(key); kind {
		case inventory.PoolKind:
			v.quarantinedPools[names[0]] = true
		case inventory.DropletKind:
			v.quarantinedPools[names[0]], v.quarantinedDroplets[names[1]] = true, true
		}
	}
	return v
}

// selectRecords returns the records to inspect, and summarizes the others in their pool's Steady.
func (v surveyor) selectRecords(needsAll func(*inventory.Pool) bool) (records []*inventory.Droplet) {
	index := &v.facts.index
	if index.state != v.State {
		return slices.Collect(v.State.Droplets.Values())
	}
	for name, steady := range lists.ByKey(index.pools) {
		pool := v.pools[name]
		isReadable := pool != nil && !pool.IsQuarantined
		if !isReadable || !steady.isValid(v.View) || needsAll(pool.Record) {
			records = append(records, v.State.PoolDroplets(name)...)
			continue
		}
		pool.Steady = steady
		for _, d := range slices.Sorted(maps.Keys(steady.others)) {
			records = append(records, v.State.Droplets.Get(d))
		}
	}
	return records
}

// RecordedPool returns a pool as its records alone describe it, for callers that have no Facts.
func RecordedPool(s *inventory.State, record *inventory.Pool) *Pool {
	pool := &Pool{Record: record}
	for _, d := range s.PoolDroplets(record.Name) {
		pool.Droplets = append(pool.Droplets, Droplet{Record: d, State: RecordedState(d)})
	}
	return pool
}
