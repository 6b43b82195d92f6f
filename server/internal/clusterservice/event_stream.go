package clusterservice

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// eventBatch limits the events in one stream message, to fit gRPC's size limit.
const eventBatch = 500

// WatchEvents implements pb.ClusterServiceServer.
func (s *Service) WatchEvents(req *pb.WatchEventsRequest, stream grpc.ServerStreamingServer[pb.WatchEventsResponse]) error {
	ctx := stream.Context()
	wanted, err := eventFilter(ctx, req.GetFilter())
	if err != nil {
		return err
	}
	send := func(events []inventory.Event, leftOut int64) error {
		events = slices.DeleteFunc(events, func(e inventory.Event) bool { return !wanted(e) })
		for chunk := range slices.Chunk(events, eventBatch) {
			if err := stream.Send(&pb.WatchEventsResponse{Events: api.EventsToProto(chunk), Missed: leftOut}); err != nil {
				return err
			}
			leftOut = 0
		}
		if leftOut > 0 {
			return stream.Send(&pb.WatchEventsResponse{Missed: leftOut})
		}
		return nil
	}
	var at inventory.EventCursor
	if req.GetOnlyNew() {
		at.Next(s.Store.Mirror.State())
	}
	identity := auth.FromContext(ctx)
	isWhole := req.GetAfter() != "" || req.GetFilter().GetStartTime() != nil
	// The mirror has only recent events, and those that match may be older.
	isFiltered := !req.GetOnlyNew() && (req.GetFilter() != nil || len(identity.Pools) > 0)
	if isWhole || isFiltered {
		st := s.Store.Mirror.State()
		all, now, err := s.recordedEvents(ctx)
		switch {
		case err != nil && (isWhole || !errors.Is(err, inventory.ErrUnavailable)):
			return err
		case err != nil:
			return s.Store.Follow(ctx, func(st *inventory.State) (bool, error) { return false, send(at.Next(st)) })
		}
		at = inventory.CursorAfter(st, all, now)
		if !isWhole {
			all = slices.DeleteFunc(all, func(e inventory.Event) bool { return !wanted(e) })
			all = all[max(0, len(all)-listedEvents):]
		}
		if err := send(inventory.EventsAfter(all, req.GetAfter()), 0); err != nil {
			return err
		}
	}
	return s.Store.Follow(ctx, func(st *inventory.State) (bool, error) { return false, send(at.Next(st)) })
}

// recordedEvents reads all events from the store.
func (s *Service) recordedEvents(ctx context.Context) (events []inventory.Event, revision inventory.Revision, err error) {
	err = s.Store.Call(ctx, func(ctx context.Context) error {
		events, revision, err = inventory.RecordedEvents(ctx, s.Store.Backend, s.Store.Keys)
		return err
	})
	return events, revision, err
}

// withoutAudit removes audit events, which are hidden by default.
func withoutAudit(events []inventory.Event) []inventory.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e inventory.Event) bool { return e.Type.IsAudit() })
}

// eventFilter parses a filter. A nil filter matches all that the caller may see, except audit events, which must be requested by type.
// Pool-scoped callers do not see cluster-wide events, which may mention any pool.
func eventFilter(ctx context.Context, f *pb.EventFilter) (wanted func(inventory.Event) bool, err error) {
	var pool, node string
	var droplet api.DropletRef
	if f.GetPool() != "" {
		if pool, err = api.ParsePool("filter.pool", f.GetPool()); err != nil {
			return nil, err
		}
	}
	if f.GetDroplet() != "" {
		if droplet, err = api.ParseDroplet("filter.droplet", f.GetDroplet(), true); err != nil {
			return nil, err
		}
		if droplet.ID != 0 {
			return nil,
				api.Invalid("filter.droplet", f.GetDroplet(), "must be a hostname or a resource name: events cannot be filtered by droplet id")
		}
	}
	if f.GetNode() != "" {
		if node, err = api.ParseNode("filter.node", f.GetNode()); err != nil {
			return nil, err
		}
	}
	var start time.Time
	if f.GetStartTime() != nil {
		start = f.GetStartTime().AsTime()
	}
	identity := auth.FromContext(ctx)
	return func(e inventory.Event) bool {
		return identity.Covers(e.Pool) && e.Type.IsAmong(f.GetTypes()) &&
			(pool == "" || e.Pool == pool) &&
			(droplet.Hostname == "" || e.Droplet == droplet.Hostname && (droplet.Pool == "" || e.Pool == droplet.Pool)) &&
			(node == "" || e.Node == node) &&
			!e.Time.Before(start)
	}, nil
}
