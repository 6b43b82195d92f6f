package node

import (
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	health_pb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

func TestCheckHealthWithGRPC(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, status := grpc.NewServer(), health.NewServer()
	status.SetServingStatus("shop.Cart", health_pb.HealthCheckResponse_NOT_SERVING)
	health_pb.RegisterHealthServer(s, status)
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	for path, want := range map[string]bool{"/": true, "/shop.Cart": false, "/unknown": false} {
		b := &haproxy.Backend{HealthCheckPath: path, TLS: &haproxy.TLS{}}
		b.Options.HealthProtocol, b.Options.HealthPlaintext = inventory.HealthGRPC, true
		if _, err := checkHealth(t.Context(), l.Addr().(*net.TCPAddr).AddrPort(), b); (err == nil) != want {
			t.Errorf("%s: got %v, want healthy %t", path, err, want)
		}
	}
}
