package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// record writes events e<from> to e<to-1>, in transactions of up to 100.
func (c *cluster) record(from, to int) {
	c.t.Helper()
	for ; from < to; from += 100 {
		var txn inventory.Txn
		for i := from; i < min(to, from+100); i++ {
			e := inventory.Event{ID: fmt.Sprintf("e%06d", i), Time: time.Now(), Type: "test.event", Node: "lb1", Message: strings.Repeat("x", 500)}
			txn.Ops = append(txn.Ops, inventory.Overwrite(keys, &e, 0))
		}
		if _, err := c.store.Commit(c.t.(*testing.T).Context(), txn); err != nil {
			c.t.Fatalf("%v", err)
		}
	}
}

func ids(events []*pb.Event) (out []string) {
	for _, e := range events {
		out = append(out, e.GetId())
	}
	return out
}

// A watcher that is too slow learns how many events it does not get, and gets
// exactly these by the cursor.
//
//test:race
func TestSlowWatchCatchesUp(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.record(0, 10)
	watch := must(n.cluster.WatchEvents(t.Context(), &pb.WatchEventsRequest{}))
	var got []string
	for len(got) < 10 {
		got = append(got, ids(must(watch.Recv()).GetEvents())...)
	}
	// Nothing is read until all has happened: what the stream holds is far less.
	const all = 3000
	c.record(10, all)
	var leftOut int64
	for len(got) == 0 || got[len(got)-1] != fmt.Sprintf("e%06d", all-1) {
		m := must(watch.Recv())
		if m.GetMissed() > 0 {
			leftOut += m.GetMissed()
			before := got[len(got)-1]
			again := must(n.cluster.WatchEvents(t.Context(), &pb.WatchEventsRequest{After: before}))
			missed := []string{}
			for int64(len(missed)) < m.GetMissed() {
				missed = append(missed, ids(must(again.Recv()).GetEvents())...)
			}
			got = append(got, missed[:m.GetMissed()]...)
		}
		got = append(got, ids(m.GetEvents())...)
	}
	if leftOut == 0 {
		t.Error("the watch was not too slow: nothing is tested")
	}
	if len(got) != all || !slices.IsSorted(got) || len(slices.Compact(got)) != all {
		t.Errorf("%d events came, want each of %d once and in order", len(got), all)
	}
}

func TestWatchAfterAnEvent(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.record(0, 700)
	for after, want := range map[string][2]int{"e000123": {124, 700}, "e000123x": {124, 700}, "e000699": {700, 700}, "e": {0, 700}} {
		watch := must(n.cluster.WatchEvents(t.Context(), &pb.WatchEventsRequest{After: after}))
		var got []string
		for len(got) < want[1]-want[0] {
			m := must(watch.Recv())
			if got = append(got, ids(m.GetEvents())...); m.GetMissed() != 0 {
				t.Errorf("after %s: %d were left out", after, m.GetMissed())
			}
		}
		if len(got) != want[1]-want[0] || len(got) > 0 && (got[0] != fmt.Sprintf("e%06d", want[0]) || !slices.IsSorted(got)) {
			t.Errorf("after %s came %d events from %v on, want %d to %d", after, len(got), got[:1], want[0], want[1]-1)
		}
	}
	// One that a clock that is behind gives an old id is not skipped.
	watch := must(n.cluster.WatchEvents(t.Context(), &pb.WatchEventsRequest{After: "e000699"}))
	c.record(1000, 1001)
	if got := ids(must(watch.Recv()).GetEvents()); !slices.Equal(got, []string{"e001000"}) {
		t.Errorf("then came %v", got)
	}
	if _, err := c.store.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, &inventory.Event{ID: "e000650x", Type: "late"}, 0)}}); err != nil {
		t.Fatal(err)
	}
	late := must(n.cluster.WatchEvents(t.Context(), &pb.WatchEventsRequest{After: "e001000"}))
	for _, w := range []interface {
		Recv() (*pb.WatchEventsResponse, error)
	}{watch, late} {
		if got := ids(must(w.Recv()).GetEvents()); !slices.Equal(got, []string{"e000650x"}) {
			t.Errorf("of a clock that is behind came %v", got)
		}
	}
}

