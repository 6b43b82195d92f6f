package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/fleet/autoscale/replay"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func past(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(epoch.Add(-d)) }

// busy is a pool whose load rises.
func busy() *doproxyv1.Autoscaler {
	last := &doproxyv1.ScalingDecision{
		Time: past(3 * time.Second), Size: 8, Serving: 7, Wanted: 9, Desired: 8, Reason: "trend", Load: 6, Forecast: 7, Need: 8.97,
		Boot: durationpb.New(74 * time.Second), Peak: 9, PeakTime: past(3 * time.Second), LimitedBy: "cost_hourly",
		Loads: []*doproxyv1.ScalingLoad{{Metric: "requests", Value: 634, Capacity: 100, Load: 6.34},
			{Metric: "concurrency", Value: 31.25, Capacity: 20, Load: 1.5625, Error: "lb3 sends no samples"}},
	}
	return &doproxyv1.Autoscaler{
		Name: "pools/web/autoscaler", Mode: doproxyv1.AutoscalingMode_AUTOSCALING_MODE_ON, LastDecision: last, TargetUtilization: 0.78, MeasuredBoots: 12,
		Carried:     &doproxyv1.CarriedLoad{RequestsPerSecond: 130.4, Concurrency: 24},
		ScaleInTime: timestamppb.New(epoch.Add(5 * time.Minute)),
		Changes:     []*doproxyv1.ScalingDecision{{Time: past(time.Hour), Size: 5, Desired: 4, Reason: "low_load"}, {Time: past(time.Minute), Size: 4, Desired: 8, Reason: "load"}},
		Overrides:   []*doproxyv1.SizeOverride{{Source: "request", Size: 6, ExpireTime: timestamppb.New(epoch.Add(time.Hour))}},
		Samples: []*doproxyv1.LoadSample{{Node: "nodes/lb1", Time: past(time.Second), Rate_10S: 271.4, InFlight: 16, ResponseTime: durationpb.New(31 * time.Millisecond)},
			{Node: "nodes/lb2", Time: past(2 * time.Second), Rate_10S: 268.6, InFlight: 15, Queued: 2, ResponseTime: durationpb.New(33 * time.Millisecond)}},
	}
}

// mixed is a pool with variants, of which one is sold out.
func mixed() *doproxyv1.Autoscaler {
	a := busy()
	d := a.LastDecision
	d.Unit, d.Size, d.Serving, d.Wanted, d.Desired, d.LimitedBy = "vcpu", 3, 2, 5, 4, "max"
	d.Capacity, d.ServingCapacity, d.DesiredCapacity = 7, 6, 8
	d.Loads = append(d.Loads, &doproxyv1.ScalingLoad{Metric: "schedule", Load: 2})
	d.NextDroplet = &doproxyv1.NextDroplet{Variant: "small", Capacity: 1, Reason: "by priority; large: refused until 12:05:00Z: out of capacity"}
	return a
}

// follows gives the fake's pool an autoscaler.
func (f *fake) follows(a *doproxyv1.Autoscaler) {
	f.autoscaler = a
	f.pools[0].Autoscaling = &doproxyv1.Autoscaling{Mode: a.Mode, RequestsPerSecond: 100}
	f.pools[0].ScalingDecision, f.pools[0].Overrides = a.LastDecision, a.Overrides
}

func (f *fake) GetAutoscaler(context.Context, *doproxyv1.GetAutoscalerRequest) (*doproxyv1.Autoscaler, error) {
	return f.autoscaler, nil
}

func (f *fake) SetSizeOverride(_ context.Context, req *doproxyv1.SetSizeOverrideRequest) (*doproxyv1.Pool, error) {
	return f.pools[0], f.begin(req)
}

// WatchSamples sends 100 requests a second from each of two nodes, one after the other.
func (f *fake) WatchSamples(_ *doproxyv1.WatchSamplesRequest, stream grpc.ServerStreamingServer[doproxyv1.WatchSamplesResponse]) error {
	for i := range 3 {
		at := epoch.Add(time.Duration(2*i) * time.Second)
		m := &doproxyv1.WatchSamplesResponse{}
		for _, node := range []string{"nodes/lb1", "nodes/lb2"} {
			m.Samples = append(m.Samples, &doproxyv1.LoadSample{Node: node, Time: timestamppb.New(at), Requests: int64(200 * i), InFlight: 3})
		}
		if err := stream.Send(m); err != nil {
			return err
		}
	}
	<-stream.Context().Done()
	return nil
}

