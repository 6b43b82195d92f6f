package e2e

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestScaleRequestUnderLoad scales a cluster on etcd up and down by gRPC. No request fails, and no HAProxy is reloaded.
//
//test:tier core
func TestScaleRequestUnderLoad(t *testing.T) {
	t.Parallel()
	c := start(t, "--store", "etcd")
	c.follows(3)
	reloads := c.reloads()
	load := startLoad(t, c.Nodes, 100)

	for i, desired := range []int32{8, 2} {
		pools := pb.NewPoolServiceClient(c.connect(c.Nodes[i].GRPC))
		request := &pb.ScalePoolRequest{Name: "pools/web", Target: &pb.ScalePoolRequest_Desired{Desired: desired}}
		if _, err := pools.ScalePool(t.Context(), request); err != nil {
			t.Fatalf("scale to %d: %v", desired, err)
		}
		c.follows(int(desired))
	}
	load.end()

	if diff := cmp.Diff(reloads, c.reloads()); diff != "" {
		t.Errorf("reloads (-before +after):\n%s", diff)
	}
}

// TestGrpcurl uses the API by reflection. A request that is repeated on another node with the same ID takes effect once.
func TestGrpcurl(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.follows(3)
	reloads := c.reloads()

	grpcurl := func(want string, args ...string) {
		t.Helper()
		flags := []string{"-plaintext", "-expand-headers", "-H", identified}
		got := c.exec(t.Context(), program(t, "grpcurl"), append(flags, args...)...)
		if got.code != 0 || !strings.Contains(got.stdout, want) {
			t.Errorf("grpcurl %s: got %+v, want exit code 0 and %q", strings.Join(args, " "), got, want)
		}
	}

	const request = `{"name":"pools/web","delta":-1,"request_id":"e2e-1"}`
	grpcurl(`"desired": 2`, "-d", request, c.Nodes[2].GRPC, "doproxy.v1.PoolService/ScalePool")
	grpcurl(`"desired": 2`, "-d", request, c.Nodes[0].GRPC, "doproxy.v1.PoolService/ScalePool")
	grpcurl("doproxy.v1.PoolService", c.Nodes[0].GRPC, "list")
	grpcurl("grpc.health.v1.Health", c.Nodes[0].GRPC, "list")
	c.follows(2)

	if diff := cmp.Diff(reloads, c.reloads()); diff != "" {
		t.Errorf("reloads (-before +after):\n%s", diff)
	}
}
