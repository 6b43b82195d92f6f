package draft

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/observe"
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

// EditRollout returns the rollout's record for modification.
func (p *Proposal) EditRollout() *inventory.Rollout {
	if p.rollout == p.base.rollout {
		p.rollout, p.rolloutWrites.isChanged = new(*p.rollout), true
	}
	return p.rollout
}

// WriteRolloutWithPool moves the rollout's changes into the pool's transaction.
func (p *Proposal) WriteRolloutWithPool() { p.rolloutWrites.withPool = true }

// StartRollback replaces the rollout. The pool's record must already have the restored template.
func (p *Proposal) StartRollback(start *inventory.RolloutStart) {
	p.rollout, p.rolloutWrites.rollback, p.variants = start.Rollout, start, map[int64][]Variant{}
}

// DropFallback makes all new droplets use the latest template.
func (p *Proposal) DropFallback() { p.fallback = nil }

// SetStagedBackend adds a write of the staged backend to the pool's transaction.
func (p *Proposal) SetStagedBackend(w Write) { p.staged = &w }

// AddCreate plans a create call, which is sent once its droplets' records are committed.
func (p *Proposal) AddCreate(c observe.Create) { p.creates = append(p.creates, c) }

// EditGeneration changes the record of the rollout's generation, in the rollout's transaction.
func (p *Proposal) EditGeneration(edit func(*inventory.Generation)) {
	if known := p.View.State.Generation(p.Name(), p.rollout.Generation); known != nil {
		g := *known
		edit(&g)
		p.rolloutWrites.generations = append(p.rolloutWrites.generations, Write{Generation: &g})
	}
}

// AddEvent adds an event to the pool's transaction.
func (p *Proposal) AddEvent(kind inventory.EventType, message string) *inventory.Event {
	p.events = append(p.events, inventory.Event{Time: p.View.Now, Type: kind, Pool: p.Name(), Message: message})
	return &p.events[len(p.events)-1]
}

// AddRolloutEvent adds an event to the rollout's transaction.
func (p *Proposal) AddRolloutEvent(kind inventory.EventType, message string) *inventory.Event {
	p.rolloutWrites.events = append(p.rolloutWrites.events, inventory.Event{Time: p.View.Now, Type: kind, Pool: p.Name(), Message: message})
	return &p.rolloutWrites.events[len(p.rolloutWrites.events)-1]
}
