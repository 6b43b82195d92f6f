package haproxy_test

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

// An agent that begins while HAProxy reloads, and refuses the file, takes neither the file for what HAProxy runs nor HAProxy
// for gone. What is on disk afterwards is what HAProxy can start with.
func TestAgentRestartsDuringRefusedReload(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"managed", "supervised"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			a := newApp(t, "www-1")
			r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
			after := r.cfg
			after.Binds = append(slices.Clone(r.cfg.Binds), haproxy.Bind{Address: a.addr.String()}) // taken by another program
			r.managed.Logger = nil
			r.crashAgent(crashPlan{Managed: r.managed, Before: r.cfg, After: after, Point: atReload})
			r.cfg = after
			if kind == "managed" {
				r.start()
			} else {
				r.startWith(haproxy.NewExternal(r.managed.MasterSocket, r.cfg.Global.AdminSocket))
			}
			r.push()
			s := r.wait("the refusal", func(s haproxy.Status) bool { return s.Applied == r.rev || s.State == haproxy.Running && s.Error != "" })
			if s.Applied == r.rev || s.Starts != 0 {
				t.Fatalf("a refused file is said to run: %+v", s)
			}
			r.answers("www-1")
			r.stop()
			if file, err := os.ReadFile(r.managed.ConfigFile); err != nil || strings.Contains(string(file), "bind "+a.addr.String()) {
				t.Fatalf("the refused file is on disk: %v", err)
			}
			r.restartHAProxy()
			r.answers("www-1")
		})
	}
}

// The supervisor of a HAProxy that ended gets the file with which it ran, and not one that nobody has tried.
func TestSupervisedHAProxyStartsWithWhatItRan(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	a := newApp(t, "www-1")
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
	r.startWith(haproxy.NewExternal(r.managed.MasterSocket, r.cfg.Global.AdminSocket))
	r.push()
	m, err := haproxy.NewManaged(r.managed)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	r.eventually("its first start", func() error { return m.Start(t.Context()) })
	r.apply()
	if err := m.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.wait("the loss", func(s haproxy.Status) bool { return s.State == haproxy.Failed })
	r.cfg.Binds = append(slices.Clone(r.cfg.Binds), haproxy.Bind{Address: a.addr.String()})
	r.push()
	r.eventually("a start", func() error { return m.Start(t.Context()) })
	s := r.wait("the refusal", func(s haproxy.Status) bool { return s.State == haproxy.Running && s.Error != "" })
	if s.Applied == r.rev {
		t.Fatal(fmt.Errorf("applied: %+v", s))
	}
	r.answers("www-1")
}

// A master executes itself anew for each reload, and has no command line for a moment. It runs all the same.
func TestMasterThatExecutesItselfRuns(t *testing.T) {
	o := newRig(t).managed
	const again = `exec sh -c "$0" "$0" "$@"`
	master := exec.CommandContext(t.Context(), "sh", "-c", again, again, "-f", o.ConfigFile, "-S", o.MasterSocket)
	if err := master.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = master.Process.Kill(), master.Wait() }()
	if err := os.WriteFile(o.PIDFile, []byte(strconv.Itoa(master.Process.Pid)), 0o600); err != nil {
		t.Fatal(err)
	}
	m, err := haproxy.NewManaged(o)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	for i := range 1000 {
		if m.Liveness(t.Context()) != haproxy.Runs {
			t.Fatalf("look %d does not find it", i)
		}
	}
}
