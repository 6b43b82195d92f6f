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
	Matches   int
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
		if events, v.IsPartial, err = c.searchEvents(r.Context(), conn, v.Filter); err != nil {
			return nil, err
		}
	}
	v.Matches, v.Events = len(events), eventTable(events[max(0, len(events)-maxEvents):])
	return v, nil
}

// searchEvents returns the stored events that match a query, oldest first. Without the store, it searches those in the status.
func (c cluster) searchEvents(ctx context.Context, conn grpc.ClientConnInterface, query url.Values) (
	events []*pb.Event, isPartial bool, err error,
) {
	filter := &pb.EventFilter{Types: strings.Fields(strings.ReplaceAll(query.Get("type"), ",", " "))}
	if pool := query.Get("pool"); pool != "" {
		filter.Pool = api.PoolName(pool)
	}
	if node := query.Get("node"); node != "" {
		filter.Node = api.NodeName(node)
	}
	if c.Status.GetStoreError() == "" {
		if events, err = listEvents(ctx, conn, filter); status.Code(err) == codes.InvalidArgument || status.Code(err) == codes.PermissionDenied {
			return nil, false, err
		}
	}
	if isPartial = c.Status.GetStoreError() != "" || err != nil; isPartial {
		events = slices.Clone(c.Status.GetEvents())
	}
	contains := func(text, key string) bool {
		return strings.Contains(strings.ToLower(text), strings.ToLower(strings.TrimSpace(query.Get(key))))
	}
	return slices.DeleteFunc(events, func(e *pb.Event) bool {
		return filter.Pool != "" && e.GetPool() != filter.Pool || filter.Node != "" && e.GetNode() != filter.Node ||
			!inventory.EventType(e.GetType()).IsAmong(filter.Types) || !contains(view.EventActor(e), "by") || !contains(view.EventLine(e), "q")
	}), isPartial, nil
}

// listEvents reads every page, because the newest events come last.
func listEvents(ctx context.Context, conn grpc.ClientConnInterface, filter *pb.EventFilter) (all []*pb.Event, err error) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	for token := ""; ; {
		page, err := pb.NewClusterServiceClient(conn).ListEvents(ctx, &pb.ListEventsRequest{Filter: filter, PageToken: token})
		if err != nil {
			return nil, err
		}
		all = append(all, page.GetEvents()...)
		if token = page.GetNextPageToken(); token == "" {
			return all, nil
		}
	}
}

// poolEvents returns a pool's latest events. It reads the store only if the status has too few.
func (c cluster) poolEvents(ctx context.Context, conn grpc.ClientConnInterface, pool string) (view.Table, error) {
	const enough = 20
	recent := slices.DeleteFunc(slices.Clone(c.Status.GetEvents()), func(e *pb.Event) bool { return e.GetPool() != pool })
	if len(recent) >= enough {
		return latest(recent), nil
	}
	events, _, err := c.searchEvents(ctx, conn, url.Values{"pool": {view.ID(pool)}})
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
