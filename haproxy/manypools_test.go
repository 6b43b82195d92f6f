package haproxy_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

func TestManyNewPoolsAreLoadedTogether(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	app := newApp(t, "www-1")
	var elapsed atomic.Int64
	began := time.Now()
	r.options.Now = func() time.Time { return began.Add(time.Duration(elapsed.Load())) }
	addPool := func() {
		name := fmt.Sprint("pool", len(r.cfg.Backends))
		r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{Name: name, Hosts: []string{name + ".test"}})
	}
	r.start()
	r.apply()
	for range 30 {
		addPool()
	}
	r.apply()
	before := r.sync.Status()

	for weight := range uint16(3) {
		addPool()
		r.cfg.Backends[0].Servers = []haproxy.Server{app.server(10 + weight)}
		r.push()
		r.wait("the change of servers", func(s haproxy.Status) bool { return s.ServersApplied >= r.rev })
	}
	if got := r.sync.Status().Applied; got != before.Applied {
		t.Errorf("while the clock stands still: got revision %d, want %d", got, before.Applied)
	}

	elapsed.Store(int64(time.Minute))
	after := r.wait("the new pools", func(s haproxy.Status) bool { return s.Applied >= r.rev })
	if got := after.Reloads - before.Reloads; got != 1 {
		t.Errorf("got %d reloads for three pools, want 1", got)
	}

	// A change of an existing pool does not wait for the clock.
	r.cfg.Backends[1].Hosts = []string{"renamed.test"}
	r.apply()
}

func TestPoolsOfSeveralTransactionsAreLoadedTogether(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	app := newApp(t, "www-1")
	var elapsed atomic.Int64
	began := time.Now()
	r.options.Now = func() time.Time { return began.Add(time.Duration(elapsed.Load())) }
	r.start()
	r.apply()
	before := r.sync.Status()

	for weight := range uint16(2) {
		for range 60 {
			name := fmt.Sprint("pool", len(r.cfg.Backends))
			r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{Name: name, Hosts: []string{name + ".test"}})
		}
		r.cfg.Backends[0].Servers = []haproxy.Server{app.server(10 + weight)}
		r.push()
		r.wait("the change of servers", func(s haproxy.Status) bool { return s.ServersApplied >= r.rev })
	}

	elapsed.Store(int64(time.Minute))
	after := r.wait("the new pools", func(s haproxy.Status) bool { return s.Applied >= r.rev })
	if got := after.Reloads - before.Reloads; got != 1 {
		t.Errorf("got %d reloads, want 1", got)
	}
}
