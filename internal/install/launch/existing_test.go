package launch

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

// launched returns a world with a cluster whose pool has a droplet, and the cluster's address.
func launched(t *testing.T, args ...string) (w *world, address string) {
	t.Helper()
	w = newWorld(t, dosim.Options{})
	w.must(append(args, "--region", "nyc3", "--yes", w.file(""))...)
	w.create("web-1", "doproxy:"+testUID, "doproxy-pool:web")
	return w, w.account()["reserved_ips"][0]
}

// checkNoUndoAdvice fails if a message advises the command that releases the site's address.
func checkNoUndoAdvice(t *testing.T, message string) {
	t.Helper()
	if strings.Contains(message, "--undo") || strings.Contains(message, "cluster delete") {
		t.Errorf("it advises --undo:\n%s", message)
	}
}

// TestUndoWithoutFolder finds the cluster at DigitalOcean, leaves another cluster alone, and names what stays.
func TestUndoWithoutFolder(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.create("api-1", "doproxy:OTHER", "doproxy-pool:api")
	w.call(http.MethodPost, "reserved_ips", map[string]string{"region": "nyc3"})
	before := w.account()
	w.must("--region", "nyc3", "--yes", w.file(""))
	w.create("web-1", "doproxy:"+testUID, "doproxy-pool:web")
	w.home = t.TempDir()

	out, errs := w.must("--undo", "--yes", w.file(""))
	if strings.Contains(out, "doproxy is removed") || !strings.Contains(errs, "web-1") || !strings.Contains(errs, "--delete-pools") {
		t.Errorf("a droplet that may be protected stays: %s%s", out, errs)
	}
	have := w.account()
	if !slices.Equal(have["droplets"], []string{"api-1", "web-1"}) || !slices.Equal(have["reserved_ips"], before["reserved_ips"]) ||
		len(have["ssh_keys"])+len(have["firewalls"]) > 0 {
		t.Errorf("after an undo the account has %v", have)
	}
	w.must("--undo", "--yes", "--delete-pools", w.file(""))
	if after := w.account(); !reflect.DeepEqual(after, before) {
		t.Errorf("after an undo with the pools the account has %v", after)
	}
}

// deleteMarkers makes the cluster look like one that was launched by a version without marker tags.
func (w *world) deleteMarkers() {
	for _, tag := range w.account()["tags"] {
		if strings.HasPrefix(tag, tagOf(defaultName)+":") {
			w.call(http.MethodDelete, "tags/"+tag, nil)
		}
	}
}

// TestUndoWithoutFolderOrMarkers removes nothing that may be another's, and names it.
func TestUndoWithoutFolderOrMarkers(t *testing.T) {
	w, address := launched(t)
	w.deleteMarkers()
	w.home = t.TempDir()
	out, errs := w.must("--undo", "--yes", "--delete-pools", w.file(""))
	if strings.Contains(out, "doproxy is removed") || !strings.Contains(errs, address) || !strings.Contains(errs, "doproxy:"+testUID) {
		t.Errorf("what stays is not named: %s%s", out, errs)
	}
	if have := w.account(); !slices.Equal(have["droplets"], []string{"web-1"}) || len(have["reserved_ips"]) != 1 || len(have["ssh_keys"]) > 0 {
		t.Errorf("after an undo the account has %v", have)
	}
}

// TestUndoKeepsAddressInUse: an address that was moved to another droplet is that one's now.
func TestUndoKeepsAddressInUse(t *testing.T) {
	w, address := launched(t)
	w.create("successor")
	droplets, err := w.sim.Droplets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w.call(http.MethodPost, "reserved_ips/"+address+"/actions", map[string]any{"type": "assign", "droplet_id": droplets[len(droplets)-1].ID})
	if _, errs := w.must("--undo", "--yes"); !strings.Contains(errs, address) || len(w.account()["reserved_ips"]) != 1 {
		t.Errorf("the address must stay, and be named: %s", errs)
	}
}

// The list that the plan is made from does not show the move yet.
func TestUndoKeepsAddressThatHasJustMoved(t *testing.T) {
	w, address := launched(t)
	w.create("successor")
	droplets, err := w.sim.Droplets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w.call(http.MethodPost, "reserved_ips/"+address+"/actions", map[string]any{"type": "assign", "droplet_id": droplets[len(droplets)-1].ID})
	previous := map[string]any{"reserved_ips.*.droplet.id": droplets[0].ID}
	w.fault(dosim.Fault{Kind: dosim.FaultEdit, Method: http.MethodGet, Path: "/v2/reserved_ips", Set: previous, Count: 1})

	_, errs := w.must("--undo", "--yes")
	if got := w.account()["reserved_ips"]; len(got) != 1 {
		t.Errorf("got the reserved IPs %v, want %s:\n%s", got, address, errs)
	}
}

