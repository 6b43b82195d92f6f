package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// mixedPool is a cluster with a pool of three variants, one of which is sold out.
func mixedPool() *fake {
	f := newFake()
	p := f.pools[0]
	p.Template.Size = ""
	p.Template.Variants = []*doproxyv1.Variant{
		{Name: "nyc3-s-4vcpu-8gb", Size: "s-4vcpu-8gb"}, {Name: "small", Size: "s-2vcpu-4gb"}, {Name: "nyc1-s-4vcpu-8gb", Region: "nyc1", Size: "s-4vcpu-8gb"},
	}
	p.VariantStatuses = []*doproxyv1.VariantStatus{
		{Name: "nyc3-s-4vcpu-8gb", Region: "nyc3", Size: "s-4vcpu-8gb", Refusal: &doproxyv1.VariantRefusal{
			Message: "s-4vcpu-8gb is sold out in nyc3", Failures: 2, RetryTime: timestamppb.New(epoch.Add(3 * time.Minute)),
		}},
		{Name: "small", Region: "nyc3", Size: "s-2vcpu-4gb", Droplets: 2, Serving: 2, Capacity: 4, CostHourlyMicros: 71_420,
			RequestsPerSecond: 48.04, ResponseTime: durationpb.New(21 * time.Millisecond)},
		{Name: "nyc1-s-4vcpu-8gb", Region: "nyc1", Size: "s-4vcpu-8gb"},
		{Droplets: 1, Serving: 1, Capacity: 1, CostHourlyMicros: 8930},
	}
	for _, d := range f.droplets {
		d.Variant, d.Size, d.PlacementReason, d.Capacity = "small", "s-2vcpu-4gb", "by priority", 2
	}
	return f
}

func TestVariants(t *testing.T) {
	f := mixedPool()
	dryRun := &doproxyv1.Forecast{
		Creates: []string{"pools/web/droplets/web-3", "pools/web/droplets/web-4", "pools/web/droplets/web-5"},
		Variants: []*doproxyv1.VariantForecast{
			{Name: "nyc3-s-4vcpu-8gb"},
			{Name: "small", Creates: 2, PriceHourlyMicros: 35_710, Reason: "by priority; nyc3-s-4vcpu-8gb: refused until 2026-01-02T15:04:05Z: sold out"},
			{Name: "nyc1-s-4vcpu-8gb", Creates: 1, Reason: "by shares"},
		},
		UnpricedSizes: []string{"s-4vcpu-8gb"}, CostHourlyBeforeMicros: 71_420, CostHourlyAfterMicros: 142_840,
		Rollout: &doproxyv1.RolloutForecast{Generation: 3},
	}
	for name, st := range map[string]output.Style{"variants-80.txt": styles["80"], "variants-plain.txt": {}} {
		status, err := f.GetStatus(t.Context(), &doproxyv1.GetStatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		show := func(title, text string) { fmt.Fprintf(&b, "=== %s\n%s", title, text) }
		if st.Terminal {
			show("print", render.DropletsTable(st, epoch, f.droplets, nil, ""))
			show("status", fullStatus(st, epoch, status))
			show("pools", render.PoolsTable(st, epoch, f.pools))
		} else {
			show("print", render.DropletsPlain(f.droplets))
			show("status", view.StatusLines(epoch, status))
			show("pools", render.PoolsPlain(epoch, f.pools))
		}
		show("pools get", render.PoolText(st, epoch, f.pools[0]))
		show("forecast", render.ForecastText(st, dryRun))
		golden(t, name, b.String())
		for line := range strings.Lines(b.String()) {
			if st.Terminal && utf8.RuneCountInString(strings.TrimSuffix(line, "\n")) > st.Width {
				t.Errorf("a line is too long: %s", line)
			}
		}
	}
}

// TestStatusShowsARebalance: a rebalance that goes on, or waits, is not only in the JSON.
func TestStatusShowsARebalance(t *testing.T) {
	b := newBench(t)
	b.fake.pools[0].RebalanceTime = timestamppb.New(epoch)
	want := "web: rebalance in progress since " + epoch.UTC().Format(time.RFC3339)
	for _, args := range [][]string{{"status"}, {"pools"}, {"pools", "get", "web"}} {
		if got := b.run(args...); !strings.Contains(got.out, want) {
			t.Errorf("%q does not say %q:\n%s", args, want, got.out)
		}
	}
	if text := fullStatus(styles["120"], epoch, &doproxyv1.GetStatusResponse{Pools: b.fake.pools}); !strings.Contains(text, want) {
		t.Errorf("status on a terminal does not say %q:\n%s", want, text)
	}
}

func TestRebalance(t *testing.T) {
	b := newBench(t)
	b.want(0, "web: the rebalance has begun\nSuccess: web has 2 droplets, all serving.\nweb: no more are made of large: sold out\n", "",
		"rebalance", "web", "--no-progress")
}

// While new droplets serve beside those that they replace, there are more than the pool wants.
func TestRebalanceProgress(t *testing.T) {
	v := render.OperationView{Operation: api.RebalanceOperation(&doproxyv1.Progress{
		Pool: &doproxyv1.Pool{Name: "pools/web"}, Total: 10, Requested: 12, Active: 11, Healthy: 10, Serving: 10, NodesLive: 3,
	})}
	if got, want := v.Plain(), "web: requested 12/12, active 11/12, healthy 10/12, serving 10/12 on 3 nodes"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	text := strings.Join(v.Lines(styles["80"], epoch, 75*time.Second, ""), "\n")
	if !strings.HasPrefix(text, "Rebalancing web with 10 droplets  75s\n") || !strings.Contains(text, "10/12") || strings.Contains(text, "/10") {
		t.Errorf("on a terminal:\n%s", text)
	}
}

// A rebalance waits for as long as a region is out, with more droplets than the pool wants.
func TestScaleWhileARebalanceWaits(t *testing.T) {
	b := newBench(t)
	pool := b.fake.pools[0]
	pool.RebalanceTime = timestamppb.New(epoch)
	pool.Desired = new(int32(1))
	pool.Conditions = []*doproxyv1.Condition{
		{Type: string(condition.RebalanceWaiting), Message: "it waits"}, {Type: string(condition.RegionBack), Message: "fra1 is back"},
		{Type: string(condition.LimitMax), Message: "the pool is full"},
	}
	got := b.run("scale", "web=1", "--timeout", "10s")
	if got.exit != 0 || !strings.Contains(got.out, "Success: web has 1 droplet") {
		t.Errorf("exit %d:\n%s%s", got.exit, got.out, got.err)
	}
}
