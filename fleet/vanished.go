package fleet

import (
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// A store that loses records says nothing about droplets. One that a leader has seen, on record or in a list, and has not deleted counts
// as its pool's until it is on record, or DigitalOcean denies it by its id: lists do not show new droplets, and may be wrong.

// maxUnrecorded bounds those in the leader's report. The list of the next leader is found partial if it lacks any of them.
const maxUnrecorded = 1000

// inheritUnrecorded takes over the droplets without a record that the last leader knew of. last may be nil.
func (f *Facts) inheritUnrecorded(last *inventory.Report) {
	if last == nil {
		return
	}
	for _, d := range last.Unrecorded {
		f.vanished[d.Name] = &inventory.Droplet{Name: d.Name, Pool: d.Pool, ID: d.ID, Size: d.Size, Created: f.Term, Since: f.Term, Asked: f.Term}
	}
}

// reportUnrecorded names the droplets that have no record when this plan begins, and may exist.
func (p *planner) reportUnrecorded() {
	all := map[string]inventory.UnrecordedDroplet{}
	add := func(d *inventory.Droplet, pool string) {
		if p.byName[pool] != nil && p.f.known[d.ID].state != stateGone {
			all[d.Name] = inventory.UnrecordedDroplet{Name: d.Name, Pool: pool, ID: d.ID, Size: d.Size}
		}
	}
	for _, d := range p.f.vanished {
		if !p.isFound(d) {
			add(d, d.Pool)
		}
	}
	if p.f.List != nil {
		for _, c := range p.unmatched() {
			if p.State.Droplets.Get(c.Name) == nil && p.recordOf(c.ID) == "" {
				add(&c.Droplet, poolOfEntry(p.State, c))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all))[:min(len(all), maxUnrecorded)] {
		p.out.unrecorded = append(p.out.unrecorded, all[name])
	}
}

// observeVanished finds the records that are gone since the last state.
func (f *Facts) observeVanished(s *inventory.State) {
	for name := range s.Droplets.Changed(f.recorded) {
		if d := f.recorded.Get(name); d != nil && (d.ID != 0 || !d.Asked.IsZero()) && s.Droplets.Get(name) == nil {
			f.vanished[name] = d
		}
	}
	f.recorded = s.Droplets
	for name, d := range f.vanished {
		o, isAnswered := f.outcomes[name]
		g := f.known[d.ID]
		isDenied := g.state == stateGone || g.state == stateUntagged || g.state == stateExists && g.droplet.Pool != d.Pool
		record := s.Droplets.Get(name)
		switch { // a record without an id does not know that its droplet was seen
		case record != nil && (record.ID != 0 || d.ID == 0), d.ID != 0 && isDenied, d.ID == 0 && isAnswered && o.made == nil:
			delete(f.vanished, name)
		case d.ID == 0 && isAnswered:
			made := *d
			made.ID = o.made.ID
			f.vanished[name] = &made
		}
	}
}

// observeUnlisted finds the droplets without a record that the list before had, and a new one lacks.
func (f *Facts) observeUnlisted() {
	for id, c := range f.resting.unmatched {
		if f.List.byID[id] != nil || f.resting.names[id] != "" {
			continue
		}
		d := c.Droplet
		d.Pool = poolOfEntry(f.resting.state, c)
		known := f.vanished[d.Name] // without an id, empty lists could show that it was never created
		if f.resting.state.Pools.Get(d.Pool) != nil && (known == nil || known.ID == 0 && known.Pool == d.Pool) {
			f.vanished[d.Name] = &d
		}
	}
}

// noteAsked takes in the records that were written for a create call: they may vanish before a plan sees them.
func (f *Facts) noteAsked(writes []Write) {
	for _, w := range writes {
		if w.Droplet != nil && !w.Delete && !w.Droplet.Asked.IsZero() {
			f.recorded.Set(w.Droplet.Name, w.Droplet)
		}
	}
}

// noteDeletions takes in which records this leader is about to delete.
func (f *Facts) noteDeletions(groups []Group) {
	for _, g := range groups {
		for _, w := range g.Writes {
			if w.Droplet != nil && w.Delete {
				f.recorded.Delete(w.Droplet.Name)
			}
		}
	}
}

// countVanished counts the droplets without a record that the list does not show, and asks for a few of them by id.
func (p *planner) countVanished() {
	asked := 0
	for _, name := range slices.Sorted(maps.Keys(p.f.vanished)) {
		d := p.f.vanished[name]
		pp := p.byName[d.Pool]
		if pp == nil || p.isFound(d) {
			continue
		}
		pp.unrecorded++
		if !p.isListed(d.ID) {
			price, known := p.priceOf(d)
			p.usage.addDroplet(d.Size, price, known)
		}
		p.out.awaitCloud(d.Created)
		if d.ID != 0 && p.f.List != nil && asked < probes && p.f.known[d.ID].sentAt.Before(p.f.List.Sent) {
			p.requestGet(d.ID, p.f.List.Sent)
			asked++
		}
	}
}

// heldUnrecorded returns the pools of the droplets whose records vanished before this term, by name: nodes hold their servers for as long
// as these are up.
func (v *view) heldUnrecorded() map[string]string {
	pools := map[string]string{}
	for _, node := range v.nodes.running {
		for _, held := range node.Conditions {
			for _, name := range held.Names {
				if v.State.Pools.Get(held.Pool) != nil && v.State.Droplets.Get(name) == nil && v.f.vanished[name] == nil {
					pools[name] = held.Pool
				}
			}
		}
	}
	return pools
}

// countHeld counts those of heldUnrecorded that the list does not show.
func (p *planner) countHeld() {
	if p.f.List == nil {
		return
	}
	for name, pool := range p.heldUnrecorded() {
		pp, listed := p.byName[pool], p.f.List.byID[p.f.List.byName[name]]
		if listed == nil {
			size := pp.pool().Template.Size
			price, known := p.price(size)
			p.usage.addDroplet(size, price, known)
		}
		if listed == nil || listed.Pool != pool {
			pp.unrecorded++
		}
	}
}

// countUnlisted returns how many droplets without a record the list should have, and has not.
func (v *view) countUnlisted() (n int) {
	for _, d := range v.f.vanished {
		if v.isListDue(d) && !v.isListed(d.ID) {
			n++
		}
	}
	for name := range v.heldUnrecorded() {
		if v.f.List.byName[name] == 0 {
			n++
		}
	}
	return n
}

// isFound says whether the list shows what became of a droplet whose record vanished.
func (v *view) isFound(d *inventory.Droplet) bool {
	if v.f.List == nil {
		return false
	}
	if d.ID != 0 {
		c := v.f.List.byID[d.ID]
		return c != nil && c.Pool == d.Pool
	}
	c := v.f.List.byID[v.f.List.byName[d.Name]]
	return c != nil && c.Pool == d.Pool || !v.isCreating(d) && v.isCreateDisproved(d.Asked)
}

// isCreating says whether a call of this leader that creates a droplet is under way.
func (v *view) isCreating(d *inventory.Droplet) bool {
	_, isCreating := v.f.creating[d.Name]
	return isCreating
}

// createTakesEffect returns when a call that creates a droplet has taken effect, if it does, and lists show that. asked is when
// it was sent.
func (v *view) createTakesEffect(asked time.Time) time.Time {
	if asked.Before(v.f.Term) || asked.After(v.now) { // another leader's clock
		asked = v.f.Term
	}
	return asked.Add(v.Settings.CreateTimeout + v.Settings.RecreateDelay)
}
