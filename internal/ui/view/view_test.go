package view_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestFindings: nothing is found in a cluster that is well or changes its size; what clients may notice comes first, and each cause
// is said once.
func TestFindings(t *testing.T) {
	now := time.Unix(1e9, 0)
	healthy := func() *pb.GetStatusResponse {
		return &pb.GetStatusResponse{Leader: "nodes/lb1", Nodes: []*pb.Node{{Name: "nodes/lb1", Haproxy: "running"}},
			Pools: []*pb.Pool{{Name: "pools/web", Desired: proto.Int32(5), Serving: 3, Starting: 2}}}
	}
	for name, test := range map[string]struct {
		change func(*pb.GetStatusResponse)
		sites  []*pb.SiteCertificate
		want   string // the ids, in order
	}{
		"all is well":       {func(*pb.GetStatusResponse) {}, nil, ""},
		"a paused pool":     {func(s *pb.GetStatusResponse) { s.Pools[0].Pause = &pb.Pause{} }, nil, "pause-web"},
		"no leader":         {func(s *pb.GetStatusResponse) { s.Leader = "" }, nil, "leader"},
		"a silent node":     {func(s *pb.GetStatusResponse) { s.Nodes[0].SilentTime = timestamppb.New(now) }, nil, "node-lb1"},
		"all droplets down": {func(s *pb.GetStatusResponse) { s.Pools[0].Unhealthy = 3; s.CloudError = "500" }, nil, "down-web cloud"},
		"a pause that is a condition too": {func(s *pb.GetStatusResponse) {
			s.Pause = &pb.Pause{}
			s.Conditions = []*pb.Condition{{Key: "k", Type: "cluster.paused"}}
		}, nil, "pause"},
		"certificates": {func(*pb.GetStatusResponse) {}, []*pb.SiteCertificate{
			{Host: "late", Reason: "refused", ExpireTime: timestamppb.New(now.Add(30 * 24 * time.Hour))},
			{Host: "ending", ExpireTime: timestamppb.New(now.Add(time.Hour))}, {Host: "new"}}, "ends-ending order-late"},
	} {
		t.Run(name, func(t *testing.T) {
			s := healthy()
			test.change(s)
			var ids []string
			for _, f := range view.Findings(now, s, test.sites) {
				ids = append(ids, f.ID)
			}
			if got := strings.Join(ids, " "); got != test.want {
				t.Errorf("found %q, want %q", got, test.want)
			}
		})
	}
}

// TestTogether: like events of several droplets are one, and no other is lost.
func TestTogether(t *testing.T) {
	event := func(second int64, kind, pool, droplet string) *pb.Event {
		e := &pb.Event{Time: &timestamppb.Timestamp{Seconds: second}, Type: kind, Pool: pool}
		if droplet != "" {
			e.Droplet = pool + "/droplets/" + droplet
		}
		return e
	}
	got := view.Together([]*pb.Event{
		event(1, "pool.scaled", "pools/web", ""), event(1, "pool.scaled", "pools/web", ""),
		event(2, "droplet.serving", "pools/web", "web-1"), event(2, "droplet.serving", "pools/web", "web-2"), event(3, "droplet.serving", "pools/web", "web-3"),
		event(30, "droplet.serving", "pools/web", "web-4"), event(30, "droplet.serving", "pools/shop", "shop-1"),
	})
	var texts []string
	for _, e := range got {
		texts = append(texts, view.ID(e.GetPool())+"/"+view.ID(e.GetDroplet())+"/"+e.GetMessage())
	}
	if want := []string{"web//", "web//", "web//web-1 and 2 more", "web/web-4/", "shop/shop-1/"}; !slices.Equal(texts, want) {
		t.Errorf("got  %q\nwant %q", texts, want)
	}
}

// Work that is held up says so, and what to do.
func TestHeldWork(t *testing.T) {
	m := &pb.Operation{Message: "serving 1/2", Conditions: []*pb.Condition{{Message: "all is paused", Fix: "run `doproxy resume`"}}}
	got := view.OperationColumns[len(view.OperationColumns)-1].Cell(m).Text
	if want := "serving 1/2; blocked: all is paused; run `doproxy resume`"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestStatusLinesUseStoreFix: piped output has the agent's advice for the store.
func TestStatusLinesUseStoreFix(t *testing.T) {
	got := view.StatusLines(time.Now(), &pb.GetStatusResponse{
		StoreError: "certificate expired",
		Health:     &pb.Health{Problems: []*pb.Condition{{Type: "store.unreachable", Fix: "renew it"}}},
	})
	const want = "warning: the leader, nodes and pools below are the last known state: renew it\n"
	if !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant the line %q", got, want)
	}
}
