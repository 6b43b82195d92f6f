package draft

import "github.com/doproxy/doproxy/fleet/internal/observe"

// Count is the size of a pool. Creates, scale-in and the pool's max all use it.
type Count struct {
	Staying  int // count toward the desired size, with or without a record
	Stored   int // the staying ones whose record predates this plan
	Existing int // may exist, in any phase, and so count against the max
	Queued   int // have a record but do not exist yet
}

// Count sums the states of the pool's droplets.
func (p *Pool) Count() Count {
	steady := p.steady.Len()
	c := Count{Staying: steady, Stored: steady, Existing: steady + len(p.strays)}
	for _, s := range p.strays {
		if s.State.IsCapacity() {
			c.Staying++
		}
	}
	for _, m := range p.droplets {
		if m.IsBilled() {
			c.Existing++
		} else if m.state == observe.Queued && !m.isDropped {
			c.Queued++
		}
		if m.IsStaying() {
			c.Staying++
			if m.stored != nil {
				c.Stored++
			}
		}
	}
	return c
}
