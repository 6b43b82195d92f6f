package view

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestPoolWithoutHostsHasTheRoundRobinName(t *testing.T) {
	status := &pb.GetStatusResponse{
		Nodes:    []*pb.Node{{PublicIpv4: "198.51.100.1"}},
		Pools:    []*pb.Pool{{Name: "pools/web"}},
		Settings: &pb.Settings{Ingress: &pb.Ingress{Dns: []*pb.DnsName{{Domain: "example.com", Name: "www"}}}},
	}
	SetPoolURLs(status, inventory.NewState(), time.Now())
	if got, want := status.GetPools()[0].GetUrl(), "http://www.example.com/"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
