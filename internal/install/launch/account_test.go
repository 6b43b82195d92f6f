package launch

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func poolOf(image string) string {
	return "pools: [{name: web, min: 2, template: {region: nyc3, size: s-1vcpu-1gb, image: " + image + "}}]"
}

func (w *world) fault(f dosim.Fault) {
	w.t.Helper()
	if _, err := w.sim.SetFault(w.t.Context(), f); err != nil {
		w.t.Fatal(err)
	}
}

// TestWithdrawnImages: an image that the user named is rejected with current ones. One that launch chose is replaced.
func TestWithdrawnImages(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.refuses(cli.ExitRefused, []string{"--region", "nyc3", "--yes", "--image", "debian-12-x64", w.file("")}, "--image", "debian-13-x64")
	w.refuses(cli.ExitRefused, []string{"--yes", w.file(poolOf("debian-12-x64"))}, "pool web: template.image", "debian-13-x64")

	w.must("--region", "nyc3", "--yes", "--nodes", "1", w.file(""))
	w.editRecord(func(r *record) { r.Image = "debian-12-x64" })
	if out, errs := w.must("--yes", "--nodes", "3"); !strings.Contains(out, "debian-13-x64") || !strings.Contains(errs, "debian-12-x64") {
		t.Errorf("adding to a cluster of a withdrawn image: %s%s", out, errs)
	}

	w = newWorld(t, dosim.Options{WithdrawnImages: []string{"debian-13-x64"}})
	w.fault(dosim.Fault{Kind: dosim.FaultEdit, Path: "/v2/images", Set: map[string]any{
		"images": []map[string]any{
			{"id": 1, "slug": "debian-9-x64", "status": "available", "regions": []string{"nyc3"}},
			{"id": 2, "slug": "debian-14-x64", "status": "available", "regions": []string{"nyc3"}},
			{"id": 3, "slug": "debian-15-x64", "status": "available", "regions": []string{"fra1"}},
		},
		"meta.total": 3,
	}})
	if _, errs, _ := w.run(t.Context(), "--region", "nyc3", "--dry-run", w.file("")); !strings.Contains(errs, "get debian-14-x64") {
		t.Errorf("without the default image: %s", errs)
	}
}

func (w *world) firewall() *godo.Firewall {
	w.t.Helper()
	var all struct{ Firewalls []*godo.Firewall }
	if err := json.Unmarshal(w.call(http.MethodGet, "firewalls", nil), &all); err != nil || len(all.Firewalls) != 1 {
		w.t.Fatal(all, err)
	}
	return all.Firewalls[0]
}

// TestOthersFirewallRulesStay changes the admin networks and ports of a firewall that a user has edited.
func TestOthersFirewallRulesStay(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.must("--region", "nyc3", "--yes", "--nodes", "1", w.file(""))
	w.create("bastion", "ci", "ops")
	droplets, err := w.sim.Droplets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	rule := func(ports string, action godo.FirewallRuleAction, sources godo.Sources) godo.InboundRule {
		return godo.InboundRule{Protocol: "tcp", PortRange: ports, Action: action, Sources: &sources}
	}
	theirs := []godo.InboundRule{
		rule("22", "deny", godo.Sources{Addresses: []string{"203.0.113.0/24"}}),
		rule("1883", "deny", godo.Sources{Addresses: []string{"203.0.113.0/24"}}),
		rule("22", "allow", godo.Sources{Addresses: []string{"192.0.2.7"}}),
		rule("22", "allow", godo.Sources{Tags: []string{"ci", "ops"}}),
		rule("9100", "allow", godo.Sources{DropletIDs: []int{droplets[1].ID}, LoadBalancerUIDs: []string{"4de7ac8b"}, KubernetesIDs: []string{"41b7"}}),
	}
	f := w.firewall()
	f.InboundRules[1].Sources.DropletIDs = []int{droplets[1].ID} // added to launch's rule for the API
	w.call(http.MethodPut, "firewalls/"+f.ID, godo.FirewallRequest{
		Name: f.Name, Tags: append(f.Tags, "ci"), DropletIDs: []int{droplets[1].ID}, InboundRules: slices.Concat(theirs, f.InboundRules),
		OutboundRules: []godo.OutboundRule{{Protocol: "tcp", PortRange: "25", Action: "deny", Destinations: &godo.Destinations{Addresses: anywhere}}},
	})
	before := w.firewall()
	for _, network := range []string{"198.51.100.0/24", "198.51.100.128/25"} {
		_, errs := w.must("--yes", "--nodes", "1", "--admin-from", network, w.file(`haproxy: {bind: [":80", ":1883"]}`))
		if !strings.Contains(errs, "must include this machine's public address") {
			t.Errorf("there is no warning of a lockout: %s", errs)
		}
		want, got := *before, w.firewall()
		want.InboundRules = slices.Concat(theirs, before.InboundRules[len(theirs)+2:], []godo.InboundRule{
			rule("22", "allow", godo.Sources{Addresses: []string{network}}),
			rule("7475", "allow", godo.Sources{Addresses: []string{network}, DropletIDs: []int{droplets[1].ID}}),
			rule("1883", "allow", godo.Sources{Addresses: anywhere}),
		})
		for _, f := range []*godo.Firewall{&want, got} {
			slices.SortFunc(f.InboundRules, func(a, b godo.InboundRule) int { return strings.Compare(godo.Stringify(a), godo.Stringify(b)) })
		}
		if !reflect.DeepEqual(got, &want) {
			t.Errorf("the firewall is\n%v\nwant\n%v", got, want)
		}
		if !strings.Contains(errs, "192.0.2.7") {
			t.Errorf("the other rule for SSH is not named: %s", errs)
		}
	}
	if _, errs := w.must("--undo", "--yes"); !strings.Contains(errs, "firewall doproxy-lb") || len(w.account()["firewalls"]) != 1 {
		t.Errorf("a firewall that protects other droplets must stay, and be named: %s", errs)
	}
}

