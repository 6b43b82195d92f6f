package server_test

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestMaintenanceWithOlderAgent checks that a node which would ignore maintenance blocks its beginning, but not its end.
func TestMaintenanceWithOlderAgent(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.apply(webPool())
	set := func(enabled bool) error {
		_, err := n.pools.SetMaintenance(t.Context(), &pb.SetMaintenanceRequest{Name: "pools/web", Enabled: &enabled})
		return err
	}
	if err := set(true); err != nil {
		t.Fatal(err)
	}

	c.report(&inventory.Node{Name: "lb2", HAProxy: "running", Version: "0.9", Applied: 7, ServersApplied: 7})
	eventually(t, "the mirror has lb2", func() bool { return n.mirror.State().Nodes.Get("lb2") != nil })
	wantProblem(t, set(true), codes.FailedPrecondition, api.ReasonVersionSkew)
	if err := set(false); err != nil {
		t.Fatalf("ending it: got %v, want no error", err)
	}
	wantProblem(t, set(true), codes.FailedPrecondition, api.ReasonVersionSkew)
}

func TestUpdatePoolKeepsMaintenance(t *testing.T) {
	c := newCluster(t, 1)
	pools := c.nodes[0].pools
	c.apply(webPool())
	must(pools.SetMaintenance(t.Context(), &pb.SetMaintenanceRequest{Name: "pools/web", Enabled: new(true)}))

	next := webPool()
	next.Backend = &pb.Backend{Maintenance: &pb.Maintenance{Page: "closed"}}
	if got := must(pools.UpdatePool(t.Context(), &pb.UpdatePoolRequest{Pool: next})); got.GetManualMaintenance() == nil {
		t.Errorf("got %v, want a pool in manual maintenance", got)
	}
}