func TestEventFilter(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	now := time.Now().UTC()
	var txn inventory.Txn
	for i, e := range []inventory.Event{
		{Type: "droplet.serving", Pool: "web", Droplet: "web-1", Time: now.Add(-time.Hour)},
		{Type: "droplet.draining", Pool: "web", Droplet: "web-2", Time: now},
		{Type: "pool.scaled", Pool: "api", Node: "lb1", Time: now},
		{Type: "node.back", Node: "lb2", Time: now},
	} {
		e.ID = fmt.Sprint("e", i)
		txn.Ops = append(txn.Ops, inventory.Overwrite(keys, &e, 0))
	}
	if _, err := c.store.Commit(t.Context(), txn); err != nil {
		t.Fatal(err)
	}
	c.record(10, 500) // the node's own copy has none of these any more
	for _, x := range []struct {
		filter *pb.EventFilter
		want   []string
	}{
		{&pb.EventFilter{Types: []string{"droplet"}}, []string{"e0", "e1"}},
		{&pb.EventFilter{Types: []string{"drop"}}, nil},
		{&pb.EventFilter{Types: []string{"droplet.serving", "pool"}}, []string{"e0", "e2"}},
		{&pb.EventFilter{Pool: "pools/web"}, []string{"e0", "e1"}},
		{&pb.EventFilter{Pool: "pools/web", StartTime: timestamppb.New(now)}, []string{"e1"}},
		{&pb.EventFilter{Droplet: "web-1"}, []string{"e0"}},
		{&pb.EventFilter{Droplet: "pools/api/droplets/web-1"}, nil},
		{&pb.EventFilter{Node: "nodes/lb2"}, []string{"e3"}},
	} {
		if got := ids(must(n.cluster.ListEvents(t.Context(), &pb.ListEventsRequest{Filter: x.filter})).GetEvents()); !slices.Equal(got, x.want) {
			t.Errorf("%v gives %v, want %v", x.filter, got, x.want)
		}
		if x.filter.GetStartTime() != nil { // no cursor is needed
			watch := must(n.cluster.WatchEvents(t.Context(), &pb.WatchEventsRequest{Filter: x.filter}))
			if got := ids(must(watch.Recv()).GetEvents()); !slices.Equal(got, x.want) {
				t.Errorf("watching %v gives %v, want %v", x.filter, got, x.want)
			}
		}
		if len(x.want) > 0 {
			watch := must(n.cluster.WatchEvents(t.Context(), &pb.WatchEventsRequest{After: "a", Filter: x.filter}))
			if got := ids(must(watch.Recv()).GetEvents()); !slices.Equal(got, x.want) {
				t.Errorf("watching %v gives %v, want %v", x.filter, got, x.want)
			}
		}
	}
	for _, bad := range []*pb.EventFilter{{Pool: "web"}, {Node: "lb1"}, {Droplet: "4711"}} {
		_, err := n.cluster.ListEvents(t.Context(), &pb.ListEventsRequest{Filter: bad})
		wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	}
}

// Every NOT_FOUND names what is missing (AIP-193).
func TestNotFoundNamesTheResource(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	n := c.nodes[0]
	call := map[string]error{}
	_, call["doproxy/Pool pools/no"] = n.pools.GetPool(t.Context(), &pb.GetPoolRequest{Name: "pools/no"})
	_, call["doproxy/Droplet pools/-/droplets/no"] = n.drops.GetDroplet(t.Context(), &pb.GetDropletRequest{Name: "pools/-/droplets/no"})
	_, call["doproxy/Droplet pools/-/droplets/no-1"] = must(n.drops.DeleteDroplets(t.Context(), &pb.DeleteDropletsRequest{Names: []string{"no-1"}})).Recv()
	_, call["doproxy/Node nodes/no"] = n.control.UndrainNode(t.Context(), &pb.UndrainNodeRequest{Name: "nodes/no"})
	_, call["doproxy/ReservedIp reservedIps/192.0.2.1"] = must(n.control.Failover(t.Context(), &pb.FailoverRequest{Name: "192.0.2.1"})).Recv()
	for want, err := range call {
		var got []string
		for _, d := range status.Convert(err).Details() {
			if r, ok := d.(*errdetails.ResourceInfo); ok {
				got = append(got, r.GetResourceType()+" "+r.GetResourceName())
			}
		}
		if status.Code(err) != codes.NotFound || !slices.Equal(got, []string{want}) {
			t.Errorf("%v names %q, want %q", err, got, want)
		}
	}
}

func TestEventPages(t *testing.T) {
	c := newCluster(t, 1)
	c.record(0, 700)
	list := func(req *pb.ListEventsRequest) (all []string, pages int) {
		for hasMore := true; hasMore; pages++ {
			page := must(c.nodes[0].cluster.ListEvents(t.Context(), req))
			all = append(all, ids(page.GetEvents())...)
			req.PageToken = page.GetNextPageToken()
			hasMore = req.PageToken != ""
		}
		return all, pages
	}
	want, pages := list(&pb.ListEventsRequest{Filter: &pb.EventFilter{}, PageSize: api.MaxEventPage})
	if len(want) != 700 || pages != 1 {
		t.Fatalf("got %d events in %d pages, want 700 in one", len(want), pages)
	}

	for name, x := range map[string]struct {
		filter *pb.EventFilter
		want   []string
	}{"search": {&pb.EventFilter{}, want}, "recent": {nil, want[500:]}} {
		oldest, _ := list(&pb.ListEventsRequest{Filter: x.filter, PageSize: 70})
		newest, _ := list(&pb.ListEventsRequest{Filter: x.filter, PageSize: 70, NewestFirst: true})
		slices.Reverse(newest)
		if !slices.Equal(oldest, x.want) {
			t.Errorf("%s, oldest first: got %v, want %v", name, oldest, x.want)
		}
		if !slices.Equal(newest, x.want) {
			t.Errorf("%s, newest first and then reversed: got %v, want %v", name, newest, x.want)
		}
	}
}