// TestNewResourcesAreNotFound launches and removes a cluster while DigitalOcean returns 404 for whatever was just created.
func TestNewResourcesAreNotFound(t *testing.T) {
	w := newWorld(t, dosim.Options{GetLag: 300 * time.Millisecond, ListLag: 50 * time.Millisecond})
	w.times.poll = 30 * time.Millisecond
	before := w.account()
	w.must("--region", "nyc3", "--yes", w.file(""))
	checkMade(t, w)
	w.must("--yes", "--nodes", "4")
	w.must("--undo", "--yes")
	if after := w.account(); !reflect.DeepEqual(after, before) {
		t.Errorf("after an undo the account has %v", after)
	}
}

// TestDropletLimit: the plan checks the limit if the token may read it. Otherwise the first rejection ends the launch.
//
//test:race
func TestDropletLimit(t *testing.T) {
	const limited, fix = "limited-token", "request a higher limit"
	w := newWorld(t, dosim.Options{DropletLimit: 4, LimitedTokens: map[string][]string{
		limited: scopesWithout("account:read"),
	}})
	file := w.file(poolOf("debian-13-x64"))
	w.refuses(cli.ExitRefused, []string{"--dry-run", file}, "needs 5", "limit is 4", "droplet limit of at least 6")

	w.token = limited
	w.shell.pools = []*doproxyv1.Pool{{Name: "pools/web", Desired: new(int32(2)), Serving: 1, CreateBackoff: &doproxyv1.CreateBackoff{
		Message: "creating this/these droplet(s) will exceed your droplet limit", Failures: 1,
	}}}
	if _, errs, code := w.run(t.Context(), "--yes", file); code != cli.ExitRefused || !strings.Contains(errs, fix) {
		t.Errorf("a pool's droplet is rejected: exit code %d, %s", code, errs)
	}
	w.must("--yes", file) // the pool retries

	if err := w.sim.NextCreates(t.Context(), 1, dosim.Behaviour{NeverBoot: true}); err != nil {
		t.Fatal(err)
	}
	if _, errs, code := w.run(t.Context(), "--yes", "--nodes", "5"); code != cli.ExitRefused || !strings.Contains(errs, fix) {
		t.Errorf("a load balancer is rejected while another boots: exit code %d, %s", code, errs)
	}
}

// TestRateLimit: booting droplets are polled by one list, and launch and undo wait as long as a 429 says.
func TestRateLimit(t *testing.T) {
	w := newWorld(t, dosim.Options{BootDelay: 500 * time.Millisecond, DeleteDelay: 200 * time.Millisecond})
	w.times.poll = 50 * time.Millisecond
	before, began := w.account(), time.Now()
	w.must("--region", "nyc3", "--yes", "--nodes", "5", w.file(""))
	w.must("--undo", "--yes")
	polls := int(time.Since(began) / w.times.poll)
	calls, err := w.sim.Calls(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if n := calls.Of("GET", "/v2/droplets") + calls.Of("GET", "/v2/droplets/{droplet_id}"); n > polls+15 {
		t.Errorf("%d requests for droplets in %d poll intervals", n, polls)
	}

	w.throttle("POST /v2/droplets", "DELETE /v2/firewalls")
	if _, errs := w.must("--region", "nyc3", "--yes", w.file("")); !strings.Contains(errs, "rate limit") {
		t.Errorf("the wait is not explained: %s", errs)
	}
	w.must("--undo", "--yes")
	if after := w.account(); !reflect.DeepEqual(after, before) {
		t.Errorf("after an undo the account has %v", after)
	}
}
