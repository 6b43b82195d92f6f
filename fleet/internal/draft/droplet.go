package draft

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// Droplet is one version of a droplet. It embeds the record with the changes so far.
type Droplet struct {
	*inventory.Droplet

	stored *inventory.Droplet
	index  int // in every version of its pool
	state  observe.State

	isPrivate          bool // the record is this version's own copy
	isDropped          bool
	isRemovalRequested bool
	isBeingReplaced    bool
	isWithPool         bool

	event   inventory.EventType
	message string
}

// Stored returns the record as it was read, or nil if this plan creates it.
func (m *Droplet) Stored() *inventory.Droplet { return m.stored }

// State returns whether the droplet exists.
func (m *Droplet) State() observe.State { return m.state }

// IsBilled reports whether the droplet counts against limits.
func (m *Droplet) IsBilled() bool { return !m.isDropped && m.state.IsBilled() }

// IsDropped reports whether this plan deletes the record.
func (m *Droplet) IsDropped() bool { return m.isDropped }

// IsRemovalRequested reports whether a requested deletion had not begun before this plan.
func (m *Droplet) IsRemovalRequested() bool { return m.isRemovalRequested }

// IsBeingReplaced reports whether the droplet was selected for replacement.
func (m *Droplet) IsBeingReplaced() bool { return m.isBeingReplaced }

// IsWithPool reports whether the record is written in the pool's transaction.
func (m *Droplet) IsWithPool() bool { return m.isWithPool }

// Event returns the type of the event that is written with the record, or "".
func (m *Droplet) Event() inventory.EventType { return m.event }

// IsEstablished reports whether a staying droplet exists and has a stored record.
func (m *Droplet) IsEstablished() bool {
	return m.IsStaying() && m.stored != nil && m.state == observe.Exists
}

// IsStale reports whether a droplet is a request from before the store was restored.
func (m *Droplet) IsStale(pool *inventory.Pool) bool {
	return m.stored != nil && m.IsStaying() && m.Phase == inventory.Requested && m.stored.Created.Before(pool.RestoredAt)
}

// MayServeUnseen reports whether a node may route to a droplet that is not Serving, because its record may have been restored before this
// term. The reports that say otherwise may be as old as the record, and an unresponsive node sends none.
func (p *Pool) MayServeUnseen(m *Droplet) bool {
	if m.state != observe.Exists || p.View.RecordedTime(m.Created).After(p.View.Term) {
		return false
	}
	return p.View.State.Restored > 0 || len(p.View.UnresponsiveNodes(time.Duration(p.Policy.DrainDeadline))) > 0
}

// IsDraining reports whether a droplet exists and is stored as Draining. Every HAProxy then still has it, at weight 0.
func (m *Droplet) IsDraining() bool {
	isDraining := m.stored != nil && m.stored.Phase == inventory.Draining
	return isDraining && !m.isDropped && m.state == observe.Exists && observe.HasAddress(m.Droplet)
}

// IsStaying reports whether a droplet counts toward the desired size: its removal is neither requested nor in progress.
func (m *Droplet) IsStaying() bool {
	return !m.isDropped && !m.isRemovalRequested && !m.Phase.Leaving()
}

// NewestFirst orders droplets by descending creation time.
func NewestFirst(a, b *inventory.Droplet) int {
	return cmp.Or(b.Created.Compare(a.Created), -CompareNames(a, b))
}

// CompareNames orders names with ordinals: web-10 comes after web-9.
func CompareNames(a, b *inventory.Droplet) int {
	return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
}

// IsAbsent reports whether a droplet was never created, or is gone and HAProxy agrees.
func (p *Pool) IsAbsent(m *Droplet) bool {
	return m.state == observe.Queued || m.state == observe.Gone && !p.View.Nodes.HasQuorum(m.Droplet, inventory.Up)
}

// MayServe reports whether removing a droplet could affect clients. A Booting record may come from a backup, so it is safe only if a
// quorum has checked the droplet and no node finds it up.
func (p *Pool) MayServe(m *Droplet) bool {
	switch {
	case p.IsAbsent(m):
		return false
	case m.Phase == inventory.Serving:
		return true
	case m.Phase != inventory.Booting || !observe.HasAddress(m.Droplet):
		return false
	}
	return m.Adopted || !p.View.Nodes.HasQuorum(m.Droplet, inventory.Down) || p.View.Nodes.CountHealth(m.Droplet, inventory.Up) > 0
}

// IsInRotation reports whether HAProxy sends requests to a droplet while it is up.
func (m *Droplet) IsInRotation() bool {
	return m.Phase == inventory.Serving && m.state == observe.Exists && !m.IsEjected()
}

// IsDownOn reports whether some of the droplets are in rotation, and a node reports all of those as down.
func IsDownOn(node *inventory.Node, droplets []*Droplet) bool {
	mayBeUp := func(m *Droplet) bool { return m.IsInRotation() && node.Health(m.Droplet).Health != inventory.Down }
	return !slices.ContainsFunc(droplets, mayBeUp) && slices.ContainsFunc(droplets, (*Droplet).IsInRotation)
}

// IsOutOfService reports whether a droplet remains only for a rollback, a job or a one-off command. Other replacements do not wait for it.
func (m *Droplet) IsOutOfService() bool {
	return m.IsKept() || m.Phase == inventory.Deleting && m.Stopped != "" && !m.BusySince.IsZero()
}
