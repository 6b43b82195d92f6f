package fleet

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// maxWrites bounds one transaction. etcd takes 128 operations by default.
const maxWrites = 90

// emitGroups turns what was decided into transactions: first moves, which clients feel,
// then each pool with all that must change with its record, then creates of names
// long on record.
func (p *planner) emitGroups() {
	pools := p.pools
	var moves Group
	for _, pp := range pools {
		for _, m := range pp.changed() {
			if m.withPool || m.cloudState == requestInFlight && m.old != nil && pp.isRequesting(m.d.Name) {
				continue
			}
			if len(moves.Writes) == maxWrites {
				p.out.Groups = append(p.out.Groups, moves)
				moves = Group{}
			}
			p.addWrite(&moves, m)
		}
	}
	if len(moves.Writes) > 0 {
		p.out.Groups = append(p.out.Groups, moves)
	}
	for _, pp := range pools {
		var rollout Group
		if w := &pp.rolloutWrites; w.isChanged && w.begun == nil {
			rollout = Group{Writes: append([]Write{{Rollout: pp.rollout}}, w.generations...), Events: w.events}
			if !w.withPool {
				p.out.Groups, rollout = append(p.out.Groups, rollout), Group{}
			}
		}
		pp.emitPool(rollout)
	}
}

// emitPool adds the pool's record, and all that must change with it, to a group.
func (pp *poolDraft) emitPool(g Group) {
	changed := pp.changed()
	withPool := map[string]bool{}
	if pp.next != nil {
		g.Writes = append(g.Writes, Write{Pool: pp.next})
	}
	if pp.staged != nil {
		g.Writes = append(g.Writes, *pp.staged)
	}
	if pp.rolloutWrites.begun != nil {
		g.Writes = append(g.Writes, Write{Rollout: pp.rollout})
		for _, generation := range pp.rolloutWrites.begun.Generations {
			g.Writes = append(g.Writes, Write{Generation: generation})
		}
		for _, generation := range pp.rolloutWrites.begun.Expired {
			g.Writes = append(g.Writes, Write{Generation: generation, Delete: true})
		}
	}
	g.Events = append(g.Events, pp.events...)
	if pp.rolloutWrites.begun != nil {
		g.Events = append(g.Events, pp.rolloutWrites.events...)
	}
	// New records come first: the pool's counts them in. Others that do not fit
	// are decided on anew by the next run.
	for _, fresh := range []bool{true, false} {
		for _, m := range changed {
			if m.withPool && (m.old == nil || pp.isRequesting(m.d.Name)) == fresh && (fresh || len(g.Writes) < maxWrites) {
				withPool[m.d.Name] = true
				pp.addWrite(&g, m)
			}
		}
	}
	var later []Create
	for _, c := range pp.creates {
		if slices.ContainsFunc(c.Names, func(name string) bool { return withPool[name] }) {
			// Names that are new and names that are not may share a call.
			for _, m := range changed {
				if !m.withPool && slices.Contains(c.Names, m.d.Name) {
					pp.addWrite(&g, m)
				}
			}
			g.Creates = append(g.Creates, c)
		} else {
			later = append(later, c)
		}
	}
	if len(g.Writes) > 0 || len(g.Events) > 0 {
		pp.out.Groups = append(pp.out.Groups, g)
	}
	for _, c := range later {
		var g Group
		for _, m := range changed {
			if slices.Contains(c.Names, m.d.Name) {
				pp.addWrite(&g, m)
			}
		}
		g.Creates = []Create{c}
		pp.out.Groups = append(pp.out.Groups, g)
	}
}

func (p *shared) addWrite(g *Group, m *dropletDraft) {
	g.Writes = append(g.Writes, Write{Droplet: m.d, Delete: m.forget})
	if m.event != "" {
		event := inventory.Event{Time: p.now, Type: m.event, Pool: m.d.Pool, Droplet: m.d.Name, Message: m.message}
		if hasCause(m) {
			m.d.Cause.Annotate(&event)
		}
		g.Events = append(g.Events, event)
	}
}

// hasCause says whether what happens to a droplet is what its Cause asked for.
func hasCause(m *dropletDraft) bool {
	switch m.event {
	case EventDropletRequested:
		return true
	case EventDropletDraining, EventDropletDeleting, EventDropletDeleted:
		return m.d.ReasonType == inventory.ReasonRemoved || m.d.ReasonType == inventory.ReasonSurplus
	}
	return false
}

// changed members, in order of their names.
func (pp *poolDraft) changed() []*dropletDraft {
	var all []*dropletDraft
	for i := range pp.droplets {
		if m := &pp.droplets[i]; m.forget || m.d != m.old {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *dropletDraft) int {
		return cmp.Or(cmp.Compare(len(a.d.Name), len(b.d.Name)), cmp.Compare(a.d.Name, b.d.Name))
	})
	return all
}

func (pp *poolDraft) isRequesting(name string) bool {
	for _, c := range pp.creates {
		if slices.Contains(c.Names, name) {
			return true
		}
	}
	return false
}
