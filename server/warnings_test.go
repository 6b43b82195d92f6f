package server_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestWarningOfPlaintext: a pool whose requests may cross the internet in plain text bears a warning wherever it is shown.
func TestWarningOfPlaintext(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	for name, test := range map[string]struct {
		backend *pb.Backend
		want    bool
	}{
		"allowed":                {&pb.Backend{PlaintextOverInternet: true}, true},
		"not allowed":            {&pb.Backend{}, false},
		"only private addresses": {&pb.Backend{PlaintextOverInternet: true, RemoteAddress: "private"}, false},
		"TLS":                    {&pb.Backend{PlaintextOverInternet: true, Tls: &pb.BackendTls{Ca: inventorytest.CA, ServerName: "app.internal"}}, false},
	} {
		p := webPool()
		p.Backend = test.backend
		applied := must(n.applyAll(t, wants(p)...))[0].GetPool().GetPool()
		got := must(n.pools.GetPool(t.Context(), &pb.GetPoolRequest{Name: "pools/web"}))
		status := must(n.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{})).Pools[0]
		for _, p := range []*pb.Pool{applied, got, status} {
			if warns := len(p.Warnings) == 1 && p.Warnings[0].Field == "backend.plaintext_over_internet"; warns != test.want {
				t.Errorf("%s: the warnings are %v", name, p.Warnings)
			}
		}
	}
}

// TestWarningsOfUnknownSlugs: a size and a region that DigitalOcean does not have are warned of by the field that names them, also
// where no droplet is created, and nothing is said of them while its sizes are not known.
func TestWarningsOfUnknownSlugs(t *testing.T) {
	c := newCluster(t, 1)
	warnings := func(p *pb.Pool, dry bool) (texts []string) {
		t.Helper()
		reqs := wants(p)
		reqs[0].ValidateOnly = dry
		for _, w := range must(c.nodes[0].applyAll(t, reqs...))[0].GetPool().GetPool().GetWarnings() {
			texts = append(texts, w.Field+": "+w.Message)
		}
		return texts
	}
	mixed := webPool()
	mixed.Min, mixed.Desired = 0, proto.Int32(0)
	mixed.Template.Variants = []*pb.Variant{{Size: "s-1vcpu-1gb"}, {Size: "s-9vcpu", Region: "nyc9"}, {Name: "third", Region: "fra1"}}
	mixed.Backend = &pb.Backend{RemoteAddress: "private"}
	if got := warnings(mixed, true); got != nil {
		t.Errorf("without a list of sizes: %q", got)
	}
	c.tell(&inventory.Report{Sizes: inventory.Sizes{
		Prices: map[string]inventory.MicroDollars{"s-1vcpu-1gb": 8930}, VCPUs: map[string]int{"s-1vcpu-1gb": 1}, Regions: []string{"fra1", "nyc3"},
	}})
	const sizeFix = ": check the name, or request a higher tier at https://cloud.digitalocean.com/limits"
	want := []string{
		"template.variants[1].size: DigitalOcean offers this account no size s-9vcpu" + sizeFix,
		"template.variants[1].region: DigitalOcean offers no droplets in region nyc9, only in fra1, nyc3",
	}
	for _, dry := range []bool{true, false} {
		if got := warnings(mixed, dry); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if p := must(c.nodes[0].pools.GetPool(t.Context(), &pb.GetPoolRequest{Name: "pools/web"})); len(p.Warnings) != len(want) {
		t.Errorf("the pool has the warnings %v", p.Warnings)
	}
	plain := webPool()
	plain.Template.Size = "huge"
	if got := warnings(plain, true); !slices.Equal(got, []string{"template.size: DigitalOcean offers this account no size huge" + sizeFix}) {
		t.Errorf("without variants: %q", got)
	}
}

// TestWarningsOfChangedUnits: the numbers for one droplet that the autoscaler has count for one vCPU once the pool has variants. Whoever
// leaves the number as it is hears so, with the number that means the same.
func TestWarningsOfChangedUnits(t *testing.T) {
	plain := func(edit func(*pb.Pool)) *pb.Pool {
		p := autoscaledPool(modeOn)
		p.Template.Size, p.Desired = "s-4vcpu-8gb", nil
		if edit != nil {
			edit(p)
		}
		return p
	}
	variants := func(large, small int32) func(*pb.Pool) {
		return func(p *pb.Pool) {
			p.Template.Variants = []*pb.Variant{{Capacity: large}, {Size: "s-1vcpu-1gb", Capacity: small}}
		}
	}
	for name, test := range map[string]struct {
		before, next *pb.Pool
		want         string
	}{
		"first variants": {plain(nil), plain(variants(0, 0)),
			"100 now applies per vCPU instead of per droplet: for droplets of size s-4vcpu-8gb, the equivalent value is 25"},
		"first variants, with capacities": {plain(nil), plain(variants(8, 3)),
			"100 now applies per unit of capacity instead of per droplet: for droplets of size s-4vcpu-8gb, the equivalent value is 12.5"},
		"no variants any more": {plain(variants(0, 0)), plain(nil),
			"100 now applies per droplet instead of per vCPU: for droplets of size s-4vcpu-8gb, the equivalent value is 400"},
		"a third": {plain(nil), plain(variants(3, 1)),
			"100 now applies per unit of capacity instead of per droplet: for droplets of size s-4vcpu-8gb, the equivalent value is 33.33"},
		"adapted":             {plain(nil), plain(func(p *pb.Pool) { variants(0, 0)(p); p.Autoscaling.RequestsPerSecond = 25 }), ""},
		"a unit is a droplet": {plain(nil), plain(variants(1, 1)), ""},
		"another capacity":    {plain(variants(8, 3)), plain(variants(8, 2)), ""},
		"a size that is not known": {plain(func(p *pb.Pool) { p.Template.Size = "x" }), plain(func(p *pb.Pool) { p.Template.Size = "x"; p.Template.Variants = []*pb.Variant{{}} }),
			"100 now applies per vCPU instead of per droplet"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1)
			c.tell(&inventory.Report{Sizes: inventory.Sizes{VCPUs: map[string]int{"s-4vcpu-8gb": 4, "s-1vcpu-1gb": 1}}})
			c.apply(test.before)
			got := ""
			for _, w := range must(c.nodes[0].applyAll(t, wants(test.next)...))[0].GetPool().GetPool().GetWarnings() {
				if got += w.Message; w.Field != "autoscaling.requests_per_second" {
					t.Errorf("a warning of %s", w.Field)
				}
			}
			if got != test.want {
				t.Errorf("\n got %s\nwant %s", got, test.want)
			}
		})
	}
}

