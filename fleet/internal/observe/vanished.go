package observe

import (
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Losing a record does not delete a droplet. One that a leader has seen, in a record or a list, counts toward its pool until it is
// recorded again or a GET denies it. Lists are no proof: they omit new droplets and can be wrong.

// Inherit takes over the unrecorded droplets and the failing creates from the previous leader's report, which may be nil.
func (f *Facts) Inherit(last *inventory.Report) {
	if last == nil {
		return
	}
	for _, c := range last.Conditions {
		if c.Type == inventory.EventCloudUnavailable && c.Pool != "" {
			p := f.pools[c.Pool]
			p.failingCreates = &c
			f.pools[c.Pool] = p
		}
	}
	for _, d := range last.Unrecorded {
		f.vanished[d.Name] = &inventory.Droplet{Name: d.Name, Pool: d.Pool, ID: d.ID, Size: d.Size, Created: f.Term, Since: f.Term, Asked: f.Term}
	}
}

// unrecorded returns the droplets that may exist without a record, for the next leader.
func (v surveyor) unrecorded() (sorted []inventory.UnrecordedDroplet) {
	all := map[string]inventory.UnrecordedDroplet{}
	add := func(d *inventory.Droplet, pool string) {
		if v.pools[pool] != nil && v.Lookup(d.ID).Result != NotFound {
			all[d.Name] = inventory.UnrecordedDroplet{Name: d.Name, Pool: pool, ID: d.ID, Size: d.Size}
		}
	}
	for _, d := range v.facts.vanished {
		if !v.isResolved(d) {
			add(d, d.Pool)
		}
	}
	if v.List != nil {
		for _, c := range v.unmatched() {
			if v.State.Droplets.Get(c.Name) == nil && v.RecordOf(c.ID) == "" {
				add(&c.Droplet, poolOfEntry(v.State, c))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all))[:min(len(all), inventory.MaxUnrecorded)] {
		sorted = append(sorted, all[name])
	}
	return sorted
}

// observeVanished tracks records that disappeared since the last state, until it is known what became of their droplets.
func (f *Facts) observeVanished(s *inventory.State) {
	for name := range s.Droplets.Changed(f.recorded) {
		if d := f.recorded.Get(name); s.Droplets.Get(name) == nil && mayExist(d) {
			f.vanished[name] = d
		}
	}
	f.recorded = s.Droplets

	for name, d := range f.vanished {
		if isRecordedAgain(s, d) || f.isConfirmedGone(d) || f.wasNeverCreated(d) {
			delete(f.vanished, name)
			continue
		}
		if result := f.creates[name].result; d.ID == 0 && result != nil {
			created := *d
			created.ID = result.Created.ID
			f.vanished[name] = &created
		}
	}
}

// mayExist reports whether a record, which may be nil, is of a droplet that the cloud has or was asked for.
func mayExist(d *inventory.Droplet) bool {
	if d == nil {
		return false
	}
	return d.ID != 0 || !d.Asked.IsZero()
}

// isRecordedAgain reports whether a vanished droplet has a record. One without an ID cannot stand for a droplet whose ID is known.
func isRecordedAgain(s *inventory.State, d *inventory.Droplet) bool {
	record := s.Droplets.Get(d.Name)
	if record == nil {
		return false
	}
	return record.ID != 0 || d.ID == 0
}

// isConfirmedGone reports whether a GET has shown that a vanished droplet is deleted, or no longer in its pool.
func (f *Facts) isConfirmedGone(d *inventory.Droplet) bool {
	if d.ID == 0 {
		return false
	}
	lookup := f.calls(d.ID).lookup
	isInOtherPool := lookup.Result == Found && lookup.Droplet.Pool != d.Pool
	return lookup.Result == NotFound || lookup.Result == Untagged || isInOtherPool
}

// wasNeverCreated reports whether the create call of a vanished droplet has definitely failed.
func (f *Facts) wasNeverCreated(d *inventory.Droplet) bool {
	result := f.creates[d.Name].result
	hasFailed := result != nil && result.Created == nil
	return d.ID == 0 && hasFailed
}

// observeUnlisted tracks unrecorded droplets that disappeared since the last list.
func (f *Facts) observeUnlisted() {
	for id, c := range f.index.unmatched {
		if f.List.byID[id] != nil || f.index.names[id] != "" {
			continue
		}
		d := c.Droplet
		d.Pool = poolOfEntry(f.index.state, c)
		known := f.vanished[d.Name] // without an ID, empty lists could show that it was never created
		if f.index.state.Pools.Get(d.Pool) != nil && (known == nil || known.ID == 0 && known.Pool == d.Pool) {
			f.vanished[d.Name] = &d
		}
	}
}

// heldUnrecorded returns the pool of each droplet that is known only because a node holds its server, by name.
func (v surveyor) heldUnrecorded() map[string]string {
	pools := map[string]string{}
	for _, node := range v.Nodes.Running {
		for _, held := range node.Conditions {
			for _, name := range held.Names {
				if v.State.Pools.Get(held.Pool) != nil && v.State.Droplets.Get(name) == nil && v.facts.vanished[name] == nil {
					pools[name] = held.Pool
				}
			}
		}
	}
	return pools
}

// countUnlisted counts the unrecorded droplets that the list wrongly omits.
func (v surveyor) countUnlisted() (n int) {
	for _, d := range v.facts.vanished {
		if v.ShouldBeListed(d) && !v.IsListed(d.ID) {
			n++
		}
	}
	for name := range v.heldUnrecorded() {
		if v.List.byName[name] == 0 {
			n++
		}
	}
	return n
}

// isResolved reports whether the list shows what happened to a vanished droplet.
func (v surveyor) isResolved(d *inventory.Droplet) bool {
	if v.List == nil {
		return false
	}
	if d.ID != 0 {
		c := v.List.Find(d.ID)
		return c != nil && c.Pool == d.Pool
	}
	c := v.List.FindName(d.Name)
	return c != nil && c.Pool == d.Pool || !v.IsCreating(d) && v.isCreateDisproved(d.Asked)
}

// CreateVisibleAt returns when lists must show the effect of a create call, if it has any.
func (v *View) CreateVisibleAt(asked time.Time) time.Time {
	if asked.Before(v.Term) || asked.After(v.Now) { // another leader's clock
		asked = v.Term
	}
	return asked.Add(v.Settings.CreateTimeout + v.Settings.RecreateDelay)
}

// vanishedStrays returns the vanished droplets that the list does not explain, sorted by name.
func (v surveyor) vanishedStrays() (strays []Stray) {
	for _, d := range lists.ByKey(v.facts.vanished) {
		if v.pools[d.Pool] != nil && !v.isResolved(d) {
			strays = append(strays, Stray{State: Vanished, Droplet: &cloud.Droplet{Droplet: *d}, IsBilled: !v.IsListed(d.ID), pool: d.Pool})
		}
	}
	return strays
}

// heldStrays returns the held droplets that the list does not show in their pool.
func (v surveyor) heldStrays() (strays []Stray) {
	if v.List == nil {
		return nil
	}
	for name, pool := range v.heldUnrecorded() {
		if entry := v.List.FindName(name); entry == nil || entry.Pool != pool {
			d := inventory.Droplet{Name: name, Pool: pool, Size: v.pools[pool].Record.Template.Size}
			strays = append(strays, Stray{State: Held, Droplet: &cloud.Droplet{Droplet: d}, IsBilled: entry == nil, pool: pool})
		}
	}
	return strays
}

// ExpectRecord remembers a record that was just written, in case it vanishes before the next state.
func (f *Facts) ExpectRecord(d *inventory.Droplet) { f.recorded.Set(d.Name, d) }

// ExpectDeletion announces that this leader deletes a record, so that it does not count as vanished.
func (f *Facts) ExpectDeletion(name string) { f.recorded.Delete(name) }
