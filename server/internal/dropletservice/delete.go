package server

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// maxDelete bounds the droplets of one delete: each is a guard of one transaction.
const maxDelete = 100

// deletion is what a delete put on record.
type deletion struct {
	Droplets []doomed `json:"droplets"`

	forecast *pb.Forecast // of a dry run
}

type doomed struct {
	Pool string `json:"pool"`
	Name string `json:"name"`
	ID   int64  `json:"id,omitempty"`
}

// DeleteDroplets implements pb.DropletServiceServer.
func (s *Server) DeleteDroplets(req *pb.DeleteDropletsRequest, stream grpc.ServerStreamingServer[pb.DeleteDropletsResponse]) error {
	ctx := stream.Context()
	refs, err := parseDoomed(req.GetNames())
	if err != nil {
		return err
	}
	m := mutation{
		requestID: req.GetRequestId(),
		target:    "delete " + strings.Join(slices.Sorted(slices.Values(req.GetNames())), " "),
		dry:       req.GetValidateOnly(),
	}
	out, err := change(ctx, s, m, func(st *inventory.State) (decision[deletion], error) {
		return s.decideDelete(ctx, st, refs, req.GetEtag(), m.dry)
	})
	if err != nil {
		return err
	}
	f := newDeleteFollower(out.answer)
	send := func(p *pb.Progress) error { return stream.Send(&pb.DeleteDropletsResponse{Progress: p}) }
	st, reached := s.await(ctx, out.revision)
	if !reached || m.dry {
		f.last = f.progress(st)
		f.last.Done = false
		first := &pb.DeleteDropletsResponse{Progress: f.last, Forecast: f.forecast}
		if err := stream.Send(first); err != nil || m.dry {
			return err
		}
	}
	once := req.GetNoWait()
	if once && !reached {
		return nil
	}
	return s.follow(ctx, func(st *inventory.State) (bool, error) {
		if st.Revision < out.revision {
			return false, nil
		}
		p := f.progress(st)
		if !proto.Equal(p, f.last) {
			f.last = p
			if err := send(p); err != nil {
				return true, err
			}
		}
		if p.GetDone() || once {
			return true, nil
		}
		return false, f.refused(st)
	})
}

func parseDoomed(names []string) ([]api.DropletRef, error) {
	var v api.Violations
	v.Check(len(names) > 0, "names", "", "is empty: name the droplets to delete")
	v.Check(len(names) <= maxDelete, "names", fmt.Sprintf("%d names", len(names)),
		fmt.Sprintf("are too many for one atomic delete: name at most %d, or scale the pool in", maxDelete))
	if err := v.Err(); err != nil {
		return nil, err
	}
	var refs []api.DropletRef
	for i, name := range names {
		ref, err := api.ParseDroplet(fmt.Sprintf("names[%d]", i), name, true)
		if err != nil {
			return nil, err
		}
		refs = append(refs, ref)
	}
	return refs, nil
}

// decideDelete takes away all that are named, or none. One that leaves already
// is followed, but what is wanted was lowered for it before, or its place is to
// be filled again: it does not count a second time.
func (s *Server) decideDelete(ctx context.Context, st *inventory.State, refs []api.DropletRef, etag string, dry bool) (
	d decision[deletion], err error) {
	own := visible(ctx, st)
	if err := checkListing(st, own, refs, etag); err != nil {
		return d, err
	}
	droplets, err := findAll(own, refs)
	if err != nil {
		return d, err
	}
	var protected []string
	next := map[string]*inventory.Pool{}
	taken := map[string][]string{}
	for _, drop := range droplets {
		d.answer.Droplets = append(d.answer.Droplets, doomed{drop.Pool, drop.Name, drop.ID})
		d.txn.Guards = append(d.txn.Guards, inventory.Guard{Key: s.keys.Droplet(drop.Pool, drop.Name), Mod: drop.Mod})
		p, err := s.poolToChange(st, drop.Pool, "")
		if err != nil {
			return d, err
		}
		if drop.Phase.Leaving() || slices.Contains(p.Remove, drop.Name) {
			continue
		}
		if drop.Protected {
			protected = append(protected, drop.Name)
		}
		taken[p.Name] = append(taken[p.Name], drop.Name)
	}
	if len(protected) > 0 {
		return d, dropletsProtected(protected)
	}
	var described []string
	for _, name := range sortedKeys(taken) {
		p := st.Pools.Get(name)
		if next[name], err = want(st, p, int64(p.Desired-len(taken[name]))); err != nil {
			return d, err
		}
		next[name].Overrides = withRequestAtMost(next[name].Overrides, next[name].Desired)
		next[name].Remove = slices.Sorted(slices.Values(append(slices.Clone(p.Remove), taken[name]...)))
		scalein.Allow(next[name], st.PoolDroplets(name))
		s.putPool(&d.txn, p, next[name])
		described = append(described, fmt.Sprintf("%s; desired size of %s: %d → %d", strings.Join(taken[name], ", "), name, p.Desired,
			next[name].Desired))
	}
	if dry {
		d.answer.forecast = s.forecast(st, &d.txn, slices.Collect(maps.Values(next))...)
	}
	d.event = &inventory.Event{Type: EventDeleteRequested, Message: "deletion requested: " + strings.Join(described, "; ")}
	if len(taken) == 1 {
		d.event.Pool = sortedKeys(taken)[0]
	}
	return d, nil
}

// deleteFollower tells how far a deletion has come.
type deleteFollower struct {
	deletion
	known map[string]*pb.Droplet // as last seen
	gone  []string               // as of the message before
	last  *pb.Progress
}

func newDeleteFollower(d deletion) *deleteFollower {
	f := &deleteFollower{deletion: d, known: map[string]*pb.Droplet{}}
	for _, d := range f.Droplets {
		f.known[d.Name] = &pb.Droplet{Name: api.DropletName(d.Pool, d.Name), Hostname: d.Name, Pool: api.PoolName(d.Pool), Id: d.ID}
	}
	return f
}

// refused is an error if what is left cannot be deleted until somebody acts.
func (f *deleteFollower) refused(st *inventory.State) error {
	for _, was := range f.Droplets {
		if p := st.Pools.Get(was.Pool); p != nil && st.Droplets.Get(was.Name) != nil && p.RefusedField == inventory.TokenField {
			return tokenRefused(p)
		}
	}
	return nil
}

func (f *deleteFollower) progress(st *inventory.State) *pb.Progress {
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
		m.Pool = summaryOf(st, pool)
	}
	m.Done = m.Deleted == m.Total
	if !m.Done {
		all := blockers(st, nil)
		if len(all) == 0 && pool != nil {
			all = delayersOf(st, pool.Name)
			if m.Draining == m.Total { // what keeps others from leaving is over
				all = slices.DeleteFunc(all, func(c inventory.Condition) bool { return c.Type != fleet.EventDrainWaiting })
			}
		}
		m.Conditions = api.ConditionsToProto(all)
	}
	return m
}
