package dropletservice

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// dropletView is an immutable snapshot of all droplet messages. Calls share it, so its cost does not grow with the number of watchers.
type dropletView struct {
	sorted []*pb.Droplet // as State.SortedDroplets
	byName map[string]*pb.Droplet
}

// dropletViews builds views and caches the last.
type dropletViews struct {
	mu      sync.Mutex
	state   *inventory.State // of the last view
	last    *dropletView
	reports *api.Reports
	made    map[string]madeDroplet // by hostname
}

// madeDroplet is a cached message and its inputs.
type madeDroplet struct {
	message    *pb.Droplet
	droplet    *inventory.Droplet
	isOutdated bool
	isOpen     bool
	applied    int // nodes that have applied the droplet's record
}

// of returns the view of a state. It reuses unchanged messages, and the whole view if nothing changed.
func (v *dropletViews) of(st *inventory.State, isOutdated func(*inventory.State, *inventory.Droplet) bool) *dropletView {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.state == st {
		return v.last
	}
	all, before := st.SortedDroplets(), v.made
	v.reports, v.made = api.ReportsOf(st, v.reports), make(map[string]madeDroplet, len(all))
	sorted := make([]*pb.Droplet, len(all))
	for i, d := range all {
		next := madeDroplet{droplet: d, isOutdated: isOutdated(st, d), isOpen: st.IsOpen(d), applied: v.reports.CountApplied(d)}
		next.message = v.messageOf(next, before[d.Name])
		sorted[i], v.made[d.Name] = next.message, next
	}
	v.state = st
	if v.last == nil || !slices.Equal(v.last.sorted, sorted) {
		v.last = &dropletView{sorted: sorted, byName: make(map[string]*pb.Droplet, len(sorted))}
		for _, m := range sorted {
			v.last.byName[m.Name] = m
		}
	}
	return v.last
}

// messageOf returns a droplet's message, reusing that of before if it is unchanged.
func (v *dropletViews) messageOf(next, before madeDroplet) *pb.Droplet {
	health := v.reports.Health(next.droplet)
	if former := before.message; former != nil && lists.IsSame(health, former.Health) &&
		(madeDroplet{former, next.droplet, next.isOutdated, next.isOpen, next.applied}) == before {
		return former
	}
	m := v.reports.Droplet(next.droplet)
	m.Outdated = next.isOutdated
	m.Open = next.isOpen
	if proto.Equal(before.message, m) {
		return before.message
	}
	return m
}

// since returns the droplets of the selected pools that were added, changed or deleted since a view, which may be nil.
func (v *dropletView) since(before *dropletView, isWanted func(pool string) bool) (changed []*pb.Droplet, deleted []string) {
	if v == before {
		return nil, nil
	}
	if before == nil {
		before = &dropletView{}
	}
	for _, m := range v.sorted {
		if was := before.byName[m.Name]; isWanted(api.ID(m.Pool)) && was != m && !proto.Equal(was, m) {
			changed = append(changed, m)
		}
	}
	for _, m := range before.sorted {
		if v.byName[m.Name] == nil && isWanted(api.ID(m.Pool)) {
			deleted = append(deleted, m.Name)
		}
	}
	return changed, deleted
}
