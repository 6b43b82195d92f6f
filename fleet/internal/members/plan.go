package members

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/health"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
)

// A member that is out of rotation for this long raises a condition.
const (
	unhealthyGrace = 30 * time.Second
	drainedGrace   = 30 * time.Minute
)

// planner decides the next records of one pool's members. It is pure.
type planner struct {
	keys    inventory.Keys
	view    *observe.View
	notes   *draft.Notes
	pool    *inventory.Pool
	lookups map[string]*lookup

	servers   []*inventory.Droplet // each has an Upstream
	names     map[string]int64     // the IDs of the servers
	serverIDs map[uint32]bool
	group     control.Group
}

func (p *planner) plan(l listing) control.Group {
	p.names, p.serverIDs = map[string]int64{}, map[uint32]bool{}
	for _, d := range p.view.State.PoolDroplets(p.pool.Name) {
		if d.Upstream != nil && d.Upstream.BelongsTo(p.pool) {
			p.servers = append(p.servers, d)
			p.names[d.Upstream.Name], p.serverIDs[d.ServerID] = d.ID, true
		}
	}
	selected, isComplete := p.selectAddresses()
	if p.pool.Members.Tag != "" {
		selected = p.selectTagged(l)
	}
	p.group.Writes.Guards = []inventory.Guard{{Key: p.keys.Pool(p.pool.Name), Mod: p.pool.Mod}}
	for _, id := range slices.Sorted(maps.Keys(selected)) {
		p.addIfNew(id, new(selected[id]))
	}
	mayRemove, ejections := p.guardSuccessor(selected), p.eject()
	for _, d := range p.servers {
		if len(p.group.Writes.Ops) == maxWrites {
			break
		}
		next := *d.Upstream
		switch want, isSelected := selected[d.ID]; {
		case isSelected:
			p.identify(&next, &want)
		case next.IsRemoved && p.isDrainOver(d):
			p.group.Writes.Add(inventory.Delete(p.keys, &next))
			p.record(condition.MemberRemoved, &next, "left the pool")
			continue
		case next.IsRemoved, len(selected) == 0:
		case !isComplete && !next.IsSelectedBy(p.pool): // an unresolved name may be its replacement
		case mayRemove || d.Phase != inventory.Serving:
			next.IsRemoved = true
			p.setPhase(&next, inventory.Draining)
		case p.isPast(p.lastChange(), unhealthyGrace):
			p.reportf(condition.MemberKept, "see `doproxy droplet list`",
				"%s is no longer selected, but serves until the other members are healthy", next.Name)
		}
		if next.Phase == d.Phase {
			p.advance(d, &next, ejections[d.ID])
		}
		if !reflect.DeepEqual(&next, d.Upstream) {
			p.group.Writes.Add(inventory.Put(p.keys, &next))
		}
	}
	return p.group
}

// guardSuccessor reports whether the selected members can take over from the others: at least half of those that are not drained are
// healthy. It guards the transaction with one of them, which a concurrent drain may take out.
func (p *planner) guardSuccessor(selected selection) bool {
	var healthy []*inventory.Upstream
	needed := len(selected)
	for _, d := range p.servers {
		switch _, isSelected := selected[d.ID]; {
		case !isSelected:
		case d.Upstream.IsDrained:
			needed--
		case d.Phase == inventory.Serving && p.view.Nodes.Health(d) == inventory.Up && !p.view.Nodes.IsPartlyUnreachable(d) &&
			!p.awaitsCheck(d):
			healthy = append(healthy, d.Upstream)
		}
	}
	if len(healthy) == 0 || 2*len(healthy) < needed {
		return false
	}
	guard, _ := inventory.Put(p.keys, healthy[0])
	p.group.Writes.Guards = append(p.group.Writes.Guards, guard)
	return true
}

// awaitsCheck reports whether a working node has yet to check a member, and so cannot send it requests.
func (p *planner) awaitsCheck(d *inventory.Droplet) bool {
	return slices.ContainsFunc(p.view.Nodes.Running, func(n *inventory.Node) bool {
		return n.ErrorFor(d.Pool) == "" && n.Health(d).Health == inventory.Unchecked
	})
}

// eject returns each member's ejection after the rules for droplets have run.
func (p *planner) eject() map[int64]*inventory.Ejection {
	pool := draft.NewPool(p.view, p.notes, observe.RecordedPool(p.view.State, p.pool))
	all := map[int64]*inventory.Ejection{}
	for _, d := range health.Eject(pool, health.Status{}, len(p.servers)).Droplets() {
		all[d.ID] = d.Ejection
	}
	return all
}

