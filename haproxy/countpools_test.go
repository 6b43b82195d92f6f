package haproxy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

// newCountingRig is a rig whose pool web is counted, every 100 ms, with one server.
func newCountingRig(t *testing.T) (*rig, *app) {
	r := newRig(t)
	r.options.StatsInterval = 100 * time.Millisecond
	r.cfg.Global.HardStopAfter = time.Minute
	a := newApp(t, "www-1")
	r.cfg.Counted = []string{"web"}
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
	return r, a
}

// counted waits until a sample of pool web is as isMet wants it, and returns it.
func (r *rig) counted(what string, isMet func(inventory.PoolSample) bool) inventory.PoolSample {
	r.t.Helper()
	var web inventory.PoolSample
	r.eventually(what, func() error {
		web = r.sync.Sample().Pools["web"]
		if web.Epoch == "" || !isMet(web) {
			return fmt.Errorf("%+v", web)
		}
		return nil
	})
	return web
}

// TestCountsSurviveReloads: no request is missed and none counted twice, whoever reloads HAProxy,
// and the totals never go back.
func TestCountsSurviveReloads(t *testing.T) {
	t.Parallel()
	r, _ := newCountingRig(t)
	r.start()
	r.apply()
	r.answers("www-1")
	begun := r.counted("the first request", func(s inventory.PoolSample) bool { return s.Requests > 0 && s.InFlight == 0 })
	stop := r.load(8)
	last := begun
	watch := func(d time.Duration) {
		t.Helper()
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
			now := r.sync.Sample().Pools["web"]
			if now.Requests < last.Requests || now.Epoch != begun.Epoch {
				t.Fatalf("%+v came after %+v", now, last)
			}
			last = now
		}
	}
	watch(300 * time.Millisecond)
	for range 2 {
		r.reload()
		watch(300 * time.Millisecond)
	}
	master := runtime.NewMaster(r.managed.MasterSocket)
	if err := master.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	watch(500 * time.Millisecond)
	sent, failed := stop()
	if len(failed) > 0 {
		t.Fatalf("%d of %d requests failed: %v", len(failed), sent, failed[0])
	}
	want := begun.Requests + sent
	r.counted(fmt.Sprintf("%d requests", want), func(s inventory.PoolSample) bool { return s.Requests == want && s.InFlight == 0 })
	time.Sleep(3 * r.options.StatsInterval)
	if s := r.sync.Sample().Pools["web"]; s.Requests != want {
		t.Fatalf("%d requests were counted, and later %d", want, s.Requests)
	}
	r.awaitNoOldWorkers()
}

// TestCountsBeginAnewWithTheAgent: a new agent cannot know what workers that have ended had counted.
func TestCountsBeginAnewWithTheAgent(t *testing.T) {
	t.Parallel()
	r, _ := newCountingRig(t)
	r.start()
	r.apply()
	r.answers("www-1")
	before := r.counted("a request", func(s inventory.PoolSample) bool { return s.Requests > 0 })
	r.stop()
	r.start()
	r.apply()
	r.counted("another epoch", func(s inventory.PoolSample) bool { return s.Epoch != before.Epoch })

	pid := r.sync.Status().PID
	r.cfg.Counted = nil
	r.apply()
	r.eventually("no figures of a pool that is not counted", func() error {
		if s := r.sync.Sample(); s.Pools != nil {
			return fmt.Errorf("%+v", s.Pools)
		}
		return nil
	})
	if now := r.sync.Status().PID; now != pid {
		t.Errorf("HAProxy was reloaded for that")
	}
}

// TestConnectionsCountInAllWorkers: an upgraded connection is in flight for as long as it lasts, also
// after a reload, and what it carries is no request. What waits for a server is queued.
func TestConnectionsCountInAllWorkers(t *testing.T) {
	t.Parallel()
	r, a := newCountingRig(t)
	r.cfg.Backends[0].MaxConn = 3
	release := a.hold(t)
	r.start()
	r.apply()
	r.answers("www-1")
	begun := r.counted("no client", func(s inventory.PoolSample) bool { return s.Requests > 0 && s.Clients == 0 })
	for range 2 {
		conn, err := net.Dial("tcp", r.front)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "GET /echo HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
		in := bufio.NewReader(conn)
		resp, err := http.ReadResponse(in, nil)
		if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("%v, %v", resp, err)
		}
		resp.Body.Close()
		for range 5 {
			fmt.Fprintln(conn, "x")
			if _, err := in.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
	}
	isOpen := func(s inventory.PoolSample) bool {
		return s.InFlight == 2 && s.Clients == 2 && s.Requests == begun.Requests+2
	}
	r.counted("two connections", isOpen)
	r.reload()
	r.nextSample()
	r.counted("two connections of a replaced worker", isOpen)

	answers := make(chan error, 5)
	for range 5 {
		go func() { _, err := r.get("/held"); answers <- err }()
	}
	r.counted("queued requests", func(s inventory.PoolSample) bool { return s.InFlight == 2+3 && s.Queued == 2 && s.Clients == 2+5 })
	release()
	for range 5 {
		if err := <-answers; err != nil {
			t.Error(err)
		}
	}
	r.counted("the connections alone", func(s inventory.PoolSample) bool { return s.InFlight == 2 && s.Queued == 0 })
}

// TestRequestsToAnEmptyPoolCount: the first request starts a pool that is scaled to zero.
func TestRequestsToAnEmptyPoolCount(t *testing.T) {
	t.Parallel()
	r, _ := newCountingRig(t)
	r.cfg.Backends[0].Servers, r.cfg.Backends[0].RetryAfter = nil, time.Minute
	r.start()
	r.apply()
	r.counted("no request", func(s inventory.PoolSample) bool { return s.Requests == 0 })
	if answer, err := r.get("/"); err == nil {
		t.Fatalf("answered %q", answer)
	}
	r.counted("a request that HAProxy answers itself", func(s inventory.PoolSample) bool { return s.Requests == 1 && s.ServerErrors == 1 })
}

// TestClientsOfAnotherPool: a client of one pool keeps its connection to the frontend that all pools share.
func TestClientsOfAnotherPool(t *testing.T) {
	t.Parallel()
	r, _ := newCountingRig(t)
	shop := r.cfg.Backends[0]
	shop.Name, shop.Paths, shop.Servers = "shop", []string{"/shop"}, []haproxy.Server{newApp(t, "www-2").server(100)}
	r.cfg.Backends = append(r.cfg.Backends, shop)
	r.start()
	r.apply()
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	ask := func(path string) {
		t.Helper()
		resp, err := client.Get("http://" + r.front + path)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
	}
	ask("/")
	r.counted("a client of its own", func(s inventory.PoolSample) bool { return s.Requests == 1 && s.Clients == 1 && !s.HaveOthers })
	ask("/shop")
	r.counted("a client that asks for the other pool", func(s inventory.PoolSample) bool {
		return s.Requests == 1 && s.Clients == 1 && s.HaveOthers
	})
}
