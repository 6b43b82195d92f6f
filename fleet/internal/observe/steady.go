package observe

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Most droplets are steady: they serve, are healthy and match the list. A plan only counts them, so its cost depends on what changes
// rather than on the size of the fleet. This never alters a decision: each stage's NeedsAllDroplets names the pools in which they
// matter, and draft.Pool.Expand adds them back where another droplet's fate depends on them.

// index tracks the steady droplets. It is updated incrementally before each plan.
type index struct {
	state *inventory.State // the indexed state
	list  *List
	pools map[string]*Steady
	names map[int64]string // of all records, by ID
	// unmatched are the entries of the list that no record has, by ID.
	unmatched map[int64]*cloud.Droplet
}

// Steady summarizes a pool's steady droplets.
type Steady struct {
	all    map[string]*inventory.Droplet // by name
	others map[string]bool               // the pool's other droplets
	cost   inventory.MicroDollars        // of those that have a price of their own
	sizes  map[string]int                // of the others
	ids    idSet                         // their ServerIDs
	mod    inventory.Revision            // of the newest record
	until  time.Time                     // when the first becomes a late create, or zero
}

// UpdateIndex brings the index of steady droplets up to date. Without it, a plan inspects every droplet.
func (f *Facts) UpdateIndex(s *inventory.State, now time.Time) {
	r := &f.index
	if r.state == nil || r.list != f.List || f.List == nil {
		r.reset(s, f.List)
	}
	r.applyChanges(s)

	v := NewView(Input{Now: now, State: s}, f)
	r.excludeExceptions(v)
	for name, steady := range r.pools {
		if pool := s.Pools.Get(name); pool != nil {
			r.excludeRemovals(pool)
			steady.admit(v, pool)
		}
	}
}

// reset empties the index, and matches the entries of a list, which may be nil, with the records.
func (r *index) reset(s *inventory.State, list *List) {
	*r = index{
		state: new(inventory.State), list: list,
		pools: map[string]*Steady{}, names: map[int64]string{}, unmatched: map[int64]*cloud.Droplet{},
	}
	if list == nil {
		return
	}
	for i := range list.All {
		r.match(s, list.All[i].ID)
	}
}

// applyChanges indexes the records that differ from those of the indexed state. None of them is steady until it is admitted again.
func (r *index) applyChanges(s *inventory.State) {
	before := r.state
	r.state = s
	for name := range s.Droplets.Changed(before.Droplets) {
		if old := before.Droplets.Get(name); old != nil {
			r.removeRecord(old)
		}
		if d := s.Droplets.Get(name); d != nil {
			r.addRecord(d)
		}
	}
}

func (r *index) removeRecord(d *inventory.Droplet) {
	r.exclude(d)
	delete(r.of(d.Pool).others, d.Name)
	if r.names[d.ID] == d.Name {
		delete(r.names, d.ID)
	}
	r.match(r.state, d.ID)
}

func (r *index) addRecord(d *inventory.Droplet) {
	r.exclude(d)
	r.match(r.state, d.ID)
	if d.ID != 0 {
		r.names[d.ID] = d.Name
	}
}

// excludeExceptions excludes the droplets about which a node or a recent GET has something to say.
func (r *index) excludeExceptions(v *View) {
	for name := range v.Nodes.exceptions {
		if d := r.state.Droplets.Get(name); d != nil {
			r.exclude(d)
		}
	}
	for id, c := range v.facts.droplets {
		if d := r.recorded(id); d != nil && !v.isSuperseded(&c.lookup) {
			r.exclude(d)
		}
	}
}

// excludeRemovals excludes a pool's droplets whose deletion was requested.
func (r *index) excludeRemovals(pool *inventory.Pool) {
	for _, name := range pool.Remove {
		if d := r.state.Droplets.Get(name); d != nil && d.Pool == pool.Name {
			r.exclude(d)
		}
	}
}

// admit adds those of a pool's other droplets that have become steady.
func (st *Steady) admit(v *View, pool *inventory.Pool) {
	for name := range st.others {
		d := v.State.Droplets.Get(name)
		if !v.isSteady(d) || slices.Contains(pool.Remove, name) {
			continue
		}
		if isUnique := st.ids.add(d.ServerID); isUnique {
			st.add(d, v.Now)
		}
	}
}

func (r *index) of(pool string) *Steady {
	if r.pools[pool] == nil {
		r.pools[pool] = &Steady{all: map[string]*inventory.Droplet{}, others: map[string]bool{}, sizes: map[string]int{}}
	}
	return r.pools[pool]
}

// match updates whether a list entry matches a record.
func (r *index) match(s *inventory.State, id int64) {
	if r.list == nil || r.list.byID[id] == nil {
		return
	}
	c := r.list.byID[id]
	if d := s.Droplets.Get(c.Name); d != nil && d.ID == id {
		delete(r.unmatched, id)
	} else {
		r.unmatched[id] = c
	}
}

