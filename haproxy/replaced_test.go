package haproxy_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// reload reloads HAProxy and says how it went.
func (r *rig) reload() {
	r.t.Helper()
	if err := r.sync.Reload(context.Background()); err != nil {
		r.t.Fatal(err)
	}
}

// sampled waits until a sample says of a draining server what ok wants.
func (r *rig) sampled(what string, ok func(haproxy.ServerHealth, haproxy.Sample) bool) {
	r.t.Helper()
	rev := r.rev
	r.eventually(what, func() error {
		s := r.sync.Sample()
		if h, _ := s.Server("web", "www-1"); s.Revision < rev || !ok(h, s) {
			return fmt.Errorf("revision %d of %d, %d unseen: %+v", s.Revision, rev, s.Unseen, h)
		}
		return nil
	})
}

// nextSample waits for another sample than the last one.
func (r *rig) nextSample() haproxy.Sample {
	r.t.Helper()
	before := r.sync.Sample().At
	r.eventually("a sample", func() error {
		if !r.sync.Sample().At.After(before) {
			return fmt.Errorf("none since %v", before)
		}
		return nil
	})
	return r.sync.Sample()
}

func isFree(h haproxy.ServerHealth, s haproxy.Sample) bool {
	return s.Unseen == 0 && h.Sessions == 0 && h.Queue == 0 && h.Replaced == 0
}

// A server that is to go has the sessions of all workers, those that a reload
// replaced included, however many reloads came.
//
//test:race
func TestSessionsOfReplacedWorkersCount(t *testing.T) {
	t.Parallel()
	for _, reloads := range []int{1, 2} {
		t.Run(fmt.Sprintf("%d reloads", reloads), func(t *testing.T) {
			r := newRig(t)
			r.cfg.Global.HardStopAfter = time.Minute
			r.cfg.Timeouts = haproxy.Timeouts{KeepAlive: 100 * time.Millisecond, HTTPRequest: 200 * time.Millisecond}
			a, b := newApp(t, "www-1"), newApp(t, "www-2")
			release := a.hold(t)
			web := &r.cfg.Backends[0]
			web.Servers = []haproxy.Server{a.server(100)}
			r.start()
			r.apply()
			r.answers("www-1")
			answer := make(chan error, 1)
			go func() {
				got, err := r.get("/held")
				if err == nil && got != "www-1" {
					err = fmt.Errorf("answered by %s", got)
				}
				answer <- err
			}()
			<-a.holding
			for range reloads {
				r.reload()
			}
			web.Servers = []haproxy.Server{a.server(0), b.server(100)}
			r.apply()
			r.sampled("the session of the replaced worker", func(h haproxy.ServerHealth, _ haproxy.Sample) bool { return h.Sessions == 1 })
			// Longer than any idle client may take, it is still there.
			time.Sleep(500 * time.Millisecond)
			if h := r.health("web/www-1"); h.Sessions != 1 {
				t.Fatalf("a request is under way: %+v", h)
			}
			release()
			if err := <-answer; err != nil {
				t.Fatal(err)
			}
			r.sampled("no session", isFree)
		})
	}
}

// A client that was idle when HAProxy was reloaded may still send a request
// through the worker that it is connected to.
func TestIdleClientOfReplacedWorkerCounts(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.HardStopAfter = time.Minute
	r.cfg.Timeouts = haproxy.Timeouts{KeepAlive: 4 * time.Second, HTTPRequest: time.Second}
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	client := newClient(false)
	defer client.CloseIdleConnections()
	ask := func() (string, error) {
		resp, err := client.Post("http://"+r.front+"/kept", "text/plain", http.NoBody)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return string(body), err
	}
	if _, err := ask(); err != nil {
		t.Fatal(err)
	}
	r.reload()
	web.Servers = []haproxy.Server{a.server(0), b.server(100)}
	r.apply()
	r.sampled("the idle client", func(h haproxy.ServerHealth, _ haproxy.Sample) bool { return h.Replaced == 1 && h.Sessions == 0 })
	// Its request goes to the server that drains: the old worker knows no better.
	if got, err := ask(); err != nil || got != "www-1" {
		t.Fatalf("%q, %v", got, err)
	}
	r.sampled("nobody left", isFree)
}

