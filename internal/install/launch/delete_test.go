package launch

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestClusterDelete checks that only a confirmed command that names the cluster deletes it.
//
//test:race
func TestClusterDelete(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.must("--region", "nyc3", "--nodes", "1", "--yes", w.file(""))
	withoutShop := w.account()
	w.must("--name", "shop", "--region", "nyc3", "--nodes", "1", "--yes", w.file(""))
	withShop := w.account()
	for _, c := range []struct {
		args  string
		fails bool
		want  map[string][]string
	}{{"--yes", true, withShop}, {"shop", true, withShop}, {"shop --dry-run", false, withShop}, {"shop --yes", false, withoutShop}} {
		out, errs, code := w.doproxy(t.Context(), strings.Fields("cluster delete "+c.args)...)
		if have := w.account(); (code != 0) != c.fails || !reflect.DeepEqual(have, c.want) {
			t.Fatalf("cluster delete %s: exit code %d, and the account has %v\n%s%s", c.args, code, have, out, errs)
		}
	}
}

// TestClusterDeleteInAnotherAccount checks that the token of another team neither counts as success nor costs the cluster's keys.
func TestClusterDeleteInAnotherAccount(t *testing.T) {
	for name, edit := range map[string]func(*record){
		"running":            func(*record) {},
		"interrupted launch": func(r *record) { r.UID = "" },
		"interrupted delete": func(r *record) { r.IsUndone = true },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, dosim.Options{})
			w.must("--region", "nyc3", "--nodes", "1", "--yes", w.file(""))
			other := newWorld(t, dosim.Options{})
			other.home = w.home
			w.editRecord(edit)
			w.editRecord(func(r *record) { r.URL = other.sim.URL + "/" })

			out, errs, code := other.doproxy(t.Context(), "cluster", "delete", defaultName, "--yes")
			if code == 0 || !strings.Contains(errs, "team") {
				t.Fatalf("got exit code %d and:\n%s%s\nwant an error about the token's team", code, out, errs)
			}

			w.editRecord(func(r *record) { r.URL = w.sim.URL + "/" })
			out, errs, _ = w.doproxy(t.Context(), "cluster", "delete", defaultName, "--yes")
			if want := "doproxy is removed."; !strings.Contains(out, want) {
				t.Errorf("with the right token, got:\n%s%s\nwant %q", out, errs, want)
			}
		})
	}
}

// TestNamesakeInAnotherAccount uses the token of a team that has a cluster of the same name, while SSH still reaches the recorded one.
func TestNamesakeInAnotherAccount(t *testing.T) {
	for name, edit := range map[string]func(*record){
		"running":            func(*record) {},
		"interrupted launch": func(r *record) { r.UID = "" },
		"interrupted delete": func(r *record) { r.IsEmptied = true },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, dosim.Options{})
			w.must("--region", "nyc3", "--nodes", "1", "--yes", w.file(""))
			other := newWorld(t, dosim.Options{})
			other.create("unrelated") // both simulators start with the same droplet ID
			other.deleteNamed("unrelated")
			other.create(defaultName+"-lb-1", tagOf(defaultName), uidMarker(defaultName, "another"))
			w.registry = strings.TrimPrefix(other.sim.URL, "http://") // makes it reachable
			w.editRecord(edit)
			w.editRecord(func(r *record) { r.URL = other.sim.URL + "/" })
			want := other.account()

			for _, args := range [][]string{{"launch", "--program", "/bin/true", "--dry-run"}, {"cluster", "delete", defaultName, "--yes"}} {
				out, errs, code := w.doproxy(t.Context(), args...)
				if code == 0 || !strings.Contains(errs, "team") {
					t.Errorf("%v: got exit code %d and:\n%s%s\nwant an error about the token's team", args, code, out, errs)
				}
			}
			if got := other.account(); !reflect.DeepEqual(got, want) {
				t.Errorf("got %v in the other account, want %v", got, want)
			}
		})
	}
}

func TestClusterDeleteKeepsNewlyProtectedDroplet(t *testing.T) {
	interrupt := func(w *world) { w.editRecord(func(r *record) { r.IsUndone = true }) }
	for name, prepare := range map[string]func(*world){
		"after the plan":              func(w *world) { w.shell.unprotectedLists.Store(1) },
		"after an interrupted delete": interrupt,
		"unreachable after another launch": func(w *world) {
			interrupt(w)
			w.must("--yes", w.file(""))
			w.deleteNamed("doproxy-lb-1")
		},
		"unreachable after a rejected delete": func(w *world) {
			w.fault(dosim.Fault{Kind: dosim.FaultError, Status: http.StatusForbidden, Method: http.MethodDelete, Count: 1})
			w.doproxy(w.t.Context(), "cluster", "delete", defaultName, "--yes")
			w.deleteNamed("doproxy-lb-1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, dosim.Options{})
			w.must("--region", "nyc3", "--nodes", "1", "--yes", w.file(""))
			prepare(w)
			w.create("imported-1", "doproxy:"+testUID)

			if _, errs, _ := w.doproxy(t.Context(), "cluster", "delete", defaultName, "--yes"); strings.Contains(errs, "since the plan") {
				w.must("--undo", "--yes")
			}
			if got, want := w.account()["droplets"], []string{"imported-1"}; !reflect.DeepEqual(got, want) {
				t.Errorf("got the droplets %v, want %v", got, want)
			}
		})
	}
}

func TestRejectedClusterDeleteEndsItsPause(t *testing.T) {
	for name, c := range map[string]struct {
		rejected   string
		before     *pb.Pause
		wantPaused bool
	}{
		"nothing deleted":       {"doproxy-lb-1", nil, false},
		"paused by an operator": {"doproxy-lb-1", &pb.Pause{}, true},
		"partly deleted":        {"doproxy-lb-2", nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, dosim.Options{})
			w.must("--region", "nyc3", "--yes", w.file(""))
			w.shell.pause.Store(c.before)
			var path string
			w.editRecord(func(r *record) { path = fmt.Sprint("/v2/droplets/", r.Machines[c.rejected].Droplet) })
			w.fault(dosim.Fault{Kind: dosim.FaultError, Status: http.StatusForbidden, Method: http.MethodDelete, Path: path})

			_, errs, _ := w.doproxy(t.Context(), "cluster", "delete", defaultName, "--yes")
			if got := w.shell.pause.Load() != nil; got != c.wantPaused {
				t.Errorf("got paused: %t, want %t", got, c.wantPaused)
			}
			if got := strings.Contains(errs, "`doproxy --context doproxy resume`"); got != c.wantPaused {
				t.Errorf("got:\n%s\nwant advice to end the pause: %t", errs, c.wantPaused)
			}
		})
	}
}