func (p *planner) addIfNew(id int64, want *inventory.Upstream) {
	u := &inventory.Upstream{Pool: p.pool.Name, PoolCreated: p.pool.Created, ID: id, ServerID: uint32(id%inventory.MaxServerID) + 1}
	if p.view.State.Upstreams.Get(u.Key()) != nil || len(p.group.Writes.Ops) == maxWrites {
		return
	}
	for p.serverIDs[u.ServerID] {
		u.ServerID = u.ServerID%inventory.MaxServerID + 1
	}
	p.serverIDs[u.ServerID] = true
	p.identify(u, want)
	p.setPhase(u, inventory.Booting)
	for _, d := range p.servers { // a drain outlasts a change of how the pool selects the server
		if old := d.Upstream; old.IsDrained && old.Address == u.Address && !old.IsSelectedBy(p.pool) {
			u.Phase, u.IsDrained = old.Phase, true
		}
	}
	if old := p.membersOf(u.Entry()); len(old) > 0 && !slices.ContainsFunc(old, func(o *inventory.Upstream) bool { return !o.IsDrained }) {
		u.Phase, u.IsDrained = old[0].Phase, true // the whole host name is drained
	}
	if guard, op := inventory.Put(p.keys, u); p.view.State.Unreadable[op.Key] == "" {
		p.group.Writes.Add(guard, op)
		p.record(condition.MemberAdded, u, "joined the pool")
	}
}

// identify updates the name and addresses of a selected member, and cancels its removal.
func (p *planner) identify(u, want *inventory.Upstream) {
	u.Name, u.Tag, u.Address, u.PublicIPv4, u.Port, u.Region = want.Name, want.Tag, want.Address, want.PublicIPv4, want.Port, want.Region
	if id, isTaken := p.names[u.Name]; isTaken && id != u.ID { // droplets may share a name
		u.Name = fmt.Sprintf("%s.%d", u.Name, u.ID)
	}
	p.names[u.Name] = u.ID
	if u.IsRemoved && !u.IsDrained {
		p.setPhase(u, inventory.Booting)
	}
	u.IsRemoved = false
}

// advance applies the nodes' reports to a member.
func (p *planner) advance(d *inventory.Droplet, next *inventory.Upstream, ejection *inventory.Ejection) {
	switch nodes := p.view.Nodes; {
	case d.Phase == inventory.Serving:
		next.Ejection = ejection
		if isEjected := next.Server().IsEjected(); isEjected && !d.IsEjected() {
			p.record(condition.DropletEjected, next, "is ejected: "+ejection.Reason)
		} else if !isEjected && d.IsEjected() {
			p.record(condition.DropletReadmitted, next, "is back in rotation")
		}
	case d.Phase == inventory.Draining:
		if !next.IsRemoved && p.isPast(d.Since, drainedGrace) {
			p.reportf(condition.MemberStillDrained, "`doproxy undrain "+next.Name+"`", "%s is still drained", next.Name)
		}
	case nodes.IsHealthyOnQuorum(d) && (!next.IsDrained || p.isRechecked(d)):
		next.IsDrained = false
		p.setPhase(next, inventory.Serving)
		p.record(condition.MemberServing, next, "is healthy and serving")
	case nodes.FailedCheck(d) != "" && p.isPast(d.Since, unhealthyGrace):
		b := p.pool.Backend.WithDefaults()
		p.reportf(condition.MemberUnhealthy, healthcheck.MemberFix(nodes.FailedCheck(d)), "%s fails its health check: %s", next.Name,
			healthcheck.Describe(nodes.FailedCheck(d), cmp.Or(b.HealthPort, next.Port, b.Port)))
	}
}

// isRechecked reports whether an undrained member has passed fresh checks on every node that reaches any server.
func (p *planner) isRechecked(d *inventory.Droplet) bool {
	return !slices.ContainsFunc(p.view.Nodes.Running, func(n *inventory.Node) bool {
		return n.Health(d).Rechecked != d.Mod && !slices.Contains(p.view.Nodes.CutOff, n)
	})
}

func (p *planner) isDrainOver(d *inventory.Droplet) bool {
	deadline := p.view.DrainDeadline(d.Since, time.Duration(p.pool.Policy.WithDefaults().DrainDeadline))
	p.notes.WakeAt(deadline)
	return p.view.Nodes.IsDrained(d) || !p.view.Now.Before(deadline)
}

// isPast reports whether a period is over, and otherwise requests a pass at its end.
func (p *planner) isPast(since time.Time, period time.Duration) bool {
	end := p.view.RecordedTime(since).Add(period)
	p.notes.WakeAt(end)
	return !p.view.Now.Before(end)
}

// lastChange returns when a member last changed its phase, or now if one is being added.
func (p *planner) lastChange() time.Time {
	if len(p.names) > len(p.servers) {
		return p.view.Now
	}
	return slices.MaxFunc(p.servers, func(a, b *inventory.Droplet) int { return a.Since.Compare(b.Since) }).Since
}

func (p *planner) setPhase(u *inventory.Upstream, phase inventory.Phase) {
	u.Phase, u.Since, u.Ejection = phase, p.view.Now, nil
}

func (p *planner) record(kind inventory.EventType, u *inventory.Upstream, what string) {
	p.group.Events = append(p.group.Events, inventory.Event{Type: kind, Pool: u.Pool, Message: "member " + u.Name + " " + what})
}

// reportf raises a condition. A pool has one of each type, which names the first server.
func (p *planner) reportf(kind inventory.EventType, fix, format string, args ...any) {
	p.notes.AddPoolCondition(string(kind)+" "+p.pool.Name, kind, p.pool.Name, fmt.Sprintf(format, args...)).Fix = fix
}
