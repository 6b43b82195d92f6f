package launch

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
)

func (w *world) setLimits(l dosim.Limits) {
	w.t.Helper()
	if err := w.sim.SetLimits(w.t.Context(), l); err != nil {
		w.t.Fatal(err)
	}
}

// raiseDropletLimit meets a new account's limit with the tutorial's file, and raises it as launch says.
func (w *world) raiseDropletLimit(file string) {
	w.t.Helper()
	w.refuses(cli.ExitRefused, []string{"--yes", file}, "droplet limit is 3", "droplet limit of at least 7")
	w.setLimits(dosim.Limits{Droplets: 7})
}

func TestRoomForDeploy(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	server := httptest.NewServer(registrysim.New(80))
	defer server.Close()
	w.registry = server.Listener.Addr().String()
	template := "template: {container: {image: '" + w.registry + "/nginx'}}"
	web := "{name: web, min: 2, " + template + "}"

	for name, test := range map[string]struct {
		pools, nodes string
		limit        int
		want         string // the limit to ask for
	}{
		"one load balancer": {web, "1", 3, "5"},
		"a full account":    {web, "3", 5, "7"},
		"enough room":       {web, "3", 7, ""},
		"no surge":          {"{name: web, min: 2, rollout: {max_surge: 0, max_unavailable: 1}, " + template + "}", "3", 5, ""},
		"a large surge":     {"{name: web, min: 2, rollout: {max_surge: 9}, " + template + "}", "3", 5, "7"},
		"a linked pool":     {web + ", {name: jobs, min: 1, worker: true, template: {container: {from: web}}}", "3", 6, "9"},
		"a separate pool":   {web + ", {name: jobs, min: 1, worker: true, " + template + "}", "3", 6, "8"},
	} {
		w.setLimits(dosim.Limits{Droplets: test.limit})
		_, errs := w.must("--dry-run", "--nodes", test.nodes, w.file("pools: ["+test.pools+"]"))
		_, rest, _ := strings.Cut(errs, "droplet limit of at least ")
		if got, _, _ := strings.Cut(rest, " "); got != test.want {
			t.Errorf("%s: got the limit %q, want %q:\n%s", name, got, test.want, errs)
		}
	}

	for size, want := range map[string]bool{"1": false, "2": true} {
		w.setLimits(dosim.Limits{Droplets: 4})
		nodes := map[string]string{"1": "3", "2": "1"}[size]
		_, errs := w.must("--dry-run", "--nodes", nodes, w.file("pools: [{name: web, min: "+size+", "+template+"}]"))
		if got := strings.Contains(errs, "max_surge: 0"); got != want {
			t.Errorf("%s droplets: got the advice to drop the surge: %t, want %t:\n%s", size, got, want, errs)
		}
	}
}

func TestReservedIPLimit(t *testing.T) {
	w := newWorld(t, dosim.Options{}.AsNewAccount())
	for range 3 {
		w.call(http.MethodPost, "reserved_ips", map[string]string{"region": "nyc3"})
	}
	const fix = "reserved IP limit of at least 4"
	w.refuses(cli.ExitRefused, []string{"--yes", w.file(poolOf("debian-13-x64"))}, fix, "droplet limit of at least 6")
	w.refuses(cli.ExitRefused, []string{"--yes", "--region", "nyc3", w.file("")}, fix, "ingress.reserved_ips")
	w.must("--dry-run", "--region", "nyc3", w.file("ingress: {reserved_ips: ["+w.account()["reserved_ips"][0]+"]}"))

	w.setLimits(dosim.Limits{ReservedIPs: 4})
	w.must("--yes", "--region", "nyc3", "--nodes", "1", w.file(""))
	w.must("--yes", "--nodes", "3") // it has its address
}

const tierFix = "request a higher tier at https://cloud.digitalocean.com/limits"

func TestSizeAboveTier(t *testing.T) {
	w := newWorld(t, dosim.Options{}.AsNewAccount())
	w.setLimits(dosim.Limits{Droplets: 10})
	pool := w.file("pools: [{name: web, min: 2, template: {region: nyc3, size: s-8vcpu-16gb-amd, image: debian-13-x64}}]")

	w.refuses(cli.ExitRefused, []string{"--yes", pool}, "pool web: template.size: s-8vcpu-16gb-amd is above this account's tier", tierFix)
	w.refuses(cli.ExitRefused, []string{"--yes", "--size", "c-2", pool}, "--size: c-2 is above this account's tier", tierFix)

	w.setLimits(dosim.Limits{AllSizes: true})
	w.must("--dry-run", "--size", "c-2", pool)
}

// TestListedSizeAboveTier has an account whose list of sizes does not show the restriction.
func TestListedSizeAboveTier(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.fault(dosim.Fault{
		Kind: dosim.FaultError, Method: http.MethodPost, Path: "/v2/droplets", Status: http.StatusUnprocessableEntity,
		Message: "This size is currently restricted, please open a ticket to increase your account tier.",
	})

	_, errs, code := w.run(t.Context(), "--yes", "--region", "nyc3", "--size", "c-2", w.file(""))
	if code != cli.ExitRefused {
		t.Errorf("got the exit code %d, want %d", code, cli.ExitRefused)
	}
	if !strings.Contains(errs, tierFix) {
		t.Errorf("got %q, want %q in it", errs, tierFix)
	}
}
