package cli

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/model/problem"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// failingTraffic has errors and a slow droplet in the pool web.
func failingTraffic() *pb.GetTrafficResponse {
	s := &pb.TrafficStatistics{RequestsPerSecond: 200, AppServerErrorsPerSecond: 50, ProxyServerErrorsPerSecond: 2,
		P95: durationpb.New(800 * time.Millisecond)}
	return &pb.GetTrafficResponse{Total: s, Pools: []*pb.PoolTraffic{{Pool: "pools/web", Statistics: s,
		Droplets: []*pb.DropletTraffic{{Droplet: "pools/web/droplets/auto-nginx-1", Statistics: s, Slow: true}}}}}
}

func TestTrafficInEveryFormat(t *testing.T) {
	b := newBench(t)
	b.stop()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", b.sock)
	if err != nil {
		t.Fatal(err)
	}
	b.stop = b.fake.serveOn(listener, grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		return stream.SendMsg(failingTraffic())
	}))
	for args, want := range map[string]string{
		"status":           "traffic: web (requests/s: 200, app 4xx/s: 0, app 5xx/s: 50, proxy 4xx/s: 0, proxy 5xx/s: 2, p50: -, p95: 800ms",
		"status -o json":   `"app_server_errors_per_second": 50`,
		"status -o table":  "25% app, 1% LB",
		"top":              "droplet traffic: auto-nginx-1 (pool: web, slow: true",
		"top web -o table": "serving, slow",
	} {
		if got := b.run(strings.Fields(args)...); got.exit != 0 || !strings.Contains(got.out, want) {
			t.Errorf("%s: want %q, got %+v", args, want, got)
		}
	}
}

func TestFivePoolsFit80By24(t *testing.T) {
	f := newFake()
	for i := range 4 {
		p := proto.CloneOf(f.pools[0])
		p.Name = fmt.Sprintf("pools/other-%d", i)
		f.pools = append([]*pb.Pool{p}, f.pools...)
	}
	res, err := f.GetStatus(t.Context(), &pb.GetStatusRequest{Events: 10})
	if err != nil {
		t.Fatal(err)
	}
	res.Health = &pb.Health{State: pb.Health_STATE_CRITICAL}
	for range 5 {
		res.Health.Problems = append(res.Health.Problems, &pb.Condition{Message: "outage" + strings.Repeat(" word", 30), Fix: "wait"})
		res.Health.Diagnosis = problem.Fold(res.GetHealth().GetProblems(), nil)
		status := render.NewStatus(output.Style{Terminal: true, Width: 80, Height: 24}, epoch, res, failingTraffic())
		for _, lines := range [][]string{status.Fitted(), status.Top("", nil)} {
			screen := strings.Join(lines, "\n")
			if len(lines) > 23 || strings.Count(screen, "outage") != len(res.Health.Problems) || strings.Count(screen, "\nother-") != 4 ||
				!strings.Contains(screen, "auto-nginx-1 (p95 800ms)") || strings.Index(screen, "\nweb") > strings.Index(screen, "\nother-") {
				t.Errorf("want all problems and pools, web first, in 23 lines:\n%s", screen)
			}
			for _, line := range lines {
				if len([]rune(line)) > 80 {
					t.Errorf("too wide: %s", line)
				}
			}
		}
	}
}

func TestStatusShowsTheLaunchName(t *testing.T) {
	if got := fullStatus(output.Style{}, epoch, &pb.GetStatusResponse{Cluster: "default", LaunchName: "shop"}); !strings.Contains(got, "cluster shop") {
		t.Error(got)
	}
}

func TestStatusDatesAnOldLoad(t *testing.T) {
	res := &pb.GetStatusResponse{Pools: []*pb.Pool{{Name: "pools/web", Autoscaling: &pb.Autoscaling{},
		ScalingDecision: &pb.ScalingDecision{Time: timestamppb.New(epoch), Loads: []*pb.ScalingLoad{{Capacity: 10}}}}}}
	if got := fullStatus(output.Style{}, epoch.Add(5*time.Minute), res); !strings.Contains(got, "as of 5m ago") {
		t.Error(got)
	}
}
