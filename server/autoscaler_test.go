package server_test

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// autoscaledPool is webPool with an autoscaler.
func autoscaledPool(mode pb.AutoscalingMode) *pb.Pool {
	p := webPool()
	p.Autoscaling = &pb.Autoscaling{Mode: mode, RequestsPerSecond: 100}
	return p
}

const (
	modeAdvise  = pb.AutoscalingMode_AUTOSCALING_MODE_ADVISE
	modeOutOnly = pb.AutoscalingMode_AUTOSCALING_MODE_OUT_ONLY
	modeOn      = pb.AutoscalingMode_AUTOSCALING_MODE_ON
)

// A size that somebody sets bounds what the autoscaler does, until it ends.
func TestScalePoolWithAnAutoscaler(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(autoscaledPool(modeOn))
	n := c.nodes[0]

	got := must(n.pools.ScalePool(ctx, desired(6)))
	o := got.Override
	if got.Pool.GetDesired() != 6 || o.GetSize() != 6 || o.GetFixed() || o.GetSource() != "request" {
		t.Errorf("scale to 6 answered %v", got)
	}
	if left := time.Until(o.GetExpireTime().AsTime()); left < 58*time.Minute || left > time.Hour {
		t.Errorf("the number holds for %s, want an hour", left)
	}
	// More droplets than asked for stay for as long as the load needs them.
	req := desired(4)
	req.Hold = durationpb.New(2 * time.Hour)
	got = must(n.pools.ScalePool(ctx, req))
	if got.Pool.GetDesired() != 6 || got.Override.GetSize() != 4 || len(got.Pool.Overrides) != 1 {
		t.Errorf("scale to 4 answered %v", got)
	}
	req.Fixed = true
	got = must(n.pools.ScalePool(ctx, req))
	if got.Pool.GetDesired() != 4 || !got.Override.GetFixed() {
		t.Errorf("a fixed scale to 4 answered %v", got)
	}
	if p := c.pool("web"); p.DesiredBy != inventory.DesiredByRequest || p.DesiredAt.IsZero() || p.Overrides[0].Size != 4 {
		t.Errorf("the pool's record is %+v", p)
	}

	// Where no autoscaler changes the size, a number holds by itself.
	c.apply(autoscaledPool(modeAdvise))
	if p := c.pool("web"); len(p.Overrides) > 0 {
		t.Errorf("overrides of a pool that only has advice: %v", p.Overrides)
	}
	_, err := n.pools.ScalePool(ctx, req)
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	if got := must(n.pools.ScalePool(ctx, desired(3))); got.Override != nil || got.Pool.GetDesired() != 3 {
		t.Errorf("scale with advice answered %v", got)
	}
	// An autoscaler that removes nothing leaves that to requests.
	c.apply(autoscaledPool(modeOutOnly))
	if got := must(n.pools.ScalePool(ctx, desired(1))); got.Pool.GetDesired() != 1 || got.Override.GetSize() != 1 {
		t.Errorf("scale with out-only answered %v", got)
	}
}

// Where no load is measured, a number that somebody sets ends as it says, and a lower one is the pool's own from then on.
func TestScalePoolWithSchedulesAlone(t *testing.T) {
	c := newCluster(t, 1)
	p := autoscaledPool(modeOn)
	p.Autoscaling.RequestsPerSecond = 0
	p.Autoscaling.Schedules = []*pb.ScalingSchedule{{Name: "day", Cron: "0 8 * * *", Duration: durationpb.New(time.Hour), Min: 5}}
	c.apply(p) // it wants two droplets
	for _, step := range []struct{ scale, desired, unbounded int }{{6, 6, 2}, {1, 6, 1}} {
		must(c.nodes[0].pools.ScalePool(t.Context(), desired(int32(step.scale))))
		if p := c.pool("web"); p.Desired != step.desired || p.SizeWithoutBounds() != step.unbounded {
			t.Errorf("scale to %d: the pool wants %d, and %d in the end", step.scale, p.Desired, p.SizeWithoutBounds())
		}
	}
	stream := must(pb.NewClusterServiceClient(c.nodes[0].conn).Export(t.Context(), &pb.ExportRequest{}))
	for {
		m, err := stream.Recv()
		if err != nil {
			t.Fatal("the export has no pool: ", err)
		}
		if pool := m.GetPool(); pool != nil {
			if pool.GetDesired() != 1 {
				t.Errorf("a backup has the size that was to end: %d", pool.GetDesired())
			}
			return
		}
	}
}

