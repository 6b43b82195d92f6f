package node

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
)

// serverStates are the servers that a report names: those of droplets that boot and have an address or that
// drain, and of those serving that are not up. See inventory.Node.Servers.
//
// All droplets are gone through only when HAProxy was asked for all servers. Other samples are about servers that boot or
// drain or have just come, and those are named already, or new.
type serverStates struct {
	all      []*inventory.Droplet // in the order of State.SortedDroplets
	complete time.Time            // the sample's time of that name
	sampled  time.Time

	droplets []*inventory.Droplet // that are named
	states   map[string]inventory.ServerState

	checkTimeout time.Duration
	rechecks     map[string]recheck
}

func (s *serverStates) update(state *inventory.State, sample haproxy.Sample) map[string]inventory.ServerState {
	all := state.SortedDroplets()
	removed, added := inventory.ChangedDroplets(s.all, all)
	switch {
	case !s.complete.Equal(sample.Complete):
		s.read(state, all, sample)
	case len(removed)+len(added) > 0 || !s.sampled.Equal(sample.At):
		named := slices.DeleteFunc(s.droplets, func(d *inventory.Droplet) bool { return slices.Contains(removed, d) })
		s.read(state, append(named, added...), sample)
	}
	s.all, s.complete, s.sampled = all, sample.Complete, sample.At
	return s.states
}

// isDrainBetween says whether one of two revisions has the record of a draining droplet, and the other has not.
func (s *serverStates) isDrainBetween(a, b inventory.Revision) bool {
	return slices.ContainsFunc(s.droplets, func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Draining && (a < d.Mod) != (b < d.Mod)
	})
}

// checkDetail returns what a check's HTTP status means little without.
func checkDetail(p *inventory.Pool, d *inventory.Droplet) string {
	if p.Worker {
		return healthcheck.OfWorker
	}
	return ", Host: " + haproxy.HealthCheckHost(new(p.BackendOf(d))) // many applications go by that header
}

func (s *serverStates) read(st *inventory.State, droplets []*inventory.Droplet, sample haproxy.Sample) {
	rechecks := s.rechecks
	s.droplets, s.states, s.rechecks = nil, nil, map[string]recheck{}
	for _, d := range droplets {
		if d.ID == 0 || d.Phase == inventory.Requested || d.Phase == inventory.Deleting ||
			d.Phase == inventory.Booting && !d.PrivateIPv4.IsValid() && !d.PublicIPv4.IsValid() {
			continue
		}
		h := healthOfDroplet(st, d, sample)
		state := inventory.ServerState{
			Health: healthOf(h), Sessions: h.Sessions + h.Queue, Replaced: h.Replaced + sample.Unseen, Check: h.Check,
			IsUsed: d.Phase == inventory.Draining && h.Up && h.Weight > 0,
		}
		if !h.Checked {
			state.Check = "" // HAProxy says that the first check begins
		}
		if d.Phase == inventory.Serving && state.Health == inventory.Up {
			continue
		}
		if p := st.Pools.Get(d.Pool); p != nil && healthcheck.IsErrorResponse(state.Check) {
			state.Check += checkDetail(p, d)
		}
		if p := st.Pools.Get(d.Pool); p != nil && d.Upstream != nil && d.Upstream.IsDrained && d.Phase == inventory.Booting && h.Up {
			r := rechecks[d.Name]
			if r.revision != d.Mod {
				r = recheck{d.Mod, time.Now()}
			}
			if s.rechecks[d.Name] = r; sample.At.Sub(r.since) >= recheckTime(p.Backend, s.checkTimeout) {
				state.Rechecked = d.Mod
			}
		}
		if s.states == nil {
			s.states = map[string]inventory.ServerState{}
		}
		s.states[d.Name] = state
		s.droplets = append(s.droplets, d)
	}
}

// healthOf returns inventory.Up, Down or Unchecked. The last is also that of a server which HAProxy does not have.
func healthOf(h haproxy.ServerHealth) string {
	switch {
	case !h.Checked:
		return inventory.Unchecked
	case h.Up:
		return inventory.Up
	}
	return inventory.Down
}
