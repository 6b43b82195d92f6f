package haproxy_test

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// agentChecks has a template with agent checks for all servers, and an agent that answers them with what the returned value holds.
func (r *rig) agentChecks(answer string) *atomic.Value {
	r.t.Helper()
	word := new(atomic.Value)
	word.Store(answer)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			fmt.Fprintln(conn, word.Load())
			conn.Close()
		}
	}()
	r.t.Cleanup(func() { l.Close(); <-done })
	port := l.Addr().(*net.TCPAddr).Port
	r.template(edited(serverLines, fmt.Sprintf(ownLines, fmt.Sprintf("agent-check agent-port %d agent-inter 50ms", port))))
	return word
}

// The weight and state that a server's agent gives it stay, until the server is
// to take no new sessions.
func TestAgentChecksAreNotFought(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.AuditInterval = 50 * time.Millisecond
	word := r.agentChecks("up ready 50%")
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100), b.server(100)}
	r.start()
	r.apply()
	r.shows("www-1=50 www-2=50")
	for range 10 {
		if drift, err := r.sync.Audit(t.Context()); err != nil || len(drift) > 0 {
			t.Fatalf("%+v, %v", drift, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
	web.Servers[0].Weight = 0
	r.apply()
	r.shows("www-1=0 www-2=50")
	for range 10 { // the agent would give it weight again
		time.Sleep(30 * time.Millisecond)
		r.shows("www-1=0 www-2=50")
	}
	web.Servers[0].Weight = 100
	r.apply()
	r.shows("www-1=50 www-2=50")
	word.Store("drain")
	r.shows("www-1=50 (admin 0x8) www-2=50 (admin 0x8)")
	if drift, err := r.sync.Audit(t.Context()); err != nil || len(drift) > 0 {
		t.Fatalf("%+v, %v", drift, err)
	}
	word.Store("up ready 30%")
	r.shows("www-1=30 www-2=30")
	if s := r.sync.Status(); s.Repairs != 0 || s.Error != "" {
		t.Fatalf("%+v", s)
	}
}

// An agent answers with a share of the weight that a server began with. One that
// booted with 0 gets weight all the same once it is to serve.
func TestAgentChecksOfNewServer(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.AuditInterval, r.options.ReloadInterval = 50*time.Millisecond, 50*time.Millisecond
	word := r.agentChecks("up ready 50%")
	a, b, c := newApp(t, "www-1"), newApp(t, "www-2"), newApp(t, "www-3")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100), b.server(0)}
	r.start()
	r.apply()
	r.shows("www-1=50 www-2=0")
	web.Servers = []haproxy.Server{a.server(100), b.server(100), c.server(0)}
	r.apply()
	r.shows("www-1=50 www-2=50 www-3=0")
	web.Servers = []haproxy.Server{a.server(100), b.server(100), c.server(100)}
	r.apply()
	r.shows("www-1=50 www-2=50 www-3=50")
	reloads := r.sync.Status().Reloads
	for _, answer := range []string{"up ready 0%", "up ready 50%"} { // nothing to repair
		word.Store(answer)
		time.Sleep(200 * time.Millisecond)
	}
	r.shows("www-1=50 www-2=50 www-3=50")
	if s := r.sync.Status(); s.Repairs != 0 || s.Reloads != reloads || s.Error != "" {
		t.Fatalf("%+v", s)
	}
}