// What somebody deletes is not replaced because of the number that was asked for before.
func TestDeleteLowersTheRequestedSize(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(autoscaledPool(modeOn))
	c.serving(4)
	n := c.nodes[0]
	must(n.pools.ScalePool(t.Context(), desired(4)))
	must(n.pools.SetSizeOverride(t.Context(), &pb.SetSizeOverrideRequest{Name: "pools/web", Source: "alert/1", Size: proto.Int32(4)}))
	_ = must(deleteAll(t, n, &pb.DeleteDropletsRequest{Names: []string{"pools/web/droplets/web-1"}, NoWait: true}))
	p := c.pool("web")
	if p.Desired != 3 || len(p.Overrides) != 2 || p.Overrides[0].Size != 3 || p.Overrides[1].Size != 4 {
		t.Errorf("%d droplets after a delete, overrides %v", p.Desired, p.Overrides)
	}
}

// A file that is applied again does not undo what the autoscaler did.
func TestApplyLeavesTheAutoscalersSize(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	p := autoscaledPool(modeOn)
	if _, err := n.applyAll(t, wants(p)...); err != nil || c.pool("web").Desired != 2 {
		t.Fatalf("a new pool wants %d droplets: %v", c.pool("web").Desired, err)
	}
	etag := must(n.pools.GetPool(t.Context(), &pb.GetPoolRequest{Name: "pools/web"})).Etag
	changed := func(n int) string {
		r := c.pool("web")
		r.Desired, r.DesiredBy = n, inventory.DesiredByAutoscaler
		_, op := inventory.Put(keys, r)
		c.commit(inventory.Txn{Ops: []inventory.Op{op}})
		return api.PoolETag(c.nodes[0].mirror.State().Meta, c.pool("web"))
	}
	if changed(7) != changed(8) {
		t.Errorf("the etag changes with the autoscaler's size: it was %s", etag)
	}
	if answers := must(n.applyAll(t, wants(p)...)); len(answers[0].GetPool().GetChanges()) > 0 || c.pool("web").Desired != 8 {
		t.Errorf("applied again: %v, wanted %d", answers[0], c.pool("web").Desired)
	}
	_, err := n.pools.UpdatePool(t.Context(), &pb.UpdatePoolRequest{Pool: &pb.Pool{Name: "pools/web", Desired: proto.Int32(3)}})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
}

func TestSetSizeOverride(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	n := c.nodes[0]
	req := &pb.SetSizeOverrideRequest{Name: "pools/web", Source: "alert/5f2c", Size: proto.Int32(5), Reason: "queue is long"}
	_, err := n.pools.SetSizeOverride(ctx, req)
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNoAutoscaler)
	_, err = n.pools.SetSizeOverride(ctx, &pb.SetSizeOverrideRequest{Name: "pools/web", Source: "request"})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNoAutoscaler)
	c.apply(autoscaledPool(modeOn))
	if p := must(n.pools.SetSizeOverride(ctx, req)); p.GetDesired() != 5 || len(p.Overrides) != 1 || p.Overrides[0].Reason != "queue is long" {
		t.Errorf("got %v", p)
	}
	must(n.pools.ScalePool(ctx, desired(3)))
	for _, bad := range []*pb.SetSizeOverrideRequest{
		{Name: "pools/web", Source: "me", Size: proto.Int32(5)},
		{Name: "pools/web", Source: "request", Size: proto.Int32(5), ExpireTime: timestamppb.New(time.Now().Add(-time.Second))},
	} {
		_, err = n.pools.SetSizeOverride(ctx, bad)
		wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	}
	_, err = n.pools.SetSizeOverride(ctx, &pb.SetSizeOverrideRequest{Name: "pools/web", Source: "request", Size: proto.Int32(11)})
	wantProblem(t, err, codes.OutOfRange, api.ReasonOutOfBounds)
	if p := must(n.pools.SetSizeOverride(ctx, &pb.SetSizeOverrideRequest{Name: "pools/web", Source: "alert/5f2c"})); len(p.Overrides) != 1 || p.Overrides[0].Source != "request" {
		t.Errorf("after one was removed: %v", p.Overrides)
	}
}

func (c *cluster) sample(node string, at time.Time, requests int64) {
	s := &inventory.Samples{Node: node, Pools: map[string]inventory.PoolSample{"web": {Time: at, Epoch: "1", Requests: requests, Rate10: 540, InFlight: 7}}}
	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, s, 0)}})
}

