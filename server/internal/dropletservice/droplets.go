package dropletservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/paging"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// dropletsOf returns the droplets of "pools/{pool}", or all if parent is empty.
func dropletsOf(st *inventory.State, parent string) ([]*inventory.Droplet, error) {
	if parent == "" {
		return st.SortedDroplets(), nil
	}
	pool, err := api.ParsePool("parent", parent)
	if err != nil {
		return nil, err
	}
	if st.Pools.Get(pool) == nil {
		return nil, apierror.PoolNotFound(pool)
	}
	return st.PoolDroplets(pool), nil
}

// printKey returns a sort key for the order of `print`: by pool, then by age.
func printKey(d *inventory.Droplet) string {
	return fmt.Sprintf("%s/%020d/%03d/%s", d.Pool, d.Created.UnixNano(), len(d.Name), d.Name)
}

// ListDroplets implements pb.DropletServiceServer.
func (s *Service) ListDroplets(ctx context.Context, req *pb.ListDropletsRequest) (*pb.ListDropletsResponse, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	own := scope.Visible(ctx, st)
	all, err := dropletsOf(own, req.GetParent())
	if err != nil {
		return nil, err
	}
	view := s.droplets.of(st, s.Views.IsOutdated)
	droplets, next, err := paging.Page(all, printKey,
		func(d *inventory.Droplet) *pb.Droplet { return view.byName[api.DropletName(d.Pool, d.Name)] },
		paging.Request{Listing: "droplets of " + req.GetParent(), Size: req.GetPageSize(), DefaultSize: 1000, MaxSize: 10_000,
			Token: req.GetPageToken()})
	if err != nil {
		return nil, err
	}
	resp := &pb.ListDropletsResponse{Droplets: droplets, NextPageToken: next, Etag: listingETag(own), StoreError: condition.StoreError(st)}
	if req.GetPageToken() == "" && own.Upstreams.Len() > 0 {
		servers, _ := dropletsOf(own.WithUpstreams(), req.GetParent()) // the parent was checked above
		reports := api.ReportsOf(st, nil)
		for _, d := range servers {
			if d.Upstream != nil {
				resp.Members = append(resp.Members, reports.Droplet(d))
			}
		}
	}
	return resp, nil
}

// GetDroplet implements pb.DropletServiceServer.
func (s *Service) GetDroplet(ctx context.Context, req *pb.GetDropletRequest) (*pb.Droplet, error) {
	ref, err := api.ParseDroplet("name", req.GetName(), false)
	if err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	own := scope.Visible(ctx, st)
	d := cmp.Or(find(own, ref), inPool(own.KeptDroplet(ref.Hostname), ref.Pool))
	if d == nil {
		return nil, dropletNotFound([]string{ref.Text})
	}
	m := api.ReportsOf(st, nil).Droplet(d)
	m.Outdated = s.Views.IsOutdated(st, d)
	m.Open = st.IsOpen(d)
	return m, nil
}

// find returns a droplet, or nil. A number that matches no ID is tried as a hostname.
func find(st *inventory.State, ref api.DropletRef) *inventory.Droplet {
	if ref.ID != 0 {
		for d := range st.Droplets.Values() {
			if d.ID == ref.ID {
				return d
			}
		}
		return st.Droplets.Get(strconv.FormatInt(ref.ID, 10))
	}
	return inPool(st.Droplets.Get(ref.Hostname), ref.Pool)
}

// inPool returns d, or nil if it is in another pool than the named one. An empty name matches any.
func inPool(d *inventory.Droplet, pool string) *inventory.Droplet {
	if d != nil && pool != "" && pool != d.Pool {
		return nil
	}
	return d
}

// resolvePool returns the pool that parent names, or the only one that the caller may see.
func (s *Service) resolvePool(ctx context.Context, whole *inventory.State, parent string) (*inventory.Pool, error) {
	if parent != "" {
		name, err := api.ParsePool("parent", parent)
		if err != nil {
			return nil, err
		}
		return s.Store.FindManagedPool(whole, name, "")
	}
	st := scope.Visible(ctx, whole)
	for key, reason := range lists.ByKey(st.Unreadable) {
		if kind, names := inventory.ParseKey(key); kind == inventory.PoolKind && st.Pools.Get(names[0]) == nil {
			return nil, apierror.Unreadable(key, reason) // it may be the one that is meant
		}
	}
	switch names := slices.Sorted(st.Pools.Keys()); len(names) {
	case 0:
		return nil, api.Invalid("parent", nil, "is missing, and no pool exists yet: create one with doproxy apply")
	case 1:
		return s.Store.FindManagedPool(st, names[0], "")
	default:
		return nil, api.Invalid("parent", nil, "is missing, and there are several pools: name one of "+strings.Join(names, ", "))
	}
}

