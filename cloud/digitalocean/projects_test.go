package digitalocean

import (
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/openapitest"
	"github.com/doproxy/doproxy/inventory"
)

// TestProjectsAndPendingFirewalls checks the leader's requests, and the simulator's responses, against DigitalOcean's OpenAPI document.
func TestProjectsAndPendingFirewalls(t *testing.T) {
	sim := newSimulator(t, dosim.Options{FirewallDelay: time.Hour, LimitedTokens: map[string][]string{
		"launch": slices.Concat(LeastScopes(), LaunchScopes()), "least": LeastScopes(),
	}}, openapitest.AllowRefused())
	a, full := &Account{sim.client("c1", "launch")}, sim.client("c1", dosim.DefaultToken)
	ctx, must := t.Context(), func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d, err := a.CreateDroplet(ctx, "lb", inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64"})
	must(err)
	address, err := a.Reserve(ctx, d.ID)
	must(err)
	p, _, err := full.api.Projects.Create(ctx, &godo.CreateProjectRequest{Name: "shop", Purpose: "IoT", Environment: "Production"})
	must(err)
	must(a.MoveToProject(ctx, "shop", []int64{d.ID}))
	if ip, _, err := full.api.ReservedIPs.Get(ctx, address.String()); err != nil || ip.ProjectID != p.ID {
		t.Errorf("the reserved IP did not follow its droplet: %v, %v", ip, err)
	}
	if a.MoveToProject(ctx, p.ID, []int64{1}) == nil {
		t.Error("an unknown droplet counts as moved")
	}
	if fault, err := sim.client("c1", "least").CheckProject(ctx, "shop"); fault == "" {
		t.Errorf("a missing scope is not a fault: %v", err)
	}

	f := Firewall{Name: "web", Tag: "web"}
	must(a.CreateTag(ctx, f.Tag))
	must(a.TagDroplets(ctx, f.Tag, []int64{d.ID}))
	for port := range 48 {
		f.Rules = append(f.Rules, FirewallRule{Protocol: "tcp", Ports: strconv.Itoa(port + 1), FromTag: f.Tag})
	}
	if err := a.SetFirewall(ctx, f); !IsRefused(err, http.StatusUnprocessableEntity) {
		t.Errorf("51 rules: %v", err)
	}
	f.Rules = f.Rules[1:]
	must(a.SetFirewall(ctx, f))
	for _, isPending := range []bool{true, false} {
		if all, err := a.Firewalls(ctx); err != nil || all[0].IsPending != isPending {
			t.Errorf("%+v, %v; want pending: %v", all, err, isPending)
		}
		must(a.UntagDroplets(ctx, f.Tag, []int64{d.ID}))
	}
}
