package server_test

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestDryRunForesees: a dry run says what DigitalOcean would refuse, of the template that is asked about. If DigitalOcean cannot be
// asked, it says what the leader knows of the present template.
func TestDryRunForesees(t *testing.T) {
	c := newCluster(t, 0)
	var outage error
	c.options.Preflight = func(_ context.Context, _ *inventory.State, pools ...*inventory.Pool) (all []inventory.Condition, err error) {
		for _, p := range pools {
			if p.Template.Image == "gone" {
				all = append(all, inventory.Condition{Key: "now", Type: condition.TemplateUnusable, Pool: p.Name, Message: "gone is gone"})
			}
		}
		return all, outage
	}
	c.nodes = append(c.nodes, c.start("lb1"))
	c.apply(webPool())

	keys := func(f *pb.Forecast) (all string) {
		for _, condition := range f.GetConditions() {
			all += condition.GetKey() + " "
		}
		return all
	}
	apply := func(image string) string {
		t.Helper()
		p := webPool()
		p.Template.Image = image
		reqs := wants(p)
		reqs[0].ValidateOnly = true
		return keys(must(c.nodes[0].applyAll(t, reqs...))[0].GetPool().GetForecast())
	}
	if got := apply("gone") + apply("debian-12-x64"); got != "now " {
		t.Errorf("of a template to come: %q", got)
	}
	outage = errors.New("no answer")
	c.tell(&inventory.Report{Conditions: []inventory.Condition{
		{Key: "reported", Type: condition.TemplateUnusable, Pool: "web"}, {Key: "another", Type: condition.TemplateUnusable, Pool: "api"},
	}})
	if got := apply("gone"); got != "" {
		t.Errorf("nobody knows of a template to come: %q", got)
	}
	scale := &pb.ScalePoolRequest{Name: "pools/web", Target: &pb.ScalePoolRequest_Delta{Delta: 1}, ValidateOnly: true}
	if got := keys(must(c.nodes[0].pools.ScalePool(t.Context(), scale)).GetForecast()); got != "reported " {
		t.Errorf("of the present template: %q", got)
	}
	stream := must(c.nodes[0].drops.CreateDroplets(t.Context(), &pb.CreateDropletsRequest{Count: 1, ValidateOnly: true}))
	if got := keys(proto.CloneOf(must(stream.Recv())).GetForecast()); got != "reported " {
		t.Errorf("of a create: %q", got)
	}
}
