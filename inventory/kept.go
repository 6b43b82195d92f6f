package inventory

import (
	"slices"
	"sync"
	"time"
)

// containerKeepTime is the default of rollout.keep_previous for containers.
const containerKeepTime = 10 * time.Minute

// IsKept reports whether a rollout replaced the droplet and postponed its deletion, so that a rollback needs no boot. That stays true
// after it is discarded. Its phase is Deleting, so an older version neither serves nor leaks it.
func (d *Droplet) IsKept() bool { return d.Phase == Deleting && d.KeptBy != 0 }

// IsRestorable reports whether a rollback can still use a kept droplet.
func (d *Droplet) IsRestorable() bool { return d.IsKept() && !d.IsDiscarded }

// AwaitsCommand reports whether a pool has a droplet, other than a kept one, whose removal waits for a one-off command.
func (s *State) AwaitsCommand(pool string) bool {
	return slices.ContainsFunc(s.PoolDroplets(pool), func(d *Droplet) bool { return !d.BusySince.IsZero() && !d.IsKept() })
}

// IsRestarting reports whether a restored droplet waits for its container. HAProxy does not have it yet: one failed check would cost
// backend.rise intervals, and a container that is still exiting could pass one.
func (d *Droplet) IsRestarting() bool { return d.Phase == Booting && d.NeedsStart }

// ContainerOf returns the container that a pool's droplet was created with, or the pool's if that is unknown.
func (s *State) ContainerOf(p *Pool, d *Droplet) *Container {
	if g := s.Generation(d.Pool, max(d.Generation, 1)); g != nil && !d.Adopted {
		return g.Template.Container
	}
	return p.Template.Container
}

// KeepTime returns how long a pool keeps a replaced droplet.
func (s *State) KeepTime(p *Pool, d *Droplet) time.Duration {
	switch {
	case p.Rollout != nil && p.Rollout.KeepPrevious != nil:
		return time.Duration(*p.Rollout.KeepPrevious)
	case s.ContainerOf(p, d) != nil:
		return containerKeepTime
	}
	return 0
}

// KeptDroplets returns the kept droplets of all pools, even after WithoutKept. The slice is shared.
func (s *State) KeptDroplets() []*Droplet {
	if s.hidden != nil {
		return s.hidden
	}
	return s.splitKept().kept
}

// PoolKept returns the kept droplets of one pool.
func (s *State) PoolKept(pool string) []*Droplet {
	return slices.DeleteFunc(slices.Clone(s.KeptDroplets()), func(d *Droplet) bool { return d.Pool != pool })
}

// KeptDroplet returns the kept droplet with a hostname, or nil. After OfPools, it finds none of another pool.
func (s *State) KeptDroplet(name string) *Droplet {
	for _, d := range s.KeptDroplets() {
		if d.Name == name && s.Pools.Get(d.Pool) != nil {
			return d
		}
	}
	return nil
}

// WithoutKept returns the state as listings, indexes and counts show it.
func (s *State) WithoutKept() *State {
	index := s.splitKept()
	if len(index.kept) == 0 {
		return s
	}
	next := *s
	next.Droplets, next.order, next.hidden = index.others, index.order, index.kept
	next.servers = s.servers.updated(&next)
	return &next
}

// keptIndex divides the droplets of an order. others and order are only set if some are kept.
type keptIndex struct {
	once   sync.Once
	kept   []*Droplet
	others Droplets
	order  *order
}

func (s *State) splitKept() *keptIndex {
	o := s.ordered()
	index := &o.kept
	index.once.Do(func() {
		if !slices.ContainsFunc(o.sorted, (*Droplet).IsKept) {
			return
		}
		index.others, index.order = s.Droplets, &order{etag: new(etag)}
		for _, d := range o.sorted {
			if d.IsKept() {
				index.kept = append(index.kept, d)
				index.others.Delete(d.Name)
			} else {
				index.order.sorted = append(index.order.sorted, d)
			}
		}
	})
	return index
}
