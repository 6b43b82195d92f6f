package view_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// The views derive no problems, and must not show a cluster as healthy if its agent sends none.
func TestStatusWithoutDiagnosis(t *testing.T) {
	s := &pb.GetStatusResponse{Leader: "nodes/lb1"}
	if got := view.Verdict(s); got.Tone == view.Good {
		t.Errorf("got the verdict %q, want none that is good", got.Text)
	}
	if got := view.Findings(s); len(got) != 1 || !strings.Contains(got[0].Fix, "upgrade") {
		t.Errorf("got %v, want the advice to upgrade", got)
	}

	s.Health = &pb.Health{State: pb.Health_STATE_HEALTHY, Diagnosis: &pb.Diagnosis{}}
	if got := view.Findings(s); got != nil {
		t.Errorf("with an empty diagnosis: got %v, want none", got)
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
