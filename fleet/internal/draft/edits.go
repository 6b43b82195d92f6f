package draft

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// AddQueued adds the record of a droplet that is yet to be created.
func (p *Proposal) AddQueued(d *inventory.Droplet) *Droplet {
	return p.add(&Droplet{Droplet: d, state: observe.Queued, isPrivate: true, isWithPool: true})
}

// Adopt replaces a stray with a record, so that the droplet still counts once.
func (p *Proposal) Adopt(stray observe.Stray, d *inventory.Droplet) *Droplet {
	p.strays = slices.DeleteFunc(slices.Clone(p.strays), func(s observe.Stray) bool { return s == stray })
	return p.add(&Droplet{Droplet: d, state: observe.Exists, isPrivate: true, isWithPool: true})
}

// own returns this proposal's version of a droplet, so that no edit can reach another version.
func (p *Proposal) own(m *Droplet) *Droplet { return p.droplets[m.index] }

// Edit returns a droplet's record for modification.
func (p *Proposal) Edit(m *Droplet) *inventory.Droplet {
	if m = p.own(m); !m.isPrivate {
		m.Droplet, m.isPrivate = new(*m.Droplet), true
	}
	return m.Droplet
}

// SetPhase moves a droplet to a phase, with the matching event. reason and message are empty unless it is being removed.
func (p *Proposal) SetPhase(m *Droplet, phase inventory.Phase, reason inventory.DropletReason, message string) {
	d := p.Edit(m)
	d.Phase, d.Since, d.ReasonType, d.Reason = phase, p.View.Now, reason, message
	if d.KeptBy, d.NeedsStart, d.StopRequested = 0, false, (time.Time{}); !phase.Leaving() {
		d.Stopped, d.IsDiscarded, d.BusySince = "", false, time.Time{}
	}
	p.SetEvent(m, inventory.EventType("droplet."+string(phase)), message)
}

// SetEvent sets the event that is written with a droplet's record.
func (p *Proposal) SetEvent(m *Droplet, kind inventory.EventType, message string) {
	m = p.own(m)
	m.event, m.message = kind, message
}

// SetMessage replaces the message of a droplet's event.
func (p *Proposal) SetMessage(m *Droplet, message string) { p.own(m).message = message }

// WriteWithPool moves a droplet's write into the pool's transaction.
func (p *Proposal) WriteWithPool(m *Droplet) { p.own(m).isWithPool = true }

// MarkReplaced selects a droplet for replacement, so that placement no longer counts it.
func (p *Proposal) MarkReplaced(m *Droplet) { p.own(m).isBeingReplaced = true }

// MarkCreating records the intent to create a queued droplet now.
func (p *Proposal) MarkCreating(m *Droplet) {
	d := p.Edit(m)
	d.Asked, d.ReasonType, d.Reason = p.View.Now, "", ""
	p.own(m).state = observe.Creating
}

// Readmit ends a droplet's ejection, and keeps its count.
func (p *Proposal) Readmit(m *Droplet) {
	if m.IsEjected() {
		next := *m.Ejection
		next.Until = time.Time{}
		p.Edit(m).Ejection = &next
	}
}

// ReturnToService cancels a drain. A requested deletion stays pending.
func (p *Proposal) ReturnToService(m *Droplet, message string) {
	p.SetPhase(m, inventory.Serving, "", "")
	p.SetMessage(m, message)
	p.Readmit(m)
	p.own(m).isRemovalRequested = p.IsNamedForRemoval(m.Name)
}

// Discard lets the deletion of a kept droplet proceed.
func (p *Proposal) Discard(m *Droplet, why string) {
	d := p.Edit(m)
	d.IsDiscarded, d.Since = true, p.View.Now
	p.SetEvent(m, condition.DropletDeleting, "no longer kept: "+why)
}

// Drop deletes the record of a droplet that does not exist.
func (p *Proposal) Drop(m *Droplet, message string) {
	p.own(m).isDropped = true
	p.SetEvent(m, condition.DropletDeleted, message)
}

// Postpone discards all changes to a stored droplet, for the next plan to repeat.
func (p *Proposal) Postpone(m *Droplet) {
	m = p.own(m)
	m.Droplet, m.isPrivate, m.isDropped, m.event = m.stored, false, false, ""
}
