package haproxy_test

import (
	"net"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// TestClosedFrontendIsReopened: HAProxy still responds on its runtime socket, so the node keeps its traffic.
func TestClosedFrontendIsReopened(t *testing.T) {
	t.Parallel()
	for verb, wantReloads := range map[string]int{"disable": 0, "shutdown": 1} {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
			r.start()
			r.apply()
			r.answers("www-1")
			before := r.sync.Status()

			r.command(verb + " frontend doproxy")
			r.wait("the repair", func(s haproxy.Status) bool {
				return s.Repairs > before.Repairs && s.Reloads >= before.Reloads+wantReloads
			})
			r.answers("www-1")

			if drift, err := r.sync.Audit(t.Context()); err != nil || len(drift) > 0 {
				t.Errorf("got the drift %v and the error %v after the repair, want neither", drift, err)
			}
			if got := r.sync.Status().Reloads - before.Reloads; got != wantReloads {
				t.Errorf("got %d reloads, want %d", got, wantReloads)
			}
		})
	}
}

func TestFrontendWithoutItsPortFailsTheNode(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.AuditInterval = time.Hour
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	audit := func(want haproxy.State) {
		t.Helper()
		if _, err := r.sync.Audit(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.wait("the state "+string(want), func(s haproxy.Status) bool { return s.State == want })
	}

	var other net.Listener
	r.eventually("another listener on the port", func() (err error) {
		r.command("disable frontend doproxy")
		other, err = net.Listen("tcp", r.front)
		return err
	})
	defer other.Close()
	audit(haproxy.Failed)

	other.Close()
	r.eventually("a response", func() error { // a child of a parallel test may hold the listener until its exec
		if _, err := r.sync.Audit(t.Context()); err != nil {
			return err
		}
		_, err := r.get("/x")
		return err
	})
	audit(haproxy.Running)
}

func TestFullFrontendIsOverloaded(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	r.tunnel()
	if r.nextSample(); r.sync.Status().IsOverloaded {
		t.Error("got an overload below the limit, want none")
	}

	r.command("set maxconn frontend doproxy 1")
	r.wait("the overload", func(s haproxy.Status) bool { return s.IsOverloaded })
}
