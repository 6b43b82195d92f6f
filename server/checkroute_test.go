package server_test

import (
	"strings"
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestCheckRoute: an entry of routes is claimed and moved like a host, and CheckRoute follows the move.
func TestCheckRoute(t *testing.T) {
	c, next := newRoutedCluster(t), routed("next", 1, "")
	next.Backend.Routes = []*pb.Route{{Host: "A.test", Path: "/"}}
	if _, err := c.nodes[0].applyAll(t, wants(next)...); err == nil || !strings.Contains(err.Error(), "already routed to pool web") {
		t.Errorf("a route that another pool has: %v", err)
	}
	next.Backend.Routes[0].Path = "/api"
	c.apply(next)
	res := must(pb.NewRouteServiceClient(c.nodes[0].conn).CheckRoute(t.Context(), &pb.CheckRouteRequest{Url: "a.test/api/x"}))
	if res.GetPool() != "pools/web" || len(res.GetMatches()) != 2 || res.GetMatches()[0].GetPool() != "pools/next" {
		t.Errorf("while the route is pending: %v", res)
	}
}
