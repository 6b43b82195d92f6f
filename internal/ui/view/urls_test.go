package view

import (
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestPoolAddress(t *testing.T) {
	cluster := func(listen string, ingress *pb.Ingress) *pb.GetStatusResponse {
		return &pb.GetStatusResponse{
			Nodes:    []*pb.Node{{PublicIpv4: "198.51.100.1", Addresses: []string{listen}}},
			Pools:    []*pb.Pool{{Backend: &pb.Backend{Hosts: []string{"api.example.com"}}}},
			Settings: &pb.Settings{Ingress: ingress},
		}
	}
	plain := cluster("http://0.0.0.0:80", &pb.Ingress{ReservedIps: []string{"203.0.113.10"}})
	secure := cluster("http://0.0.0.0:80", &pb.Ingress{
		Dns:   []*pb.DnsName{{Domain: "example.com", Name: "www"}},
		Https: &pb.Https{Names: []string{"api.example.com", "www.example.com"}},
	})
	names := []*pb.DnsName{{Domain: "example.com", Name: "*"}, {Domain: "example.com", Name: "api"}, {Domain: "example.com", Name: "@"}}
	roundRobin := cluster("http://0.0.0.0:80", &pb.Ingress{Dns: names})
	www := &pb.Backend{Hosts: []string{"*.example.com", "www.example.com"}}

	for _, test := range []struct {
		backend *pb.Backend
		status  *pb.GetStatusResponse
		want    string
	}{
		{nil, plain, "http://203.0.113.10/"},
		{nil, cluster("http://0.0.0.0:8080", nil), "http://198.51.100.1:8080/"},
		{nil, cluster("http://[::]:80", &pb.Ingress{ReservedIps: []string{"2001:db8::1"}}), "http://[2001:db8::1]/"},
		{nil, secure, "https://www.example.com/"},
		{nil, roundRobin, "http://example.com/"},
		{nil, cluster("http://0.0.0.0:80", &pb.Ingress{Dns: names[:2]}), "http://198.51.100.1/"},
		{nil, cluster("http://0.0.0.0:80", &pb.Ingress{Dns: names, ReservedIps: []string{"203.0.113.10"}}), "http://203.0.113.10/"},
		{&pb.Backend{TcpPort: 5432}, roundRobin, "tcp://api.example.com:5432"},
		{nil, nil, ""},
		{www, plain, "http://www.example.com/ (point its DNS at 203.0.113.10)"},
		{www, secure, "https://www.example.com/"},
		{www, nil, "http://www.example.com/"},
		{&pb.Backend{Paths: []string{"/api"}}, plain, "http://203.0.113.10/api"},
		{&pb.Backend{Routes: []*pb.Route{{Host: "a.test", Path: "/b"}}}, secure, "http://a.test/b (point its DNS at 198.51.100.1)"},
		{&pb.Backend{TcpPort: 5432}, plain, "tcp://203.0.113.10:5432"},
		{&pb.Backend{TargetOnly: true}, plain, ""},
	} {
		if got := poolAddress(&pb.Pool{Backend: test.backend}, test.status); got != test.want {
			t.Errorf("backend %v: got %q, want %q", test.backend, got, test.want)
		}
	}
}

func TestWorkersAloneHaveNoURL(t *testing.T) {
	s := &pb.GetStatusResponse{Pools: []*pb.Pool{{Worker: true}}, Nodes: []*pb.Node{{PublicIpv4: "192.0.2.1"}}}
	if got := urlFacts(s); len(got) > 0 {
		t.Errorf("got %v, want no URL", got)
	}
}

func TestPoolURLIsTheServers(t *testing.T) {
	pool := func(host string, url *string) *pb.Pool {
		return &pb.Pool{Name: "pools/web", Backend: &pb.Backend{Hosts: []string{host}}, Url: url}
	}
	for name, test := range map[string]struct {
		listed *pb.Pool
		want   string
	}{
		"sent":          {pool("a.test", new("http://a.test/")), "http://a.test/"},
		"older server":  {pool("a.test", nil), "https://a.test/"},
		"another route": {pool("b.test", new("http://b.test/")), "https://a.test/"},
	} {
		s := &pb.GetStatusResponse{Pools: []*pb.Pool{test.listed}, Settings: &pb.Settings{Ingress: &pb.Ingress{Https: &pb.Https{}}}}
		if got := PoolURL(pool("a.test", nil), s); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestEntryAddressReplacesTheServers(t *testing.T) {
	p := &pb.Pool{Name: "pools/web", Url: new("http://192.0.2.1/")}
	s := &pb.GetStatusResponse{Pools: []*pb.Pool{p}, Nodes: []*pb.Node{{PublicIpv4: "192.0.2.1"}}}
	SetEntryAddress(s, "203.0.113.10")
	if got, want := PoolURL(p, s), "http://203.0.113.10/"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