// recorded returns the record that matches a listed ID, or nil.
func (r *index) recorded(id int64) *inventory.Droplet {
	if r.list == nil || r.list.byID[id] == nil || r.unmatched[id] != nil {
		return nil
	}
	return r.state.Droplets.Get(r.list.byID[id].Name)
}

// exclude marks a droplet as not steady.
func (r *index) exclude(d *inventory.Droplet) {
	st := r.of(d.Pool)
	st.others[d.Name] = true
	if known := st.all[d.Name]; known != nil {
		delete(st.all, d.Name)
		st.ids.remove(known.ServerID)
		st.count(known, -1)
	}
}

// add marks a droplet as steady. Its ServerID must already be in ids.
func (st *Steady) add(d *inventory.Droplet, now time.Time) {
	delete(st.others, d.Name)
	st.all[d.Name] = d
	st.mod = max(st.mod, d.Mod)
	st.count(d, 1)
	if from, until := lateCreateSpan(d); now.Before(until) && from.Before(until) {
		st.until = timing.Sooner(st.until, from)
	}
}

func (st *Steady) count(d *inventory.Droplet, n int) {
	if d.PriceHourly > 0 {
		st.cost += inventory.MicroDollars(n) * d.PriceHourly
	} else if st.sizes[d.Size] += n; st.sizes[d.Size] == 0 {
		delete(st.sizes, d.Size)
	}
}

// isSteady reports whether a droplet serves, is healthy and needs no action.
func (v *View) isSteady(d *inventory.Droplet) bool {
	isServing := d.Phase == inventory.Serving && !d.IsOnTrial
	isHealthy := d.UnhealthySince.IsZero() && d.Ejection == nil
	if !isServing || !isHealthy {
		return false
	}

	hasServerID := d.ServerID > 0 && d.ServerID <= inventory.MaxServerID
	isWeighted := d.Variant != "" || d.Capacity != 0 || d.Weight != 0
	if !hasServerID || isWeighted {
		return false
	}

	isOnEveryNode := len(v.Nodes.Running) > 0 && d.Mod <= v.Nodes.runningApplied
	if !isOnEveryNode || v.Nodes.isException(d.Name) {
		return false
	}
	return v.PriorDowntime(d) == 0 && !v.IsLateCreate(d) && v.matchesList(d)
}

// isValid reports whether the summary is still sufficient for a plan.
func (st *Steady) isValid(v *View) bool {
	return len(st.all) > 0 && st.mod <= v.Nodes.runningApplied && (st.until.IsZero() || v.Now.Before(st.until))
}

// matchesList reports whether the cloud's latest responses agree with a record.
func (v *View) matchesList(d *inventory.Droplet) bool {
	if v.List == nil || !v.isSuperseded(v.Lookup(d.ID)) {
		return false
	}
	c := v.List.Find(d.ID)
	if c == nil || c.Problem != "" || c.Status != "active" || d.Status != "active" || d.Active.IsZero() || !HasAddress(d) {
		return false
	}
	isSame := c.Name == d.Name && c.Pool == d.Pool && c.Region == d.Region && c.Size == d.Size && (d.Image != "" || c.Image == "") &&
		c.PrivateIPv4 == d.PrivateIPv4 && c.PublicIPv4 == d.PublicIPv4 && c.PublicIPv6 == d.PublicIPv6 && c.PriceHourly == d.PriceHourly
	return isSame && (c.PriceHourly == 0 || !c.Created.After(v.Sizes().ListedAt) || v.IsListPrice(c))
}

// isSuperseded reports whether a lookup adds nothing to the latest list.
func (v *View) isSuperseded(lookup *Lookup) bool {
	return lookup.Result != NotFound && (lookup.Result != Found || lookup.SentAt.Before(v.List.Sent))
}

// idSet is a set of server IDs.
type idSet []uint64

func (s idSet) has(id uint32) bool { return int(id/64) < len(s) && s[id/64]&(1<<(id%64)) != 0 }

// add returns false if the ID was there.
func (s *idSet) add(id uint32) bool {
	if s.has(id) {
		return false
	}
	if missing := int(id/64) + 1 - len(*s); missing > 0 {
		*s = append(*s, make([]uint64, missing)...)
	}
	(*s)[id/64] |= 1 << (id % 64)
	return true
}

func (s idSet) remove(id uint32) { s[id/64] &^= 1 << (id % 64) }

// Len returns the number of steady droplets. A nil Steady has none.
func (st *Steady) Len() int {
	if st == nil {
		return 0
	}
	return len(st.all)
}

// Has reports whether a droplet is steady.
func (st *Steady) Has(name string) bool { return st != nil && st.all[name] != nil }

// HasServerID reports whether a steady droplet uses a server ID.
func (st *Steady) HasServerID(id uint32) bool { return st != nil && st.ids.has(id) }

// Cost returns the hourly cost of the droplets that have their own price, and the number of the others by size.
func (st *Steady) Cost() (priced inventory.MicroDollars, bySize map[string]int) {
	if st == nil {
		return 0, nil
	}
	return st.cost, st.sizes
}