// A connection that lives on, such as a WebSocket, keeps its server.
func TestTunnelOfReplacedWorkerCounts(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.HardStopAfter = time.Minute
	r.cfg.Timeouts = haproxy.Timeouts{KeepAlive: 100 * time.Millisecond, HTTPRequest: 200 * time.Millisecond}
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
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
	defer resp.Body.Close()
	echo := func(text string) {
		t.Helper()
		fmt.Fprintln(conn, text)
		if got, err := in.ReadString('\n'); err != nil || got != text+"\n" {
			t.Fatalf("echo %q, %v", got, err)
		}
	}
	echo("before")
	r.reload()
	web.Servers = []haproxy.Server{a.server(0), b.server(100)}
	r.apply()
	r.sampled("the tunnel", func(h haproxy.ServerHealth, s haproxy.Sample) bool { return s.Unseen == 0 && h.Sessions == 1 })
	echo("after")
	conn.Close()
	r.sampled("no tunnel", isFree)
}

// A worker that does not answer what it serves may serve anything.
//
//test:race
func TestSilentReplacedWorkerCounts(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.HardStopAfter = time.Minute
	a := newApp(t, "www-1")
	release := a.hold(t)
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	old := r.sync.Status().PID
	done := make(chan struct{})
	go func() { defer close(done); _, _ = r.get("/held") }()
	<-a.holding
	r.reload()
	stop(t, old)
	defer resume(t, old)
	web.Servers = []haproxy.Server{a.server(0)}
	r.apply()
	for range 3 {
		s := r.nextSample()
		if h, _ := s.Server("web", "www-1"); isFree(h, s) {
			t.Fatalf("the server is free, though nobody knows that of the silent worker: %+v", h)
		}
	}
	resume(t, old)
	r.sampled("its session", func(h haproxy.ServerHealth, s haproxy.Sample) bool { return s.Unseen == 0 && h.Sessions == 1 })
	release()
	<-done
}

// Only connections of clients keep a node from being drained, not those of a
// scraper of statistics.
func TestOwnFrontendsOfOperatorDoNotCount(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	stats := freeAddr(t)
	r.template("{{ .Text }}\nfrontend mine\n    bind " + stats + "\n    stats enable\n    stats uri /\n")
	r.cfg.Closing = true
	a := newApp(t, "www-1")
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	scraper, err := net.Dial("tcp", stats)
	if err != nil {
		t.Fatal(err)
	}
	defer scraper.Close()
	fmt.Fprintf(scraper, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	if _, err := bufio.NewReader(scraper).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	client, err := net.Dial("tcp", r.front)
	if err != nil {
		t.Fatal(err)
	}
	r.eventually("one client", func() error {
		if s := r.sync.Sample(); s.Sessions != 1 {
			return fmt.Errorf("%d sessions", s.Sessions)
		}
		return nil
	})
	r.reload() // both are with a replaced worker now
	r.eventually("one client of the replaced worker", func() error {
		if s := r.sync.Sample(); s.Sessions != 1 || s.Unseen != 0 {
			return fmt.Errorf("%d sessions, %d unseen", s.Sessions, s.Unseen)
		}
		return nil
	})
	client.Close()
	r.eventually("no client", func() error {
		if s := r.sync.Sample(); s.Sessions != 0 || s.Unseen != 0 {
			return fmt.Errorf("%d sessions, %d unseen", s.Sessions, s.Unseen)
		}
		return nil
	})
}

// A client with HTTP/2 leaves a node that is drained, though it is in the middle of
// its requests, and none of them fails.
func TestClosingSendsHTTP2Away(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.ClosingInterval, r.options.FastStatsInterval = 200*time.Millisecond, 50*time.Millisecond
	r.template(edited("bind {{ .Address }}", "bind {{ .Address }} proto h2"))
	a := newApp(t, "www-1")
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
	r.cfg.Closing = true
	r.start()
	r.apply()
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: &protocols}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport}
	var connections atomic.Int32
	trace := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) {
		if !c.Reused {
			connections.Add(1)
		}
	}})
	r.eventually("the client is sent away", func() error {
		req, err := http.NewRequestWithContext(trace, http.MethodPost, "http://"+r.front, strings.NewReader("x"))
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			t.Fatalf("a request failed: %v", err)
		}
		resp.Body.Close()
		if n := connections.Load(); resp.ProtoMajor != 2 || n < 2 {
			return fmt.Errorf("HTTP/%d, %d connections so far", resp.ProtoMajor, n)
		}
		return nil
	})
}
