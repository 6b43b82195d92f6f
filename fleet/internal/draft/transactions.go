package draft

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Group is one transaction and the calls that may follow its commit.
type Group struct {
	Writes  []Write
	Creates []observe.Create
	// Batch, if not nil, is tagged after the commit. It is also in Writes. The controller gives it a random name.
	Batch  *inventory.DeleteBatch
	Events []inventory.Event
}

// Write replaces or deletes one record, guarded by the revision in its Mod. A Mod of zero requires that the record does not exist.
// Exactly one pointer is set.
type Write struct {
	Pool          *inventory.Pool
	Droplet       *inventory.Droplet
	Member        *inventory.Member
	Rollout       *inventory.Rollout
	Generation    *inventory.Generation
	Batch         *inventory.DeleteBatch
	StagedBackend *inventory.StagedBackend
	Delete        bool
}

// MaxWrites bounds one transaction. etcd takes 128 operations by default.
const MaxWrites = 90

// Transactions returns the writes of the pools in commit order. Independent droplet changes come first, because they affect clients.
func Transactions(pools []*Pool) (groups []Group) {
	for _, p := range pools {
		for _, m := range p.changed() {
			if m.isWithPool || p.isRequesting(m.Name) {
				continue
			}
			if len(groups) == 0 || len(groups[len(groups)-1].Writes) == MaxWrites {
				groups = append(groups, Group{})
			}
			p.addWrite(&groups[len(groups)-1], m)
		}
	}
	var moves []Group
	for _, p := range pools {
		var g Group
		if w := &p.rolloutWrites; w.isChanged {
			g = Group{Writes: append([]Write{{Rollout: p.rollout}}, w.generations...), Events: w.events}
			if !w.withPool {
				groups, g = append(groups, g), Group{}
			}
		}
		if own := p.poolTransactions(g); p.onlyMovesRoutes(own) {
			moves = append(moves, own...)
		} else {
			groups = append(groups, own...)
		}
	}
	return append(groups, mergeMoves(moves)...)
}

// onlyMovesRoutes reports whether a pool's transactions may join those of others. The guard of a quarantined record never holds, and must
// not block them.
func (p *Pool) onlyMovesRoutes(own []Group) bool {
	if len(own) != 1 || len(p.View.State.Unreadable) > 0 {
		return false
	}
	g := &own[0]
	return len(g.Writes) == 1 && len(g.Creates) == 0 && len(g.Events) == 1 && g.Events[0].Type == condition.RouteMoved
}

// mergeMoves combines moves of routes. Every node compiles all routes after each transaction, so one for each pool would make the cost of
// adding many pools quadratic.
func mergeMoves(moves []Group) (merged []Group) {
	for chunk := range slices.Chunk(moves, MaxWrites) {
		var all Group
		for _, g := range chunk {
			all.Writes, all.Events = append(all.Writes, g.Writes...), append(all.Events, g.Events...)
		}
		merged = append(merged, all)
	}
	return merged
}

// poolTransactions completes g with the pool's record and everything that must change with it. Create calls that do not depend on it
// get their own transactions.
func (p *Pool) poolTransactions(g Group) (groups []Group) {
	changed := p.changed()
	withPool := map[string]bool{}
	if p.record != p.stored {
		g.Writes = slices.Insert(g.Writes, 0, Write{Pool: p.record})
	}
	if p.staged != nil {
		g.Writes = append(g.Writes, *p.staged)
	}
	g.Events = append(g.Events, p.events...)
	// New records must be in this transaction, because the pool's record counts them. The next plan repeats others that do not fit.
	for _, fresh := range []bool{true, false} {
		for _, m := range changed {
			if m.isWithPool && (m.stored == nil || p.isRequesting(m.Name)) == fresh && (fresh || len(g.Writes) < MaxWrites) {
				withPool[m.Name] = true
				p.addWrite(&g, m)
			}
		}
	}
	var later []observe.Create
	for _, c := range p.creates {
		if slices.ContainsFunc(c.Names, func(name string) bool { return withPool[name] }) {
			// New and previously queued names may share a call.
			for _, m := range changed {
				if !m.isWithPool && slices.Contains(c.Names, m.Name) {
					p.addWrite(&g, m)
				}
			}
			g.Creates = append(g.Creates, c)
		} else {
			later = append(later, c)
		}
	}
	if len(g.Writes) > 0 || len(g.Events) > 0 {
		groups = append(groups, g)
	}
	for _, c := range later {
		var g Group
		for _, m := range changed {
			if slices.Contains(c.Names, m.Name) {
				p.addWrite(&g, m)
			}
		}
		g.Creates = []observe.Create{c}
		groups = append(groups, g)
	}
	return groups
}

func (p *Pool) addWrite(g *Group, m *Droplet) {
	g.Writes = append(g.Writes, Write{Droplet: m.Droplet, Delete: m.isDropped})
	if m.event != "" {
		e := inventory.Event{Time: p.View.Now, Type: m.event, Pool: m.Pool, Droplet: m.Name, Message: m.message}
		if hasCause(m) {
			m.Cause.Annotate(&e)
		}
		g.Events = append(g.Events, e)
	}
}

// hasCause reports whether a droplet's event results from the request in its Cause.
func hasCause(m *Droplet) bool {
	if condition.Of(m.event).Has(condition.RemovalStep) {
		return m.ReasonType == inventory.ReasonRemoved || m.ReasonType == inventory.ReasonSurplus
	}
	return m.event == condition.DropletRequested
}

// changed returns the droplets to write, sorted by name.
func (p *Pool) changed() []*Droplet {
	var all []*Droplet
	for _, m := range p.droplets {
		if m.isDropped || m.Droplet != m.stored {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *Droplet) int { return CompareNames(a.Droplet, b.Droplet) })
	return all
}

func (p *Pool) isRequesting(name string) bool {
	for _, c := range p.creates {
		if slices.Contains(c.Names, name) {
			return true
		}
	}
	return false
}

// TransactionSize returns the number of writes in the pool's transaction.
func (p *Pool) TransactionSize() int {
	n := 1
	for _, m := range p.droplets {
		if m.isWithPool {
			n++
		}
	}
	return n
}
