package config

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// Tracker is Wanted for one inventory after the other: its cost follows what
// changed in between. Records must be immutable, each change a new one, as a
// Mirror keeps them. The Configs share what did not change.
type Tracker struct {
	base     Config
	pools    inventory.Pools
	droplets []*inventory.Droplet // in the order of `print`
	config   Config               // nothing yet unless begun
	begun    bool
}

// NewTracker returns a tracker of Configs that have all of base but its backends.
func NewTracker(base Config) *Tracker { return &Tracker{base: base} }

// Wanted returns what Wanted returns for the state's pools and droplets on a node in a region; empty is not known.
func (t *Tracker) Wanted(state *inventory.State, region string) Config {
	state = state.WithUpstreams()
	droplets := state.SortedDroplets()
	if !t.begun || !inventory.IsServedAlike(t.pools, state.Pools) || region != t.base.Region {
		t.base.Region = region
		t.config = desiredConfig(t.base, state)
	} else {
		t.config = t.patch(state, droplets)
	}
	t.pools, t.droplets, t.begun = state.Pools, droplets, true
	return t.config
}

func (t *Tracker) patch(state *inventory.State, droplets []*inventory.Droplet) Config {
	old, now := inventory.ChangedDroplets(t.droplets, droplets)
	config := t.config
	config.Backends = slices.Clone(config.Backends)
	cloned := map[string]*Backend{}
	backend := func(pool string) *Backend {
		if b, ok := cloned[pool]; ok {
			return b
		}
		b := FindBackend(&config, pool)
		if b != nil {
			b.Servers = slices.Clone(b.Servers)
		}
		cloned[pool] = b
		return b
	}
	kept := make(map[*inventory.Droplet]bool, len(now))
	for _, d := range now {
		kept[d] = true
	}
	for _, d := range old {
		if kept[d] {
			delete(kept, d)
		} else {
			removeServer(backend(d.Pool), d)
		}
	}
	for d := range kept { // these are new
		if s, ok := serverOf(state, d, &t.base); ok {
			insertServer(backend(d.Pool), s)
		}
	}
	return config
}

// FindServer returns the index of a server, or where it would be inserted.
func FindServer(b *Backend, name string) (int, bool) {
	return slices.BinarySearchFunc(b.Servers, name, func(s Server, name string) int { return strings.Compare(s.Name, name) })
}

func removeServer(b *Backend, d *inventory.Droplet) {
	if b == nil || d.ID == 0 {
		return
	}
	if i, ok := FindServer(b, ServerName(d.ID)); ok && b.Servers[i].Hostname == hostnameOf(d) {
		b.Servers = slices.Delete(b.Servers, i, i+1)
	}
}

func insertServer(b *Backend, s Server) {
	if i, ok := FindServer(b, s.Name); !ok {
		b.Servers = slices.Insert(b.Servers, i, s)
	}
}
