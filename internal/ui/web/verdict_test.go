package web

import (
	"strings"
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestWorkerHasNoClients(t *testing.T) {
	down := &pb.Condition{Type: "pool.down"}
	var c cluster
	c.Status = &pb.GetStatusResponse{Pools: []*pb.Pool{
		{Name: "pools/jobs", Worker: true, TrafficProblem: down}, {Name: "pools/shop", TrafficProblem: down},
	}}
	if got, want := judge(c).Long, "Clients of shop get errors."; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q first", got, want)
	}
}
