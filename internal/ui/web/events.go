package web

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	maxEvents     = 200
	searchTimeout = 3 * time.Second
)

type eventsView struct {
	cluster
	Filter    url.Values
	Events    view.Table
	HasOlder  bool // more events match than the table has
	IsPartial bool // the store is unavailable, so only recent events were searched
}

func (p *Page) events(r *http.Request, conn grpc.ClientConnInterface) (any, error) {
	c, err := p.load(r, conn, "events", maxEvents)
	if err != nil {
		return nil, err
	}
	v := eventsView{cluster: c, Filter: r.URL.Query()}
	v.Head.Title = "Events"
	events := c.Status.GetEvents()
	if len(v.Filter) > 0 {
		v.Head.IsCostly = true
		if events, v.IsPartial, err = c.searchEvents(r.Context(), conn, v.Filter, maxEvents+1); err != nil {
			return nil, err
		}
	}
	v.HasOlder = len(events) > maxEvents
	v.Events = eventTable(events[max(0, len(events)-maxEvents):])
	return v, nil
}

// searchEvents returns the last n stored events that match a query, oldest first. Without the store, it searches those in the status.
func (c cluster) searchEvents(ctx context.Context, conn grpc.ClientConnInterface, query url.Values, n int) (
	events []*pb.Event, isPartial bool, err error,
) {
	q := parseEventQuery(query)
	if c.Status.GetStoreError() == "" {
		events, err = q.newest(ctx, conn, n)
		if code := status.Code(err); code == codes.OK || code == codes.InvalidArgument || code == codes.PermissionDenied {
			return events, false, err
		}
	}
	return slices.DeleteFunc(slices.Clone(c.Status.GetEvents()), func(e *pb.Event) bool { return !q.matches(e) }), true, nil
}

// eventQuery is a search. The server applies only its filter.
type eventQuery struct {
	filter      *pb.EventFilter
	actor, text string // in lower case
}

func parseEventQuery(query url.Values) eventQuery {
	folded := func(key string) string { return strings.ToLower(strings.TrimSpace(query.Get(key))) }
	filter := &pb.EventFilter{Types: strings.Fields(strings.ReplaceAll(query.Get("type"), ",", " "))}
	if pool := query.Get("pool"); pool != "" {
		filter.Pool = api.PoolName(pool)
	}
	if node := query.Get("node"); node != "" {
		filter.Node = api.NodeName(node)
	}
	return eventQuery{filter: filter, actor: folded("by"), text: folded("q")}
}

func (q eventQuery) matches(e *pb.Event) bool {
	switch {
	case q.filter.Pool != "" && e.GetPool() != q.filter.Pool, q.filter.Node != "" && e.GetNode() != q.filter.Node:
		return false
	case !inventory.EventType(e.GetType()).IsAmong(q.filter.Types), !strings.Contains(strings.ToLower(view.EventActor(e)), q.actor):
		return false
	}
	return q.text == "" || strings.Contains(strings.ToLower(view.EventLine(e)), q.text)
}

// newest returns the last n events that match, oldest first.
func (q eventQuery) newest(ctx context.Context, conn grpc.ClientConnInterface, n int) (found []*pb.Event, err error) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	req := &pb.ListEventsRequest{Filter: q.filter, NewestFirst: true, PageSize: int32(n)}
	for hasMore := true; hasMore && len(found) < n; {
		page, err := pb.NewClusterServiceClient(conn).ListEvents(ctx, req)
		if err != nil {
			return nil, err
		}
		found = append(found, slices.DeleteFunc(page.GetEvents(), func(e *pb.Event) bool { return !q.matches(e) })...)
		req.PageToken = page.GetNextPageToken()
		req.PageSize = api.MaxEventPage // matches are rare
		hasMore = req.PageToken != ""
	}
	found = found[:min(n, len(found))]
	slices.Reverse(found)
	return found, nil
}

// poolEvents returns a pool's latest events. It reads the store only if the status has too few.
func (c cluster) poolEvents(ctx context.Context, conn grpc.ClientConnInterface, pool string) (view.Table, error) {
	const enough = 20
	recent := slices.DeleteFunc(slices.Clone(c.Status.GetEvents()), func(e *pb.Event) bool { return e.GetPool() != pool })
	if len(recent) >= enough {
		return latest(recent), nil
	}
	events, _, err := c.searchEvents(ctx, conn, url.Values{"pool": {view.ID(pool)}}, maxEvents)
	return latest(events), err
}

func eventTable(events []*pb.Event) view.Table {
	events = slices.Clone(events)
	slices.Reverse(events) // the newest first
	return view.NewTable(events, (*pb.Event).GetId, view.EventColumns)
}

// latest has the last events, like ones in one row. Of a droplet's way it has where that ends.
func latest(events []*pb.Event) view.Table {
	const most, longest = 10, 160
	events = slices.DeleteFunc(slices.Clone(events), func(e *pb.Event) bool {
		return condition.Of(e.GetType()).Has(condition.IntermediateStep)
	})
	for i, e := range events { // the cards above have the fixes that still apply
		events[i] = proto.CloneOf(e)
		events[i].Fix = ""
	}
	t := eventTable(view.Together(events))
	t.Rows = t.Rows[:min(most, len(t.Rows))]
	for _, row := range t.Rows {
		if what := &row.Cells[len(row.Cells)-1]; len(what.Text) > longest {
			end := strings.LastIndexByte(what.Text[:longest], ' ') // a part of an address would mislead
			what.Text = what.Text[:max(0, end)] + " …"
		}
	}
	return t
}
