package clusterservice

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/paging"
)

// listedEvents is how many recent events are returned by default.
const listedEvents = 200

// ListEvents implements pb.ClusterServiceServer.
func (s *Service) ListEvents(ctx context.Context, req *pb.ListEventsRequest) (*pb.ListEventsResponse, error) {
	wanted, err := eventFilter(ctx, req.GetFilter())
	if err != nil {
		return nil, err
	}
	page := paging.Request{
		Listing: "events", Size: req.GetPageSize(), DefaultSize: listedEvents, MaxSize: api.MaxEventPage, Token: req.GetPageToken(),
	}
	if req.GetNewestFirst() {
		page.Listing = "newest events"
	}
	last, err := page.LastKey()
	if err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}

	var rest iter.Seq[inventory.Event]
	from := eventPosition{last: last, isNewestFirst: req.GetNewestFirst()}
	if req.GetFilter() == nil {
		rest, err = s.recentEvents(ctx, st, from)
	} else {
		rest, err = s.searchEvents(ctx, wanted, api.ID(req.GetFilter().GetPool()), from)
	}
	if err != nil {
		return nil, err
	}
	items, next := paging.Fill(rest, eventID, api.EventToProto, page)
	return &pb.ListEventsResponse{Events: items, NextPageToken: next}, nil
}

func eventID(e inventory.Event) string { return e.ID }

// eventPosition is where a page of events begins.
type eventPosition struct {
	last          string // the ID that has ended the previous page; empty for the first
	isNewestFirst bool
}

// itemsAfter returns the items that follow a position, in its order. all is sorted by ID, and may be changed.
func itemsAfter[T any](all []T, id func(T) string, from eventPosition) []T {
	isPassed := func(item T) bool { return id(item) <= from.last }
	if from.isNewestFirst {
		slices.Reverse(all)
		isPassed = func(item T) bool { return id(item) >= from.last }
	}
	for from.last != "" && len(all) > 0 && isPassed(all[0]) {
		all = all[1:]
	}
	return all
}

// searchEvents returns the stored events that match. It decodes none before the position, and none that its caller does not reach.
// name is a text that every match has in its record, or "".
func (s *Service) searchEvents(ctx context.Context, wanted func(inventory.Event) bool, name string, from eventPosition) (
	iter.Seq[inventory.Event], error,
) {
	prefix := s.Store.Keys.Event("")
	var stored inventory.Listing
	err := s.Store.Call(ctx, func(ctx context.Context) (err error) {
		stored, err = s.Store.Backend.List(ctx, prefix)
		return err
	})
	if err != nil {
		return nil, err
	}

	rest := itemsAfter(stored.KVs, func(kv inventory.KV) string { return kv.Key[len(prefix):] }, from)
	rest = slices.DeleteFunc(rest, func(kv inventory.KV) bool { return !bytes.Contains(kv.Value, []byte(name)) })
	return func(yield func(inventory.Event) bool) {
		for e := range inventory.DecodeEvents(s.Store.Keys, rest) {
			if wanted(e) && !yield(e) {
				return
			}
		}
	}, nil
}

// recentEvents returns the last listedEvents that the caller may see.
func (s *Service) recentEvents(ctx context.Context, st *inventory.State, from eventPosition) (iter.Seq[inventory.Event], error) {
	events := withoutAudit(st.Events)
	if len(auth.FromContext(ctx).Pools) > 0 { // other pools' events may have displaced theirs from the mirror
		var err error
		if events, err = s.newestEvents(ctx, listedEvents); err != nil {
			return nil, err
		}
	}
	return slices.Values(itemsAfter(events[max(0, len(events)-listedEvents):], eventID, from)), nil
}

// newestEvents reads the last n events that the caller may see from the store, oldest first.
func (s *Service) newestEvents(ctx context.Context, n int) (events []inventory.Event, err error) {
	wanted, err := eventFilter(ctx, nil)
	if err != nil {
		return nil, err
	}
	found, err := s.searchEvents(ctx, wanted, "", eventPosition{isNewestFirst: true})
	if err != nil {
		return nil, err
	}
	for e := range found {
		if events = append(events, e); len(events) == n {
			break
		}
	}
	slices.Reverse(events)
	return events, nil
}

// lastEvents returns up to n recent events of own, the caller's view of the state, oldest first. If other pools' events may have
// displaced some from the mirror, it tries the store.
func (s *Service) lastEvents(ctx context.Context, own *inventory.State, n int) []inventory.Event {
	events := withoutAudit(own.Events)
	if len(auth.FromContext(ctx).Pools) > 0 && len(events) < n && own.Err == nil {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if stored, err := s.newestEvents(ctx, n); err == nil {
			return stored
		}
	}
	return events[max(0, len(events)-n):]
}
