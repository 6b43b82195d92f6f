package launch

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

const serverError = "status 500: Server was unable to give you a response."

func serverFault(method, path string) dosim.Fault {
	return dosim.Fault{Kind: dosim.FaultError, Method: method, Path: path, Message: "Server was unable to give you a response."}
}

// during runs a command line while a fault lasts. The 20th change interrupts it, so that an endless loop fails the test.
func (w *world) during(f dosim.Fault, args ...string) (errs string, code int) {
	w.t.Helper()
	ctx, cancel := context.WithCancel(w.t.Context())
	defer cancel()
	var sent atomic.Int32
	w.onEvent(func(what string) error {
		if strings.HasPrefix(what, "before "+f.Method) && sent.Add(1) == 20 {
			cancel()
		}
		return nil
	})
	defer w.onEvent(nil)

	w.hasForeignFault.Store(f.Kind == dosim.FaultForeign)
	defer w.hasForeignFault.Store(false)
	w.fault(f)
	_, errs, code = w.run(ctx, args...)
	if err := w.sim.ClearFaults(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	return errs, code
}

func (w *world) onEvent(event func(what string) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.event = event
}

// checkEnding checks the exit code, and that the command's final error has a text.
func checkEnding(t *testing.T, errs string, code, wantCode int, want string) {
	t.Helper()
	if code != wantCode {
		t.Errorf("got exit code %d, want %d:\n%s", code, wantCode, errs)
	}
	if _, ending, _ := strings.Cut(errs, "doproxy: launch"); !strings.Contains(ending, want) {
		t.Errorf("got no %q in the final error:\n%s", want, errs)
	}
}

func TestCreatesKeepFailing(t *testing.T) {
	for want, fault := range map[string]dosim.Fault{
		serverError: serverFault(http.MethodPost, "/v2/droplets"),
		"status 403: Forbidden (from Cloudflare or a proxy, not from the API)": {
			Kind: dosim.FaultForeign, Method: http.MethodPost, Path: "/v2/droplets", Status: http.StatusForbidden, Answer: "<html>blocked</html>",
		},
	} {
		w := newWorld(t, dosim.Options{})
		args := []string{"--region", "nyc3", "--yes", w.file("")}
		errs, code := w.during(fault, args...)
		checkEnding(t, errs, code, cli.ExitUnavailable, want)
		if !strings.Contains(errs, want+" (retrying)") {
			t.Errorf("got no notice of the first failure:\n%s", errs)
		}

		w.must(args...)
		checkMade(t, w)
	}
}

// The last attempt creates the droplet, although it fails too. The next run must wait for the list to show it.
func TestLastFailedCreateHasSucceeded(t *testing.T) {
	w := newWorld(t, dosim.Options{ListLag: 200 * time.Millisecond})
	w.times.settle = 500 * time.Millisecond
	first := serverFault(http.MethodPost, "/v2/droplets")
	first.Count = 2
	w.fault(first)
	last := serverFault(http.MethodPost, "/v2/droplets")
	last.When = dosim.After

	args := []string{"--region", "nyc3", "--yes", "--nodes", "1", w.file("")}
	errs, code := w.during(last, args...)
	checkEnding(t, errs, code, cli.ExitUnavailable, "3 attempts failed")

	w.must(args...)
	if got, err := w.sim.Droplets(t.Context()); len(got) != 1 {
		t.Errorf("got %d droplets (%v), want 1", len(got), err)
	}
}

func TestInterruptNamesFailure(t *testing.T) {
	for _, path := range []string{"/v2/droplets", "/v2/tags", "/v2/reserved_ips"} {
		w := newWorld(t, dosim.Options{})
		w.times.settle = time.Second
		w.fault(serverFault(http.MethodPost, path))
		ctx, cancel := context.WithCancel(t.Context())
		var sent atomic.Int32
		w.onEvent(func(what string) error {
			if what == "before POST "+path && sent.Add(1) == 2 {
				cancel()
			}
			return nil
		})

		_, errs, code := w.run(ctx, "--region", "nyc3", "--yes", "--nodes", "1", w.file(""))
		cancel()
		checkEnding(t, errs, code, cli.ExitInterrupted, serverError)
	}
}

func TestListsKeepFailingDuringBoot(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // ends an endless loop
	defer cancel()
	w.onEvent(func(what string) error {
		if what == "after POST /v2/droplets" {
			w.fault(serverFault(http.MethodGet, "/v2/droplets"))
		}
		return nil
	})

	_, errs, code := w.run(ctx, "--region", "nyc3", "--yes", "--nodes", "1", w.file(""))
	checkEnding(t, errs, code, cli.ExitUnavailable, serverError)
}

func TestDeletesKeepFailing(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	before := w.account()
	w.must("--region", "nyc3", "--yes", "--nodes", "1", w.file(""))

	errs, code := w.during(serverFault(http.MethodDelete, "/v2/droplets/*"), "--undo", "--yes")
	checkEnding(t, errs, code, cli.ExitUnavailable, serverError)

	w.must("--undo", "--yes")
	if got := w.account(); !reflect.DeepEqual(got, before) {
		t.Errorf("after the second run: got %v, want %v", got, before)
	}
}

// The response to the reservation is lost, and lists do not show the address's holder yet.
func TestReservationShowsLate(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.times.settle = time.Minute
	var isLost atomic.Bool
	w.onEvent(func(what string) error {
		if what != "after POST /v2/reserved_ips" || isLost.Swap(true) {
			return nil
		}
		unassigned := map[string]any{"reserved_ips.*.droplet": nil}
		w.fault(dosim.Fault{Kind: dosim.FaultEdit, Method: http.MethodGet, Path: "/v2/reserved_ips", Set: unassigned, Count: 3})
		return errors.New("lost")
	})

	w.must("--region", "nyc3", "--yes", "--nodes", "1", w.file(""))
	if got := w.account()["reserved_ips"]; len(got) != 1 {
		t.Errorf("got the reserved IPs %v, want one", got)
	}
}
