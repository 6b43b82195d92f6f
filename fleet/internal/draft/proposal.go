package draft

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Proposal is a private, editable copy of a Pool. Reads see its own edits. Droplet arguments must come from this copy.
type Proposal struct {
	*Pool

	base *Pool
}

// Propose returns a proposal that does not change anything yet.
func (p *Pool) Propose() *Proposal {
	next := *p
	copies := make([]Droplet, len(p.droplets))
	next.droplets = make([]*Droplet, len(p.droplets))
	for i, m := range p.droplets {
		copies[i] = *m
		copies[i].isPrivate = false
		next.droplets[i] = &copies[i]
	}
	w := &next.rolloutWrites
	next.events, next.creates = slices.Clip(next.events), slices.Clip(next.creates)
	w.events, w.generations = slices.Clip(w.events), slices.Clip(w.generations)
	return &Proposal{Pool: &next, base: p}
}

// With returns the version that results from a proposal. A nil proposal changes nothing. It panics if the proposal was made for another
// version, since that would discard decisions.
func (p *Pool) With(proposal *Proposal) *Pool {
	if proposal == nil {
		return p
	}
	if proposal.base != p {
		panic("draft: proposal for another version of pool " + p.Name())
	}
	return proposal.Pool
}

// EditPool returns the pool's record for modification. It is written even if unchanged, and so guards its transaction.
func (p *Proposal) EditPool() *inventory.Pool {
	if p.record == p.base.record {
		next := *p.record
		next.Remove, next.Import = slices.Clone(next.Remove), slices.Clone(next.Import)
		next.ImportUntagged, next.ImportProtected = slices.Clone(next.ImportUntagged), slices.Clone(next.ImportProtected)
		p.record = &next
	}
	return p.record
}

// SetRollout replaces the rollout's record with one that package release has returned.
func (p *Proposal) SetRollout(r *inventory.Rollout) {
	p.rollout = r
	p.rolloutWrites.isChanged = true
}

// WriteRolloutWithPool moves the rollout's changes into the pool's transaction.
func (p *Proposal) WriteRolloutWithPool() { p.rolloutWrites.withPool = true }

// Accept takes over a step of the release state machine.
func (p *Proposal) Accept(step release.Step) {
	p.permit = step.Target.Permit
	p.fallback = step.Target.Fallback
	p.Notes.WakeAt(step.WakeAt)
	for _, m := range p.droplets {
		if slices.Contains(step.Accepted, m.Name) {
			p.Edit(m).IsOnTrial = false
		}
	}
	if step.Pool != nil {
		*p.EditPool() = *step.Pool
		p.WriteRolloutWithPool()
	}
	if step.Staged != nil {
		p.SetStagedBackend(Write{StagedBackend: step.Staged})
	}
	if step.Rollout != nil {
		p.acceptRollout(step.Writes)
	}
}

func (p *Proposal) acceptRollout(w release.Writes) {
	writes := &p.rolloutWrites
	writes.isRolledBack = w.Ended != nil
	if writes.isRolledBack {
		p.variants = map[int64][]Variant{}
	}
	p.SetRollout(w.Rollout)
	p.resetRejections(w.ApplyTo(p.View.State)) // the plan that begins a rollback already removes what it rejects

	for _, g := range w.Generations() {
		writes.generations = append(writes.generations, Write{Generation: g})
	}
	for _, g := range w.Expired {
		writes.generations = append(writes.generations, Write{Generation: g, Delete: true})
	}
	for _, e := range w.Events {
		e.Time = p.View.Now
		writes.events = append(writes.events, e)
	}
}

// SetStagedBackend adds a write of the staged backend to the pool's transaction.
func (p *Proposal) SetStagedBackend(w Write) { p.staged = &w }

// AddCreate plans a create call, which is sent once its droplets' records are committed.
func (p *Proposal) AddCreate(c observe.Create) { p.creates = append(p.creates, c) }

// AddEvent adds an event to the pool's transaction.
func (p *Proposal) AddEvent(kind inventory.EventType, message string) *inventory.Event {
	p.events = append(p.events, inventory.Event{Time: p.View.Now, Type: kind, Pool: p.Name(), Message: message})
	return &p.events[len(p.events)-1]
}