// ImportDroplets implements pb.DropletServiceServer.
func (s *Service) ImportDroplets(ctx context.Context, req *pb.ImportDropletsRequest) (*pb.ImportDropletsResponse, error) {
	var v api.Violations
	v.Check(len(req.GetIds()) > 0, "ids", "", "is empty: specify the ids of the droplets to import")
	v.Check(len(req.GetIds()) <= api.MaxDroplets, "ids", len(req.GetIds()),
		fmt.Sprintf("are too many: at most %d per request", api.MaxDroplets))
	for i, id := range req.GetIds() {
		v.Check(id > 0, fmt.Sprintf("ids[%d]", i), id, "must be a droplet's id at DigitalOcean, a positive number")
	}
	if err := v.Err(); err != nil {
		return nil, err
	}
	m := txn.For(req, "import into "+cmp.Or(req.GetParent(), "the only pool"))
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.ImportDropletsResponse], err error) {
		p, err := s.resolvePool(ctx, st, req.GetParent())
		if err != nil {
			return d, err
		}
		adding, err := unknownIDs(st, p, req.GetIds())
		if err != nil {
			return d, err
		}
		next, err := edit.ResizeWithHold(st, p, int64(p.Desired)+int64(len(adding)), edit.Hold{})
		if err != nil && len(adding) > 0 {
			return d, err
		} else if len(adding) == 0 {
			next = p
		} else {
			add := func(to []int64) []int64 { return slices.Sorted(slices.Values(append(slices.Clone(to), adding...))) }
			next.Import = add(p.Import)
			next.OpenDroplets = slices.Compact(add(p.OpenDroplets))
			if next.UnboundedSize != nil { // imported droplets outlast the override
				next.UnboundedSize = new(p.SizeWithoutBounds() + len(adding))
			}
			if req.GetUntagged() {
				next.ImportUntagged = add(p.ImportUntagged)
			}
			if !req.GetUnprotected() {
				next.ImportProtected = add(p.ImportProtected)
			}
		}
		s.Store.PutPool(&d.Txn, p, next)
		d.Result = &pb.ImportDropletsResponse{Pool: view.PoolSummary(st, next), Importing: adding}
		awaited := slices.Concat(adding, unfinishedImports(st, p, req.GetIds()))
		d.Operation = txn.Awaiting(change.Step{Kind: change.Import, Pool: p.Name, IDs: awaited})
		if m.DryRun {
			d.Result.Forecast = s.Forecaster.Combined(st, &d.Txn, next)
			if len(adding) > 0 {
				d.Result.Forecast.Conditions = append(d.Result.Forecast.Conditions, api.ConditionToProto(inventory.Condition{
					Key: string(catalog.ForecastCostUnknown), Type: catalog.ForecastCostUnknown, Pool: p.Name,
					Message: "the cost of the droplets is unknown until they are imported"}))
			}
		}
		d.Event = &inventory.Event{Type: catalog.DropletsImportRequested, Pool: p.Name,
			Message: fmt.Sprintf("import of %d droplets requested %v; desired: %d → %d", len(adding), adding, p.Desired, next.Desired)}
		return d, nil
	})
	return out.Result, err
}

// unfinishedImports returns those of ids that a pool has or is importing, and that have not served yet. A repeated request waits for them.
func unfinishedImports(st *inventory.State, p *inventory.Pool, ids []int64) []int64 {
	unfinished := slices.Clone(p.Import)
	for _, d := range st.PoolDroplets(p.Name) {
		isStarting := d.Phase != inventory.Serving && !d.Phase.Leaving()
		if isStarting && d.Served.IsZero() {
			unfinished = append(unfinished, d.ID)
		}
	}
	slices.Sort(unfinished)
	return slices.DeleteFunc(slices.Compact(unfinished), func(id int64) bool { return !slices.Contains(ids, id) })
}

// unknownIDs returns the distinct IDs that the pool neither has nor is importing. An ID in another pool is an error.
func unknownIDs(st *inventory.State, into *inventory.Pool, ids []int64) ([]int64, error) {
	where := map[int64]string{}
	for p := range st.Pools.Values() {
		for _, id := range p.Import {
			where[id] = p.Name
		}
	}
	for d := range st.WithUpstreams().Droplets.Values() {
		if d.ID != 0 {
			where[d.ID] = d.Pool
		}
	}
	var v api.Violations
	var out []int64
	for i, id := range ids {
		pool, known := where[id]
		v.Check(!known || pool == into.Name, fmt.Sprintf("ids[%d]", i), id, "belongs to pool "+pool+": omit it")
		node := st.LoadBalancer(id)
		v.Check(node == "", fmt.Sprintf("ids[%d]", i), id, "is load balancer "+node+" of this cluster: omit it")
		if !known {
			out = append(out, id)
			where[id] = into.Name
		}
	}
	return out, v.Err()
}

// WatchDroplets implements pb.DropletServiceServer.
func (s *Service) WatchDroplets(req *pb.WatchDropletsRequest, stream grpc.ServerStreamingServer[pb.WatchDropletsResponse]) error {
	st, err := s.Store.State()
	if err != nil {
		return err
	}
	if _, err := dropletsOf(scope.Visible(stream.Context(), st), req.GetParent()); err != nil {
		return err
	}
	identity := auth.FromContext(stream.Context())
	isWanted := func(pool string) bool {
		return identity.Covers(pool) && (req.GetParent() == "" || req.GetParent() == api.PoolName(pool))
	}
	var sent *dropletView
	return s.Store.Follow(stream.Context(), func(st *inventory.State) (bool, error) {
		now := s.droplets.of(st, s.Views.IsOutdated)
		changed, deleted := now.since(sent, isWanted)
		if sent != nil && len(changed) == 0 && len(deleted) == 0 {
			return false, nil
		}
		sent = now
		parts := paging.Chunks(changed)
		for i, part := range parts {
			m := &pb.WatchDropletsResponse{Droplets: part, Revision: int64(st.Revision)}
			if i == len(parts)-1 {
				m.Deleted = deleted
			}
			if err := stream.Send(m); err != nil {
				return false, err
			}
		}
		return false, nil
	})
}
