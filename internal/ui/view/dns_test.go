package view

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestRequiredRecords(t *testing.T) {
	const www = "www.example.com"
	for name, test := range map[string]struct {
		ingress *pb.Ingress
		want    []Record
	}{
		"reserved IPs":     {&pb.Ingress{ReservedIps: []string{"203.0.113.10", "2001:db8::1"}}, []Record{{www, "A", "203.0.113.10"}, {www, "AAAA", "2001:db8::1"}}},
		"only nodes":       {nil, []Record{{www, "A", "198.51.100.1"}}},
		"DNS round robin":  {&pb.Ingress{Dns: []*pb.DnsName{{Domain: "example.com", Name: "lb"}}}, []Record{{www, "CNAME", "lb.example.com"}}},
		"managed name":     {&pb.Ingress{Dns: []*pb.DnsName{{Domain: "example.com", Name: "www"}}}, nil},
		"managed wildcard": {&pb.Ingress{Dns: []*pb.DnsName{{Domain: "example.com", Name: "*"}}}, nil},
	} {
		status := &pb.GetStatusResponse{Settings: &pb.Settings{Ingress: test.ingress}, Nodes: []*pb.Node{{PublicIpv4: "198.51.100.1"}, {}},
			Pools: []*pb.Pool{{Backend: &pb.Backend{Hosts: []string{www, "203.0.113.10"}, Routes: []*pb.Route{{Host: www}, {Path: "/api"}}}}}}
		if diff := cmp.Diff(test.want, RequiredRecords(status)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// TestSiteLinesOfLimitedCaller has the empty names that the API sends in place of other pools' hosts.
func TestSiteLinesOfLimitedCaller(t *testing.T) {
	names := []string{"", "www.example.com"}
	status := &pb.GetStatusResponse{Pools: []*pb.Pool{{Name: "pools/web"}}, NamesAwaitingDns: names,
		Settings: &pb.Settings{Ingress: &pb.Ingress{ReservedIps: []string{"203.0.113.10"}, Https: &pb.Https{Names: names}}}}
	const want = "dns-missing: www.example.com needs the record A 203.0.113.10\nurl: web: https://www.example.com/\n"
	if got := SiteLines(status); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