// TestWarningsOfReroutes: whoever changes pools hears from which others this takes requests, in a dry run too, and of which hosts and paths.
func TestWarningsOfReroutes(t *testing.T) {
	c := newCluster(t, 1)
	pool := func(name string, hosts, paths []string) *pb.Pool {
		p := webPool()
		p.Name, p.HostnamePrefix, p.Backend = "pools/"+name, "", &pb.Backend{Hosts: hosts, Paths: paths}
		return p
	}
	moved := func(w *pb.PoolWarning) string { return strings.Split(w.Message, ";")[0] } // TestWarningsOfMovedRequests has the rest
	c.apply(pool("web", nil, nil))
	c.apply(pool("one", []string{"a.test"}, nil))
	warnings := func(dry bool, pools ...*pb.Pool) (all []string) {
		t.Helper()
		reqs := wants(pools...)
		reqs[0].ValidateOnly = dry
		for _, m := range must(c.nodes[0].applyAll(t, reqs...)) {
			for _, w := range m.GetPool().GetPool().GetWarnings() {
				all = append(all, w.FromPool+" "+w.ToPool+" "+strings.Join(w.Requests, " ")+": "+w.Field+" "+moved(w))
			}
		}
		return all
	}
	want := []string{
		"pools/one pools/shop a.test/shop: backend takes requests from pool one: a.test/shop",
		"pools/web pools/all *.test: backend takes requests from pool web: *.test",
	}
	changed := []*pb.Pool{pool("shop", []string{"a.test"}, []string{"/shop/*"}), pool("all", []string{"*.test"}, nil)}
	for _, dry := range []bool{true, false} {
		if got := warnings(dry, changed...); !slices.Equal(got, want) {
			t.Errorf("dry %v: %q\nwant %q", dry, got, want)
		}
	}
	if got := warnings(false, changed...); got != nil {
		t.Errorf("without a change: %q", got)
	}
	got := must(c.nodes[0].pools.UpdatePool(t.Context(), &pb.UpdatePoolRequest{
		Pool: pool("one", []string{"other.test"}, nil), UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"backend.hosts"}}, ValidateOnly: true,
	})).Warnings
	if len(got) != 2 || moved(got[0]) != "takes requests from pool all: other.test" || moved(got[1]) != "leaves requests to pool all: a.test" {
		t.Errorf("an update: %v", got)
	}
}

// TestPoolWithoutSize checks that only a new pool that runs nothing by omission is rejected.
func TestPoolWithoutSize(t *testing.T) {
	c := newCluster(t, 1)
	isRejected := func(change func(*pb.Pool), isDryRun bool) bool {
		p := webPool()
		p.Min, p.Desired = 0, nil
		change(p)
		reqs := wants(p)
		reqs[0].ValidateOnly = isDryRun
		_, err := c.nodes[0].applyAll(t, reqs...)
		return err != nil && strings.Contains(err.Error(), "would run nothing")
	}
	unchanged := func(*pb.Pool) {}
	for _, step := range []struct {
		name           string
		change         func(*pb.Pool)
		isDryRun, want bool
	}{
		{"min 1", func(p *pb.Pool) { p.Min = 1 }, true, false},
		{"desired 0", func(p *pb.Pool) { p.Desired = proto.Int32(0) }, true, false},
		{"a dry run", unchanged, true, true},
		{"not created", unchanged, false, true},
		{"created", func(p *pb.Pool) { p.Desired = proto.Int32(0) }, false, false},
		{"applied again", unchanged, false, false},
	} {
		if got := isRejected(step.change, step.isDryRun); got != step.want {
			t.Errorf("%s: rejected is %t, want %t", step.name, got, step.want)
		}
	}
}
