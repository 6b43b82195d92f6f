// Package machinetest gives tests whole Debian machines on a network of their own; see package machine.
package machinetest

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/internal/testutil/disks"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// Required is the environment variable that has tests fail that cannot boot machines. Without it they are skipped, and if it is "no"
// they are skipped anywhere.
const Required = "DOSIM_MACHINES_REQUIRED"

// bootTimeout limits a boot with its user data, on a busy host.
const bootTimeout = 10 * time.Minute

// Hub is a network for one test.
type Hub struct {
	*machine.Hub
	t *testing.T
	// usable ends when a droplet fails to boot.
	usable *lifetime
}

// lifetime is a context with the function that ends it.
type lifetime struct {
	ctx context.Context
	end context.CancelFunc
}

// Machine is a machine of one test.
type Machine struct {
	*machine.Machine
	t *testing.T
}

// Require skips the test where machines cannot be booted. Elsewhere it builds their disks if they are missing, before the test starts
// any deadline.
func Require(t *testing.T) {
	t.Helper()
	need.FullTier(t, "whole machines")

	required := os.Getenv(Required)
	if required == "no" {
		t.Skipf("%s is %s", Required, required)
	}
	if err := machine.Check(); err != nil {
		if required != "" {
			t.Fatalf("%s is set: %v", Required, err)
		}
		t.Skipf("%v (`make test-dependencies` installs the packages)", err)
	}

	if err := disks.Build(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// Start makes a network that ends with the test. The test is skipped where machines cannot be booted.
func Start(t *testing.T) *Hub {
	t.Helper()
	Require(t)
	hub, err := machine.Start(t.Context(), machine.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := hub.Close(); err != nil {
			t.Error(err)
		}
	})

	ctx, end := context.WithCancel(context.Background())
	t.Cleanup(end)
	return &Hub{Hub: hub, t: t, usable: &lifetime{ctx, end}}
}

// Command returns a command that runs in the hub. It ends with ctx, or when a droplet fails to boot, for which it may be waiting.
func (h *Hub) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(h.usable.ctx, cancel)
	return h.Hub.Command(ctx, name, args...)
}

// Run runs a command in the hub and returns what it printed. The test fails if the command does.
func (h *Hub) Run(name string, args ...string) string {
	h.t.Helper()
	return run(h.t, "the hub", h.Command(h.t.Context(), name, args...))
}

// Boot boots machines side by side and waits until their services are up and their user data is carried out. If the test
// fails, their logs are printed.
func (h *Hub) Boot(specs ...machine.Spec) []*Machine {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), bootTimeout)
	defer cancel()

	all := make([]*Machine, len(specs))
	errs := make([]error, len(specs))
	var wg sync.WaitGroup
	for i, s := range specs {
		wg.Go(func() {
			m, err := h.Hub.Boot(ctx, s)
			if err == nil {
				err = m.WaitReady(ctx)
			}
			all[i], errs[i] = &Machine{m, h.t}, err
		})
	}
	wg.Wait()
	for i, m := range all {
		if m.Machine != nil {
			h.t.Cleanup(m.logFailure)
		}
		if errs[i] != nil {
			h.t.Error(errs[i])
		}
	}
	if h.t.Failed() {
		h.t.FailNow()
	}
	return all
}

// Run runs a command in the machine as root and returns what it printed. The test fails if the command does.
func (m *Machine) Run(name string, args ...string) string {
	m.t.Helper()
	return run(m.t, m.Name, m.Command(m.t.Context(), name, args...))
}

// Copy copies a file or folder of this machine to a place on the machine's disk.
func (m *Machine) Copy(from, to string) {
	m.t.Helper()
	run(m.t, "this machine", exec.CommandContext(m.t.Context(), "cp", "-r", from, m.Path(to)))
}

func run(t *testing.T, where string, c *exec.Cmd) string {
	t.Helper()
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %v\n%s", where, c.Args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// logFailure prints the machine's log if the test has failed.
func (m *Machine) logFailure() {
	if !m.t.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if !m.IsOn() {
		m.t.Logf("%s is off; its console:\n%s", m.Name, m.Console())
		return
	}
	out, err := m.Command(ctx, "journalctl", "--no-pager", "--lines=200", "--output=short-monotonic").CombinedOutput()
	m.t.Logf("%s: its journal (%v):\n%s", m.Name, err, out)

	// A crash may be older than those lines, and makes the failure no flake.
	const findCrash = `journalctl --output=cat | grep -E -m 1 -A 40 '^(panic|fatal error): '`
	if crash, err := m.Command(ctx, "sh", "-c", findCrash).Output(); err == nil {
		m.t.Logf("%s: a program crashed:\n%s", m.Name, crash)
	}
}
