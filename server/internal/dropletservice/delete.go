package dropletservice

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// maxDelete bounds the droplets of one delete: each is a guard of one transaction.
const maxDelete = 100

// DeleteDroplets implements pb.DropletServiceServer.
func (s *Service) DeleteDroplets(req *pb.DeleteDropletsRequest, stream grpc.ServerStreamingServer[pb.DeleteDropletsResponse]) error {
	ctx := stream.Context()
	refs, err := parseDropletNames(req.GetNames())
	if err != nil {
		return err
	}
	m := txn.Mutation{
		RequestID: req.GetRequestId(),
		Target:    "delete " + strings.Join(slices.Sorted(slices.Values(req.GetNames())), " "),
		DryRun:    req.GetValidateOnly(),
	}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (txn.Decision[progress.Deletion], error) {
		d, err := s.decideDelete(ctx, st, refs, req.GetEtag(), m.DryRun)
		if err == nil {
			d.Operation, err = txn.AwaitingDroplets(change.Delete, d.Result, d.Result.Pools()...)
		}
		return d, err
	})
	if err != nil {
		return err
	}
	f := progress.NewDeleteFollower(out.Result)
	send := func(p *pb.Progress) error {
		return stream.Send(&pb.DeleteDropletsResponse{Progress: p, Operation: out.Operation})
	}
	st, reached := s.Store.Await(ctx, out.Revision)
	if !reached || m.DryRun {
		f.Last = f.Progress(st)
		f.Last.Done = false
		first := &pb.DeleteDropletsResponse{Progress: f.Last, Forecast: f.Forecast, Operation: out.Operation}
		if err := stream.Send(first); err != nil || m.DryRun {
			return err
		}
	}
	once := req.GetNoWait()
	if once && !reached {
		return nil
	}
	return s.Store.Follow(ctx, func(st *inventory.State) (bool, error) {
		if st.Revision < out.Revision {
			return false, nil
		}
		p := f.Progress(st)
		if !proto.Equal(p, f.Last) {
			f.Last = p
			if err := send(p); err != nil {
				return true, err
			}
		}
		if p.GetDone() || once {
			return true, nil
		}
		return false, f.CheckRejected(st)
	})
}

func parseDropletNames(names []string) ([]api.DropletRef, error) {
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

// decideDelete removes all named droplets or none. A droplet that is already being removed is followed, but does not lower the desired
// size.
func (s *Service) decideDelete(ctx context.Context, st *inventory.State, refs []api.DropletRef, etag string, dryRun bool) (
	d txn.Decision[progress.Deletion], err error) {
	own := scope.Visible(ctx, st)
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
		d.Result.Droplets = append(d.Result.Droplets, progress.DeletedDroplet{Pool: drop.Pool, Name: drop.Name, ID: drop.ID})
		d.Txn.Guards = append(d.Txn.Guards, inventory.Guard{Key: s.Store.Keys.Droplet(drop.Pool, drop.Name), Mod: drop.Mod})
		p, err := s.Store.FindPool(st, drop.Pool, "")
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
		return d, dropletsProtected(st, protected)
	}
	var described []string
	for name, hostnames := range lists.ByKey(taken) {
		p := st.Pools.Get(name)
		desired := p.Desired - len(hostnames)
		if slices.Contains(hostnames, p.RunningRelease().Runner) { // aborting a release command must not cost a serving droplet
			desired++
		}
		if next[name], err = edit.Resize(st, p, int64(desired)); err != nil {
			return d, err
		}
		next[name].Overrides = edit.WithRequestAtMost(next[name].Overrides, next[name].Desired)
		next[name].Remove = slices.Sorted(slices.Values(append(slices.Clone(p.Remove), hostnames...)))
		scalein.Allow(next[name], st.PoolDroplets(name))
		s.Store.PutPool(&d.Txn, p, next[name])
		described = append(described, fmt.Sprintf("%s; desired size of %s: %d → %d", strings.Join(hostnames, ", "), name, p.Desired,
			next[name].Desired))
	}
	if dryRun {
		d.Result.Forecast = s.Forecaster.Combined(st, &d.Txn, slices.Collect(maps.Values(next))...)
	}
	d.Event = &inventory.Event{Type: condition.DropletsDeleteRequested, Message: "deletion requested: " + strings.Join(described, "; ")}
	if len(taken) == 1 {
		d.Event.Pool = slices.Sorted(maps.Keys(taken))[0]
	}
	return d, nil
}
