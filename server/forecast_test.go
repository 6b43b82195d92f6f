package server_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Every dry run tells what would come of it, and nothing else does.
func TestForecast(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serving(2)
	n := c.nodes[0]
	before := c.contents()

	dry := func(p *pb.Pool) []*pb.ApplyRequest {
		reqs := wants(p)
		reqs[0].ValidateOnly = true
		return reqs
	}
	scale := desired(4)
	scale.ValidateOnly = true
	if f := must(n.pools.ScalePool(ctx, scale)).Forecast; len(f.GetCreates()) != 2 || f.CostHourlyBeforeMicros != 1_000_000 {
		t.Errorf("scale: %v", f)
	}
	p := webPool()
	p.Desired = proto.Int32(1)
	if f := must(n.applyAll(t, dry(p)...))[0].GetPool().GetForecast(); len(f.GetDeletes()) != 1 {
		t.Errorf("apply: %v", f)
	}
	p.Name, p.HostnamePrefix, p.Backend = "pools/api", "api", &pb.Backend{Paths: []string{"/api"}}
	if f := must(n.applyAll(t, dry(p)...))[0].GetPool().GetForecast(); len(f.GetCreates()) != 1 {
		t.Errorf("apply of a new pool: %v", f)
	}
	if f := must(must(n.drops.CreateDroplets(ctx, &pb.CreateDropletsRequest{Count: 3, ValidateOnly: true})).Recv()).Forecast; len(f.GetCreates()) != 3 {
		t.Errorf("create: %v", f)
	}
	if f := must(must(n.drops.DeleteDroplets(ctx, &pb.DeleteDropletsRequest{Names: []string{"web-1"}, ValidateOnly: true})).Recv()).Forecast; len(f.GetDeletes()) != 1 || f.Deletes[0] != "pools/web/droplets/web-1" {
		t.Errorf("delete: %v", f)
	}
	if f := must(n.drops.ImportDroplets(ctx, &pb.ImportDropletsRequest{Ids: []int64{9}, ValidateOnly: true})).Forecast; len(f.GetConditions()) == 0 {
		t.Errorf("import: %v", f)
	}
	if !maps.Equal(before, c.contents()) {
		t.Error("a dry run changed the store")
	}
	if f := must(n.pools.ScalePool(ctx, desired(3))).Forecast; f != nil {
		t.Errorf("a scale that was done forecasts %v", f)
	}
}

// TestForecastIsOfTheWholeChange: the leader gets all records that a change writes, and a dry run goes by the same.
func TestForecastIsOfTheWholeChange(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 1)
	n := c.nodes[0]
	dry := func(p *pb.Pool) *pb.Forecast {
		t.Helper()
		reqs := wants(p)
		reqs[0].ValidateOnly = true
		return must(n.applyAll(t, reqs...))[0].GetPool().GetForecast()
	}
	p := webPool()
	p.Desired = proto.Int32(4)
	c.apply(p)
	c.serving(4)
	c.serveTemplate(4)
	p.Desired, p.Template.Image = proto.Int32(3), "debian-13-x64"
	f := dry(p)
	if !slices.Equal(f.Deletes, []string{"pools/web/droplets/web-0"}) || len(f.Creates) > 0 || f.GetRollout().GetReplaces() != 3 {
		t.Errorf("scaled in with another template, the oldest leaves first: %v", f)
	}

	// A pool of that name was there before, and its names are not used again.
	p = webPool()
	p.Name, p.HostnamePrefix, p.Min, p.Desired, p.Backend = "pools/api", "api", 0, proto.Int32(0), &pb.Backend{Paths: []string{"/api"}}
	c.apply(p)
	former := c.pool("api")
	former.NextOrdinal = 7
	_, op := inventory.Put(keys, former)
	c.commit(inventory.Txn{Ops: []inventory.Op{op}})
	must(n.pools.DeletePool(ctx, &pb.DeletePoolRequest{Name: p.Name}))
	p.Desired = proto.Int32(1)
	if f := dry(p); !slices.Equal(f.Creates, []string{"pools/api/droplets/api-7"}) {
		t.Errorf("a pool that was there before: %v", f)
	}

	// The load needs fewer, and that has to last before the autoscaler removes any.
	p = autoscaledPool(modeOn)
	c.apply(p)
	scaled := c.pool("web")
	scaled.Desired, scaled.Max = 9, 10
	_, pool := inventory.Put(keys, scaled)
	last := inventory.ScalingDecision{Time: time.Now().UTC(), Size: 9, Wanted: 9, Desired: 9,
		Loads: []inventory.ScalingLoad{{Metric: "requests", Value: 300, Capacity: 100, Load: 3}}}
	_, record := inventory.Put(keys, &inventory.Autoscaler{Pool: "web", Last: last})
	c.commit(inventory.Txn{Ops: []inventory.Op{pool, record}})
	p.Max = 8
	if f := dry(p); f.GetAutoscaler().GetDesired() != 8 {
		t.Errorf("a lower max: %v", f)
	}
}