// TestLaunchWithoutFolder recognises the cluster of its name, by whatever is left of it.
func TestLaunchWithoutFolder(t *testing.T) {
	for _, hasMarkers := range []bool{true, false} {
		w, _ := launched(t)
		if !hasMarkers {
			w.deleteMarkers()
		}
		w.home = t.TempDir()
		args := []string{"--region", "nyc3", "--yes", w.file("")}
		for _, lost := range [][]string{nil, {"doproxy-lb-1"}, {"doproxy-lb-2", "doproxy-lb-3"}} {
			w.deleteNamed(lost...)
			checkNoUndoAdvice(t, w.refuses(cli.ExitRefused, args, "already exists", "--name"))
		}
	}
}

// TestLaunchReusesAddress: when only the reserved IP of a cluster is left, a new cluster of its name gets it.
func TestLaunchReusesAddress(t *testing.T) {
	w, address := launched(t)
	w.deleteNamed(w.account()["droplets"]...)
	w.home = t.TempDir()
	if out, _ := w.must("--region", "nyc3", "--yes", w.file("")); !strings.Contains(out, "http://"+address+"/") || len(w.account()["reserved_ips"]) != 1 {
		t.Errorf("the account has %v after: %s", w.account(), out)
	}
}

// TestLostQuorum recovers the store on the survivor with the latest log, and replaces the lost load balancers.
//
//test:race
func TestLostQuorum(t *testing.T) {
	w, address := launched(t, "--nodes", "5")
	w.deleteNamed("doproxy-lb-1", "doproxy-lb-2", "doproxy-lb-4")
	w.shell.hasNoLeader = true
	w.shell.staleLeads = 1
	for _, m := range w.shell.machines {
		if m.name == "doproxy-lb-5" {
			m.index = 7
		}
	}
	if out, _ := w.must("--dry-run"); !strings.Contains(out, "recover") {
		t.Errorf("the plan: %s", out)
	}
	if w.refuses(cli.ExitUsage, nil, "--yes"); w.shell.recovered != "" {
		t.Fatal("it recovers without asking")
	}
	out, _ := w.must("--yes")
	if w.shell.recovered != "doproxy-lb-5" || w.shell.rejoined != 1 || w.shell.founded != 1 || !strings.Contains(out, address) {
		t.Errorf("recovered on %q, %d joined again, %d clusters: %s", w.shell.recovered, w.shell.rejoined, w.shell.founded, out)
	}
	if w.must(); w.shell.rejoined != 1 {
		t.Error("a member joins again in every run")
	}
}

// TestNoRecovery: what launch cannot repair safely is said before anything is created, and never with advice that releases the address.
func TestNoRecovery(t *testing.T) {
	w, address := launched(t)
	w.shell.hasNoLeader = true
	w.deleteNamed("doproxy-lb-1")
	checkNoUndoAdvice(t, w.refuses(cli.ExitRefused, []string{"--yes"}, "#the-store-has-no-leader"))

	w.power("power_off", "doproxy-lb-2", "doproxy-lb-3")
	checkNoUndoAdvice(t, w.refuses(cli.ExitRefused, []string{"--yes"}, "doproxy-lb-2", "power them on", "--backup"))

	w.deleteNamed("doproxy-lb-2", "doproxy-lb-3", "web-1") // as it looks with the token of another account
	checkNoUndoAdvice(t, w.refuses(cli.ExitRefused, []string{"--yes"}, "#all-load-balancers-are-lost", testUID, address))
	if w.shell.recovered != "" {
		t.Errorf("recovered on %s", w.shell.recovered)
	}
}

