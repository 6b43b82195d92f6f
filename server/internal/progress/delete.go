package progress

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Deletion is the stored result of a delete request.
type Deletion struct {
	Droplets []DeletedDroplet `json:"droplets"`

	Forecast *pb.Forecast `json:"-"` // of a dry run
}

// Pools returns the pools of the droplets.
func (d Deletion) Pools() (pools []string) {
	for _, one := range d.Droplets {
		if !slices.Contains(pools, one.Pool) {
			pools = append(pools, one.Pool)
		}
	}
	return pools
}

// DeletedDroplet identifies a droplet of a Deletion.
type DeletedDroplet struct {
	Pool string `json:"pool"`
	Name string `json:"name"`
	ID   int64  `json:"id,omitempty"`
}

// DeleteFollower tracks a Deletion.
type DeleteFollower struct {
	Deletion
	known map[string]*pb.Droplet // as last seen
	gone  []string               // as of the previous message
	Last  *pb.Progress
}

// NewDeleteFollower starts tracking a Deletion.
func NewDeleteFollower(d Deletion) *DeleteFollower {
	f := &DeleteFollower{Deletion: d, known: map[string]*pb.Droplet{}}
	for _, d := range f.Droplets {
		f.known[d.Name] = &pb.Droplet{Name: api.DropletName(d.Pool, d.Name), Hostname: d.Name, Pool: api.PoolName(d.Pool), Id: d.ID}
	}
	return f
}

// CheckRejected returns an error if DigitalOcean rejects the token, which blocks the remaining deletes.
func (f *DeleteFollower) CheckRejected(st *inventory.State) error {
	for _, was := range f.Droplets {
		if p := st.Pools.Get(was.Pool); p != nil && st.Droplets.Get(was.Name) != nil && p.RefusedField == inventory.TokenField {
			return tokenRejected(p)
		}
	}
	return nil
}

// Progress returns the progress in a state.
func (f *DeleteFollower) Progress(st *inventory.State) *pb.Progress {
	reports := api.ReportsOf(st, nil)
	m := &pb.Progress{Total: int32(len(f.Droplets)), NodesLive: int32(len(reports.Nodes))}
	var pool *inventory.Pool
	var gone []string
	for _, was := range f.Droplets {
		pool = cmp.Or(pool, st.Pools.Get(was.Pool))
		d := st.Droplets.Get(was.Name)
		if d == nil || d.Pool != was.Pool {
			gone = append(gone, was.Name)
			m.Draining, m.Removed, m.Deleted = m.Draining+1, m.Removed+1, m.Deleted+1
			m.DeletedDroplets = append(m.DeletedDroplets, f.known[was.Name])
			if !slices.Contains(f.gone, was.Name) {
				m.Droplets = append(m.Droplets, f.known[was.Name])
			}
			continue
		}
		f.known[was.Name] = reports.Droplet(d)
		f.known[was.Name].Open = st.IsOpen(d)
		m.Droplets = append(m.Droplets, f.known[was.Name])
		if d.Phase.Leaving() {
			m.Draining++
		}
		if d.Phase == inventory.Deleting && reports.CountApplied(d) == len(reports.Nodes) {
			m.Removed++
		}
	}
	f.gone = gone
	if pool != nil {
		m.Pool = view.PoolSummary(st, pool)
	}
	m.Done = m.Deleted == m.Total
	if !m.Done {
		all := condition.Blockers(st, nil)
		if len(all) == 0 && pool != nil {
			all = condition.Delaying(st, pool.Name)
			if m.Draining == m.Total { // only the drains can still delay it
				all = slices.DeleteFunc(all, func(c inventory.Condition) bool { return c.Type != catalog.DrainWaiting })
			}
		}
		m.Conditions = api.ConditionsToProto(all)
	}
	return m
}
