package launch

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
)

func checkCount(t *testing.T, output, text string, want int) {
	t.Helper()
	if got := strings.Count(output, text); got != want {
		t.Errorf("got %q %d times, want %d:\n%s", text, got, want, output)
	}
}

func TestWarningsPrecedeThePurchase(t *testing.T) {
	w, images := newWorld(t, dosim.Options{}), registrysim.New(80)
	server := httptest.NewServer(images)
	defer server.Close()
	w.registry = server.Listener.Addr().String()
	file := w.file("pools:\n- {name: web, min: 1, template: {region: nyc3, container: {image: '" + w.registry + "/web', port: 80, " +
		"secrets: {PORT: '31337'}, command: [serve, $PORT]}}}\n" +
		"- {name: admin, min: 1, template: {container: {from: web, port: 81}}}")

	_, previewed := w.must("--region", "fra1", "--dry-run", file)
	unconfirmed := w.refuses(cli.ExitUsage, []string{"--region", "fra1", file})
	for _, errs := range []string{previewed, unconfirmed} {
		checkCount(t, errs, "nyc3 is unreachable from the load balancers in fra1", 1)
		checkCount(t, errs, "PORT differs from port 80", 1)
		checkCount(t, errs, "PORT differs from port 81", 1)
		checkCount(t, errs, "[sh, -c, ", 1)
		checkCount(t, errs, "`worker: true`", 1)
		checkCount(t, errs, "31337", 0)
	}
}

func TestRisksPrecedeThePurchase(t *testing.T) {
	w, images := newWorld(t, dosim.Options{}), registrysim.New(80)
	server := httptest.NewServer(images)
	defer server.Close()
	w.registry = server.Listener.Addr().String()
	images.Push(w.registry+"/web", registrysim.Image{Volumes: []string{"/data"}})
	container := "template: {region: nyc3, container: {image: '" + w.registry + "/web'"
	login := "backend: {hosts: [a.example.com], access: [{basic_auth: {a: '$2y$05$" + strings.Repeat("a", 53) + "'}}]}"

	for file, fix := range map[string]string{
		"pools: [{name: web, min: 1, " + container + "}}}]":                                           "ephemeral_data: true",
		"pools: [{name: web, ephemeral_data: true, " + container + "}}}]":                             "min: 1",
		"pools: [{name: web, min: 1, " + container + ", env: {A: b}, secrets: {A: hunter22}}}}]":      "a secret overrides A",
		poolFile("backend: {tcp_port: 6379}"):                                                         "access: [{allow:",
		poolFile(login):                                                                               "plain_http: [a.example.com]",
		poolFile(login) + "ingress: {https: {}}":                                                      "https_only: true",
		"pools: [{name: web, min: 1, " + container + ", secrets: {DB: 'sqlite3:/data/a.sqlite3'}}}}]": "SQLite database of DB",
		poolFile("autoscaling: {requests_per_second: 2}"):                                             "mode: on",
	} {
		w.refuses(cli.ExitUsage, []string{"--yes", w.file(file)}, fix)
	}
	if droplets, err := w.sim.Droplets(t.Context()); err != nil || len(droplets) > 0 {
		t.Errorf("%d droplets were created: %v", len(droplets), err)
	}

	w.must("--dry-run", w.file("pools: [{name: web, min: 0, ephemeral_data: true, "+container+"}}}]"))
	w.must("--dry-run", w.file(poolFile(strings.Replace(login, "{hosts", "{https_only: true, hosts", 1))+"ingress: {https: {}}"))
}

func TestPoolInAnotherVPC(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	var created struct{ VPC struct{ ID string } }
	if err := json.Unmarshal(w.call(http.MethodPost, "vpcs", map[string]string{"name": "own", "region": "nyc3"}), &created); err != nil {
		t.Fatal(err)
	}

	_, errs := w.must("--dry-run", "--vpc", created.VPC.ID, w.file(poolFile("")))
	checkCount(t, errs, "cannot reach each other", 1)
	_, errs = w.must("--dry-run", w.file(poolFile("")))
	checkCount(t, errs, "reach", 0)
}

// scopesWithout returns the documented scopes, except for some.
func scopesWithout(omitted ...string) []string {
	all := slices.Concat(digitalocean.LeastScopes(), digitalocean.LaunchScopes())
	return slices.DeleteFunc(all, func(scope string) bool { return slices.Contains(omitted, scope) })
}

func TestDocumentedScopesCheckTheLimit(t *testing.T) {
	w := newWorld(t, dosim.Options{DropletLimit: 3, LimitedTokens: map[string][]string{
		"documented": scopesWithout(), "older-token": scopesWithout("account:read"),
	}})
	args := []string{"--dry-run", w.file(poolFile("desired: 2"))}

	w.token = "documented"
	w.refuses(cli.ExitRefused, args, "needs 5 more droplets", "limit is 3")

	w.token = "older-token"
	_, errs := w.must(args...)
	checkCount(t, errs, "needs 5 more droplets", 1)
	checkCount(t, errs, "account:read", 1)
}

func TestContainerImageAsFlag(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	for _, image := range []string{"ghcr.io/acme/shop:v1", "nginx:1.27"} {
		errs := w.refuses(cli.ExitRefused, []string{"--region", "nyc3", "--image", image, w.file("")}, "doproxy init --image "+image)
		checkCount(t, errs, "retired", 0)
	}
}

func TestDefaultFileNeedsConfirmation(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	t.Chdir(w.home)
	if err := os.Rename(w.file(poolFile("")), "pools.yml"); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(".config/doproxy/clusters/"+defaultName, 0o700); err != nil {
		t.Fatal(err)
	}
	w.editRecord(func(r *record) { r.URL = w.sim.URL }) // for the runs that do not read the file
	const withPools = "With 1 droplet in the file's pools"

	out, _ := w.must("--dry-run")
	checkCount(t, out, withPools, 1)
	w.refuses(cli.ExitUsage, nil, "--yes")

	terminal := terminaltest.New(120)
	w.execute(t.Context(), strings.NewReader("n\n"), terminal, terminal, []string{"launch", "--program", "/bin/true", "--region", "nyc3"})
	checkCount(t, terminal.String(), withPools, 1)
	checkCount(t, terminal.String(), "Create these resources?", 1)

	w.refuses(cli.ExitUsage, []string{"--yes"}, "pools.yml is not used", "--region is missing")
	for _, args := range [][]string{{"--dry-run", "--region", "nyc3"}, {"--dry-run", "--region", "nyc3", "--yes"}} {
		out, errs := w.must(args...)
		checkCount(t, out, withPools, 0)
		checkCount(t, errs, "pools.yml is not used", 1)
	}

	w.token = "" // these end before their first request
	for _, text := range []string{"pools: 3", "digitalocean: {url: 'https://api.test/'}"} {
		if err := os.WriteFile("pools.yml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		w.refuses(cli.ExitUsage, nil, "pools.yml is not used")
	}
}