// power runs a power action on droplets.
func (w *world) power(action string, names ...string) {
	w.t.Helper()
	droplets, err := w.sim.Droplets(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	for _, d := range droplets {
		if slices.Contains(names, d.Name) {
			w.call(http.MethodPost, fmt.Sprint("droplets/", d.ID, "/actions"), map[string]string{"type": action})
		}
	}
}

// TestPoweredOffMajority recovers only once the other members are off, and gives up if one is powered on before it is deleted.
func TestPoweredOffMajority(t *testing.T) {
	w, _ := launched(t)
	w.shell.hasNoLeader = true
	w.power("power_off", "doproxy-lb-1")
	for _, m := range w.shell.machines {
		if m.name == "doproxy-lb-2" {
			m.isMember = false // its agent does not respond
			w.refuses(cli.ExitRefused, []string{"--yes"}, "no response from doproxy-lb-2")
			m.isMember = true
		}
	}
	w.power("power_off", "doproxy-lb-2")
	powerOn := sync.OnceFunc(func() { w.power("power_on", "doproxy-lb-2") })
	w.mu.Lock()
	w.event = func(what string) error {
		if what == "before doproxy-lb-3: trap" {
			powerOn()
		}
		return nil
	}
	w.mu.Unlock()
	if w.refuses(cli.ExitRefused, []string{"--yes"}, "doproxy-lb-2 was powered on"); w.shell.recovered != "" {
		t.Fatal("it recovers beside a running member")
	}
	w.power("power_off", "doproxy-lb-2")
	out, _ := w.must("--yes")
	if w.shell.recovered != "doproxy-lb-3" || len(w.account()["droplets"]) != 4 || !strings.Contains(out, "doproxy-lb-1 and its disk") {
		t.Errorf("recovered on %q, and the account has %v: %s", w.shell.recovered, w.account(), out)
	}
}

// TestBackupPlan checks when --backup is rejected, ignored and used.
func TestBackupPlan(t *testing.T) {
	w, _ := launched(t)
	const settings = "load_balancers: {count: 5, size: s-2vcpu-4gb}\n"
	args := []string{"--yes", "--backup", w.file(settings + "backup: {uid: " + testUID + "}"), w.file("")}
	w.refuses(cli.ExitUsage, []string{"--yes", "--backup", w.file(settings)}, "is not a backup")
	w.refuses(cli.ExitRefused, []string{"--yes", "--backup", w.file(settings + "backup: {uid: OTHER}")}, "OTHER")
	w.refuses(cli.ExitOK, args, "--backup is not used")

	w.home = t.TempDir()
	w.refuses(cli.ExitRefused, args, "already exists")
	w.power("power_off", made["droplets"]...)
	for _, deleted := range [][]string{nil, w.account()["droplets"]} {
		w.deleteNamed(deleted...)
		out, _ := w.must(append(args, "--dry-run")...)
		if !strings.Contains(out, "doproxy-lb-5 (s-2vcpu-4gb") || strings.Contains(out, "reserved IP") {
			t.Errorf("the plan: %s", out)
		}
	}
	if files, _ := os.ReadDir(w.home); len(files) > 0 {
		t.Errorf("a dry run wrote %v", files)
	}
}

// TestAllLost: new load balancers adopt the cluster and keep its address, also if the first attempt fails.
func TestAllLost(t *testing.T) {
	w, address := launched(t)
	w.deleteNamed("doproxy-lb-1", "doproxy-lb-2", "doproxy-lb-3")
	w.refuses(cli.ExitUsage, nil, "--yes")
	w.shell.wasLost, w.shell.rebuildErr = true, errors.New("no response")
	if _, _, exit := w.run(t.Context(), "--yes"); exit == cli.ExitOK {
		t.Fatal("it succeeds without a rebuild")
	}
	w.shell.rebuildErr = nil
	out, _ := w.must("--yes")
	if !strings.Contains(out, "restore -f") || !strings.Contains(out, address) || w.shell.founded != 2 || len(w.account()["reserved_ips"]) != 1 {
		t.Errorf("%d clusters were begun, and the account has %v: %s", w.shell.founded, w.account(), out)
	}
	if out, _ := w.must(); strings.Contains(out, "restore -f") {
		t.Errorf("the next run rebuilds again: %s", out)
	}
}

// TestFailureOfExistingCluster: only a cluster that has never served is offered for removal.
func TestFailureOfExistingCluster(t *testing.T) {
	w, _ := launched(t)
	w.fault(dosim.Fault{Kind: dosim.FaultCapacity, Method: http.MethodPost, Path: "/v2/droplets"})
	checkNoUndoAdvice(t, w.refuses(cli.ExitRefused, []string{"--yes", "--nodes", "5"}, "not available"))
}

// TestUntaggedIsNotLost: load balancers without their tag are cut off by the firewall, and may still be a majority among themselves.
func TestUntaggedIsNotLost(t *testing.T) {
	w, _ := launched(t)
	droplets, err := w.sim.Droplets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range droplets[:2] {
		w.call(http.MethodDelete, "tags/"+tagOf(defaultName)+"/resources", map[string]any{
			"resources": []map[string]string{{"resource_id": strconv.Itoa(d.ID), "resource_type": "droplet"}},
		})
	}
	w.shell.hasNoLeader = true
	w.refuses(cli.ExitRefused, []string{"--yes"}, droplets[0].Name, "tag "+tagOf(defaultName))
}