func TestAutoscaleExplain(t *testing.T) {
	for name, st := range styles {
		if name != "color" {
			golden(t, "explain-"+name+".txt", render.ExplainText(st, epoch, busy()))
			golden(t, "explain-mixed-"+name+".txt", render.ExplainText(st, epoch, mixed()))
		}
	}
	b := newBench(t)
	b.fake.follows(busy())
	golden(t, "explain-plain.txt", b.run("autoscale", "explain", "web").out)
	if got := b.run("autoscale", "explain", "web", "-o", "json"); !strings.Contains(got.out, `"wanted": 9`) {
		t.Errorf("-o json gave %+v", got)
	}
}

func TestAutoscalerIsInStatusAndPools(t *testing.T) {
	b := newBench(t)
	b.fake.follows(busy())
	want := "web: autoscaling on; recommends 9: 600 requests/s ÷ (100 × 0.78), +1 for the trend over 74s; now 2; limited to 8 by cost_hourly; " +
		"at least 6 until 2026-03-01T13:00:00Z, by request\n"
	for _, args := range [][]string{{"status"}, {"pools"}, {"autoscale", "status"}, {"autoscale", "status", "web"}} {
		if got := b.run(args...); !strings.Contains(got.out, want) {
			t.Errorf("%v gave\n%swant\n%s", args, got.out, want)
		}
	}
	b.fake.follows(mixed())
	want = "web: autoscaling on; recommends 5 droplets: 600 requests/s ÷ (100 × 0.78) = 7.69 vCPUs, +1 vCPU for the trend over 74s; now 2, " +
		"with 7 vCPUs; limited to 4 by max; next droplet: small with 1 vCPU, by priority; large: refused until 12:05:00Z: out of capacity; "
	if got := b.run("autoscale", "status"); !strings.Contains(got.out, want) {
		t.Errorf("a pool with variants:\n%swant\n%s", got.out, want)
	}
	b.fake.pools[0].Autoscaling = nil
	if got := b.run("autoscale", "status"); !strings.Contains(got.out, "No pool uses autoscaling") {
		t.Errorf("without an autoscaler: %+v", got)
	}
	if got := b.run("autoscale", "status", "wbe"); got.exit != ExitNotFound {
		t.Errorf("a pool that does not exist: %+v", got)
	}
}

func TestScaleForSomeTime(t *testing.T) {
	b := newBench(t)
	b.run("scale", "web=3", "--for", "2h", "--fixed", "--no-wait")
	reqs := sent[*doproxyv1.ScalePoolRequest](b.fake)
	if len(reqs) != 1 || reqs[0].GetHold().AsDuration() != 2*time.Hour || !reqs[0].GetFixed() {
		t.Errorf("sent %v", reqs)
	}
	if got := b.run("scale", "web=3", "--for", "0s"); got.exit != ExitUsage || len(sent[*doproxyv1.ScalePoolRequest](b.fake)) != 1 {
		t.Errorf("no time at all: %+v", got)
	}
	res := &doproxyv1.ScalePoolResponse{Pool: &doproxyv1.Pool{Name: "pools/web", Desired: proto.Int32(5)}, PreviousDesired: 3, Override: busy().Overrides[0]}
	if got, want := render.ScaleText(output.Style{}, res, false), "web: wanted 3 → 5\n  at least 6 until 2026-03-01T13:00:00Z, by request\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	b.run("autoscale", "release", "web")
	if reqs := sent[*doproxyv1.SetSizeOverrideRequest](b.fake); len(reqs) != 1 || reqs[0].Size != nil || reqs[0].Source != "request" {
		t.Errorf("release sent %v", reqs)
	}
}

// What record writes, replay reads.
func TestAutoscaleRecord(t *testing.T) {
	b := newBench(t)
	calls := 0
	b.now = func() time.Time { calls++; return epoch.Add(time.Duration(calls) * time.Second) }
	got := b.run("autoscale", "record", "web", "--for", "2s")
	trace, err := replay.ReadTrace(strings.NewReader(got.out))
	if err != nil || got.exit != 0 || trace.Rows[0].Load.Requests != 200 || trace.Rows[0].Load.Concurrency != 6 || trace.Start.Before(epoch) {
		t.Errorf("%v: %+v, read as %v", err, got, fmt.Sprint(trace))
	}
}