// TestForecastOfVariants: a dry run says of which variants the new droplets would be, what each costs, and which droplets stay.
func TestForecastOfVariants(t *testing.T) {
	c := newCluster(t, 1)
	c.tell(&inventory.Report{Sizes: inventory.Sizes{
		Prices: map[string]inventory.MicroDollars{"s-1vcpu-1gb": 8930, "s-2vcpu-2gb": 26_790}, VCPUs: map[string]int{"s-1vcpu-1gb": 1, "s-2vcpu-2gb": 2},
	}})
	mixed := func(variants ...*pb.Variant) *pb.Pool {
		p := webPool()
		p.Template.Variants = variants
		p.Policy = &pb.Policy{Placement: "shares"}
		p.Autoscaling = &pb.Autoscaling{Mode: pb.AutoscalingMode_AUTOSCALING_MODE_ADVISE, RequestsPerSecond: 100}
		return p
	}
	forecast := func(p *pb.Pool, desired int32) *pb.Forecast {
		t.Helper()
		p.Desired = &desired
		reqs := wants(p)
		reqs[0].ValidateOnly = true
		return must(c.nodes[0].applyAll(t, reqs...))[0].GetPool().GetForecast()
	}
	want := func(name string, got []*pb.VariantForecast, want string) {
		t.Helper()
		text := ""
		for _, v := range got {
			text += fmt.Sprintf("%d+%d %s %d; ", v.Creates, v.Replacements, v.Name, v.PriceHourlyMicros)
			if (v.Creates+v.Replacements > 0) != (v.Reason != "") {
				t.Errorf("%s: %s has the reason %q", name, v.Name, v.Reason)
			}
		}
		if text != want {
			t.Errorf("%s:\n got %s\nwant %s", name, text, want)
		}
	}
	small, large := &pb.Variant{Size: "s-1vcpu-1gb", Share: 2}, &pb.Variant{Size: "s-2vcpu-2gb"}
	f := forecast(mixed(small, large), 6)
	want("a new pool", f.Variants, "4+0 nyc3-s-1vcpu-1gb 8930; 2+0 nyc3-s-2vcpu-2gb 26790; ")
	if f.Autoscaler.GetCostHourlyMaxMicros() != 267_900 {
		t.Errorf("at its max, the pool would cost %v", f.Autoscaler)
	}
	unpriced := forecast(mixed(small, &pb.Variant{Size: "s-9vcpu"}), 6)
	if !slices.Equal(unpriced.UnpricedSizes, []string{"s-9vcpu"}) || unpriced.Autoscaler.GetCostHourlyMaxMicros() != 0 {
		t.Errorf("a size without a price: %v", unpriced)
	}

	// The droplets of a pool without variants are of the first one.
	plain := webPool()
	plain.Desired = proto.Int32(4)
	c.apply(plain)
	c.serveTemplate(4)
	small.Capacity, large.Capacity = 10, 25
	f = forecast(mixed(small, large), 6)
	want("a pool that gets variants", f.Variants, "0+0 nyc3-s-1vcpu-1gb 8930; 2+0 nyc3-s-2vcpu-2gb 26790; ")
	if f.Rollout == nil || f.Rollout.Replaces != 0 || len(f.Deletes) > 0 {
		t.Errorf("a pool that gets variants: %v", f)
	}
	small.Size = "s-1vcpu-2gb"
	f = forecast(mixed(small, large), 4)
	want("a changed variant", f.Variants, "0+3 nyc3-s-1vcpu-2gb 0; 0+1 nyc3-s-2vcpu-2gb 26790; ")
	if f.Rollout.GetReplaces() != 4 || !slices.Equal(f.UnpricedSizes, []string{"s-1vcpu-2gb"}) {
		t.Errorf("a changed variant: %v", f)
	}
}
