package haproxy_test

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

func newRigWithMemory(t *testing.T, mib int) *rig {
	r := newRig(t)
	r.cfg.Global.MemoryMiB = mib
	r.cfg.Global.HardStopAfter, r.options.StatsInterval = time.Hour, 50*time.Millisecond
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	return r
}

func (r *rig) info(key string) (value int) {
	_, rest, _ := strings.Cut(r.command("show info")[0], "\n"+key+":")
	fmt.Sscan(rest, &value)
	return value
}

func (r *rig) hasMaxConn(want int) {
	r.t.Helper()
	r.eventually(fmt.Sprint("maxconn ", want), func() error {
		if got := r.info("Maxconn"); got != want {
			return fmt.Errorf("it is %d", got)
		}
		return nil
	})
}

func TestMemoryLimitsConnections(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		set  func(*rig)
		want int
	}{
		"default":           {func(*rig) {}, 512},
		"larger buffers":    {func(r *rig) { r.cfg.MaxHeader = 47 << 10 }, 256},
		"released template": {func(r *rig) { r.options.Template = haproxy.TemplateFile("testdata/former.cfg.tmpl") }, 512},
		"setting":           {func(r *rig) { r.cfg.Global.MaxConn = 1500 }, 1500},
		"template":          {func(r *rig) { r.template(`{{ define "global" }}maxconn 1600{{ end }}`) }, 1600},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRigWithMemory(t, 64)
			c.set(r)
			r.start()
			r.apply()
			r.nextSample()
			r.hasMaxConn(c.want)
			if size := r.info("Hard_maxconn"); size > c.want+500 {
				t.Errorf("the worker is sized for %d connections", size)
			}
		})
	}
}

func TestMemoryBeyondTheFileLimit(t *testing.T) {
	t.Parallel()
	r := newRigWithMemory(t, 1_000_000)
	r.start()
	r.apply()
	r.answers("www-1")
}

// Old workers count toward the limit. Clients beyond it wait, and are served when there is room.
func TestMemoryOverloadQueues(t *testing.T) {
	t.Parallel()
	r := newRigWithMemory(t, 5)
	r.start()
	r.apply()
	r.answers("www-1")
	r.hasMaxConn(40)
	var old []net.Conn
	for range 30 {
		conn, _ := r.tunnel()
		old = append(old, conn)
	}
	r.reload()
	r.hasMaxConn(20)
	if r.sync.Status().IsOverloaded {
		t.Error("overloaded below the limit")
	}
	for range 20 {
		r.tunnel()
	}
	answered := make(chan error, 1)
	go func() { _, err := r.get("/x"); answered <- err }()
	r.wait("the overload", func(s haproxy.Status) bool { return s.IsOverloaded && s.State == haproxy.Running })
	if r.nextSample(); len(answered) > 0 {
		t.Error("a client beyond the limit did not wait")
	}
	for _, conn := range old {
		conn.Close()
	}
	if err := <-answered; err != nil {
		t.Error(err)
	}
	r.wait("its end", func(s haproxy.Status) bool { return !s.IsOverloaded })
}

// Reloads in quick succession, each with two new WebSockets, spare the oldest worker, which has three.
//
//test:tier full (slow)
func TestMemoryCapsOldWorkers(t *testing.T) {
	t.Parallel()
	const limit, reloads = 2, 8
	r := newRigWithMemory(t, 512)
	r.options.FinishTime = 6 * time.Second
	r.start()
	r.apply()
	r.answers("www-1")
	_, first := r.tunnel()
	var echoes []func(string) error
	for range reloads {
		_, echo := r.tunnel()
		_, other := r.tunnel()
		echoes = append(echoes, echo, other)
		r.reload()
		if n := r.sync.Status().Replaced; n > limit+3 { // two may be finishing, and one exiting
			t.Fatalf("%d old workers", n)
		}
	}
	s := r.wait("the cap", func(s haproxy.Status) bool { return s.Replaced == limit })
	cut := 0
	for _, echo := range echoes {
		if echo("hello") != nil {
			cut++
		}
	}
	if err := first("hello"); err != nil || cut != 2*(reloads-limit) || s.CutConnections != cut {
		t.Errorf("%d were cut and %d reported; the busiest worker: %v", cut, s.CutConnections, err)
	}
}

//test:race
func TestMemoryCoalescesReloads(t *testing.T) {
	t.Parallel()
	r := newRigWithMemory(t, 4096)
	r.cfg.Global.MaxOldWorkers, r.options.FinishTime = 1, 6*time.Hour
	r.start()
	r.apply()
	r.answers("www-1")
	conn, _ := r.tunnel()
	r.reload()
	var callers sync.WaitGroup
	for i := range 3 {
		callers.Go(func() {
			if err := r.sync.Reload(t.Context()); err != nil {
				t.Error(err)
			}
		})
		r.cfg.Timeouts.Queue, r.cfg.Backends[0].Servers[0].Weight = time.Duration(i+1)*time.Second, uint16(i+1)
		if s := r.offer(); s.Reloads != 1 || s.Applied == r.rev || s.Error != "" {
			t.Errorf("at the cap: %+v", s)
		}
	}
	r.shows("www-1=3")
	conn.Close()
	callers.Wait()
	if s := r.sync.Status(); s.Reloads != 2 || s.Applied != r.rev {
		t.Errorf("below the cap: %+v", s)
	}
}
