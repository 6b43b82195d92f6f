package launch

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (f *fakeDroplets) ImportDroplets(_ context.Context, req *pb.ImportDropletsRequest) (*pb.ImportDropletsResponse, error) {
	if err := f.s.w.happens("import"); err != nil {
		return nil, err
	}
	f.s.edit(func() { f.s.imported = append(f.s.imported, req.GetIds()...) })
	return &pb.ImportDropletsResponse{Pool: &pb.Pool{Name: req.GetParent()}}, nil
}

// scriptFile writes the script's doproxy.yml for a region, and an inventory of all droplets in the account followed by more.
func (w *world) scriptFile(region, more string) (path string, ids []int64) {
	w.t.Helper()
	droplets, err := w.sim.Droplets(w.t.Context())
	var text strings.Builder
	for _, d := range droplets {
		ids = append(ids, int64(d.ID))
		fmt.Fprintln(&text, d.ID)
	}
	if err := errors.Join(err, os.WriteFile(filepath.Join(w.home, "inventory"), []byte(text.String()+more), 0o600)); err != nil {
		w.t.Fatal(err)
	}
	return w.file("inventory_file: inventory\n" +
		"droplet_options: {hostname_prefix: app, region: " + region + ", size: s-1vcpu-1gb, image: debian-13-x64}\n"), ids
}

func wantParts(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, want := range parts {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %q in it", got, want)
		}
	}
}

func TestLaunchImportsInventory(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.create("app-0")
	w.create("app-0")
	file, ids := w.scriptFile("nyc3", "")

	out, errs := w.must("--dry-run", file)
	wantParts(t, out, "2 droplets of inventory into pool web")
	if strings.Contains(errs, "creates no droplets") {
		t.Errorf("got %s, want no warning of an empty pool", errs)
	}

	out, _ = w.must("--yes", "--nodes", "1", file)
	wantParts(t, out, "Test the new address", "DNS", "doproxy --context doproxy droplet close")
	droplets, err := w.sim.Droplets(t.Context())
	if err != nil || !slices.ContainsFunc(droplets, func(d dosim.DropletView) bool { return d.Name == "app-1" }) {
		t.Errorf("got %v and %v, want a namesake renamed to app-1", droplets, err)
	}
	w.editRecord(func(r *record) {
		if r.VPC == "" {
			t.Error("got no VPC for the load balancers, want that of the droplets")
		}
	})

	w.delete(int(ids[1])) // the inventory is outdated from now on
	out, _ = w.must("--nodes", "1", file)
	wantParts(t, out, "Nothing to create", "droplet close")
	if diff := cmp.Diff(ids, w.shell.imported); diff != "" {
		t.Errorf("imports after two launches (-want +got):\n%s", diff)
	}
}

func TestLaunchBuysNothingForInventoryThatItCannotImport(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.create("app-0")
	refuses := func(code int, region, more, want string, flags ...string) {
		t.Helper()
		file, _ := w.scriptFile(region, more)
		w.refuses(code, append(flags, "--yes", file), want)
	}
	refuses(cli.ExitRefused, "nyc3", "99\n", "droplet 99 of inventory_file")
	refuses(cli.ExitUsage, "nyc3", "x\n", "is not a droplet ID")
	refuses(cli.ExitUsage, "fra1", "", "droplets are in nyc3")
	refuses(cli.ExitUsage, "nyc3", "", "choose --region nyc3 --vpc ", "--region", "fra1")
	w.scriptFile("nyc3", "")
	w.refuses(cli.ExitUsage, []string{"--yes", "--region", "nyc3", w.file("inventory_file: inventory\n")}, "belong to no pool")

	w.call(http.MethodPost, "droplets", map[string]any{"name": "app-1", "region": "fra1", "size": "s-1vcpu-1gb", "image": "debian-13-x64"})
	refuses(cli.ExitRefused, "nyc3", "", "several VPCs")
	w.create("app-2", "doproxy:01OTHER")
	refuses(cli.ExitRefused, "nyc3", "", "the tag of another cluster")
}

// TestFirstNodeAcceptsEmptyPool applies the file that launch sends to the first node, as `doproxy setup` does.
func TestFirstNodeAcceptsEmptyPool(t *testing.T) {
	const template = "region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64"
	for _, text := range []string{
		"droplet_options: {hostname_prefix: app, " + template + "}",
		"pools: [{name: web, min: 0, template: {" + template + "}}]",
	} {
		runFirstLaunch(t, "limits: {droplets: 9}", dosim.Behaviour{}, func(l *firstLaunch) {
			l.Doproxy("pool", "delete", "web", "--yes")
			l.edit(l.text, text)
			shared, err := config.LoadShared(l.in.file)
			l.check(err)
			sent, err := shared.YAML(nil)
			l.check(err)
			l.edit(l.text, string(sent))
			l.Doproxy("apply", "--yes", "--no-wait", "-f", l.in.file)
		})
	}
}

// TestResumedImportReopensNothing repeats the request of an unfinished launch against a real agent.
func TestResumedImportReopensNothing(t *testing.T) {
	const pool = "pools: [{name: web, desired: 0, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}, backend: {port: 8080}}]"
	runFirstLaunch(t, pool, dosim.Behaviour{}, func(l *firstLaunch) {
		ids := []int64{int64(l.CreateServer("app-0").ID)}
		launch := func(want ...string) {
			l.T().Helper()
			l.check(l.in.requestImport(l.Context(), l.Nodes[0], ids))
			l.rerun("1 of 1 droplets serving", "already served")
			open, err := l.in.listOpen(l.Context(), l.Nodes[0], ids)
			l.check(err)
			if diff := cmp.Diff(want, open); diff != "" {
				l.T().Errorf("open droplets (-want +got):\n%s", diff)
			}
		}
		launch("app-0")
		launch("app-0")
		l.Doproxy("droplet", "close")
		launch()

		_, err := l.in.listOpen(l.Context(), l.Nodes[0], []int64{99})
		wantParts(l.T(), fmt.Sprint(err), "droplet 99 was not imported")
	})
}