func TestGetAutoscaler(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	n := c.nodes[0]
	req := &pb.GetAutoscalerRequest{Name: "pools/web/autoscaler"}
	_, err := n.pools.GetAutoscaler(ctx, req)
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNoAutoscaler)
	_, err = n.pools.GetAutoscaler(ctx, &pb.GetAutoscalerRequest{Name: "pools/web"})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)

	c.apply(autoscaledPool(modeOn))
	if a := must(n.pools.GetAutoscaler(ctx, req)); a.LastDecision != nil || a.TargetUtilization == 0 || a.Mode != modeOn {
		t.Errorf("before the first decision: %v", a)
	}
	now := time.Now().UTC().Truncate(time.Second)
	last := inventory.ScalingDecision{Time: now, Size: 8, Serving: 7, Wanted: 8, Desired: 8, Peak: 7.2, PeakAt: now, Reason: "stabilizing",
		Loads: []inventory.ScalingLoad{{Metric: "requests", Value: 540, Capacity: 100, Load: 5.4}}}
	carried := []inventory.CarriedLoad{{Day: now.Unix() / 86400, RequestsPerSecond: 130, Concurrency: 9}}
	_, op := inventory.Put(keys, &inventory.Autoscaler{Pool: "web", Updated: now, Last: last, Changes: []inventory.ScalingDecision{last}, Boots: []float64{70, 80},
		Learnt: inventory.LearntCapacity{Days: carried}})
	c.commit(inventory.Txn{Ops: []inventory.Op{op}})
	c.sample("lb1", now, 1000)
	a := must(n.pools.GetAutoscaler(ctx, req))
	if len(a.Samples) != 1 || a.Samples[0].Rate_10S != 540 || a.Samples[0].Node != "nodes/lb1" || a.MeasuredBoots != 2 || len(a.Changes) != 1 ||
		a.LastDecision.GetLoads()[0].GetLoad() != 5.4 || a.Carried.GetRequestsPerSecond() != 130 || !a.ScaleInTime.AsTime().Equal(now.Add(5*time.Minute)) {
		t.Errorf("got %v", a)
	}

	// Before a change is made, a dry run says what the autoscaler would do with it.
	scale := desired(4)
	scale.ValidateOnly = true
	if f := must(n.pools.ScalePool(ctx, scale)).Forecast.GetAutoscaler(); f.GetDesired() != 7 || f.GetMode() != modeOn {
		t.Errorf("the forecast is %v", f)
	}
	last.Loads[0].Value, last.Loads[0].Error = 0, "no samples"
	_, op = inventory.Put(keys, &inventory.Autoscaler{Pool: "web", Last: last})
	c.commit(inventory.Txn{Ops: []inventory.Op{op}})
	if f := must(n.pools.ScalePool(ctx, scale)).Forecast.GetAutoscaler(); f.Desired != nil {
		t.Errorf("the forecast for a load that is not known is %v", f)
	}
}

// In a pool with variants, the load takes as many droplets as have the capacity.
func TestAutoscalerOfVariants(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(autoscaledPool(modeOn))
	n := c.nodes[0]
	r := c.pool("web")
	r.Template.Variants = []inventory.Variant{{Name: "large", Size: "s-4vcpu-8gb"}, {Name: "small", Size: "s-1vcpu-1gb"}}
	_, op := inventory.Put(keys, r)
	next := &inventory.NextDroplet{Variant: "large", Capacity: 4, Reason: "by priority"}
	last := inventory.ScalingDecision{Time: time.Now().UTC(), Size: 2, Wanted: 2, Desired: 2, Unit: inventory.UnitVCPU, Capacity: 8, DesiredCapacity: 8, Next: next,
		Loads: []inventory.ScalingLoad{{Metric: "requests", Value: 1100, Capacity: 100, Load: 11}}}
	_, record := inventory.Put(keys, &inventory.Autoscaler{Pool: "web", Last: last})
	_, report := inventory.Put(keys, &inventory.Report{Node: "lb1", Sizes: inventory.Sizes{
		Prices: map[string]inventory.MicroDollars{"s-4vcpu-8gb": 70_000, "s-1vcpu-1gb": 9_000}, VCPUs: map[string]int{"s-4vcpu-8gb": 4, "s-1vcpu-1gb": 1},
	}})
	c.commit(inventory.Txn{Ops: []inventory.Op{op, record, report}})

	d := must(n.pools.GetAutoscaler(ctx, &pb.GetAutoscalerRequest{Name: "pools/web/autoscaler"})).LastDecision
	if d.GetUnit() != "vcpu" || d.GetCapacity() != 8 || d.GetNextDroplet().GetVariant() != "large" {
		t.Errorf("got %v", d)
	}
	scale := desired(4)
	scale.ValidateOnly = true
	f := must(n.pools.ScalePool(ctx, scale)).Forecast.GetAutoscaler() // 11 / 0.78 = 14.1 vCPUs
	if f.GetDesired() != 4 || f.GetCostHourlyMaxMicros() != 10*70_000 {
		t.Errorf("the forecast is %v", f)
	}
}

func TestWatchSamples(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(autoscaledPool(modeAdvise))
	stream := must(c.nodes[0].pools.WatchSamples(t.Context(), &pb.WatchSamplesRequest{Name: "pools/web/autoscaler"}))
	now := time.Now()
	for i := range 2 {
		c.sample("lb1", now.Add(time.Duration(i)*time.Second), int64(i))
		if m := must(stream.Recv()); len(m.Samples) != 1 || m.Samples[0].Requests != int64(i) {
			t.Errorf("sample %d is %v", i, m)
		}
	}
	c.apply(webPool())
	_, err := stream.Recv()
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNoAutoscaler)
}
