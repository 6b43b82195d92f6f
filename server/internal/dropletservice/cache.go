package dropletservice

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// dropletView is how all droplets look in the API. It never changes, and all calls
// share it: what a call costs that lists or follows droplets does not grow with how
// many others do.
type dropletView struct {
	sorted []*pb.Droplet // as State.SortedDroplets
	byName map[string]*pb.Droplet
}

// dropletViews makes views, and keeps the last.
type dropletViews struct {
	mu      sync.Mutex
	state   *inventory.State // of the last view
	last    *dropletView
	reports *api.Reports
	made    map[string]madeDroplet // by hostname
}

// madeDroplet is a message with what it was made from.
type madeDroplet struct {
	message    *pb.Droplet
	droplet    *inventory.Droplet
	isOutdated bool
	applied    int // nodes that have the droplet's server as it is on record
}

// of is the view of a state: the last one if nothing looks different. A droplet that
// looks as it did in the last view is the same message.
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
		next := madeDroplet{droplet: d, isOutdated: isOutdated(st, d), applied: v.reports.CountApplied(d)}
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

// messageOf returns the message of a droplet, which is that of before if nothing looks different.
func (v *dropletViews) messageOf(next, before madeDroplet) *pb.Droplet {
	health := v.reports.Health(next.droplet)
	if former := before.message; former != nil && isSameList(health, former.Health) &&
		(madeDroplet{former, next.droplet, next.isOutdated, next.applied}) == before {
		return former
	}
	m := v.reports.Droplet(next.droplet)
	m.Outdated = next.isOutdated
	if proto.Equal(before.message, m) {
		return before.message
	}
	return m
}

// isSameList says whether two slices are the same one.
func isSameList[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// since is what is different after an earlier view, or all after nil, among the
// droplets of the pools that are wanted: those that are new or look different, and
// the names of those that are gone.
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
