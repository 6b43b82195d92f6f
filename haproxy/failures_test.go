package haproxy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// misbehave fails in the way that the path names.
func misbehave(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/500":
		w.WriteHeader(http.StatusInternalServerError)
	case "/empty":
		panic(http.ErrAbortHandler)
	case "/cut":
		w.Header().Set("Content-Length", "100")
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	case "/download":
		for range 1 << 14 {
			w.Write(make([]byte, 1<<14))
		}
	case "/upload":
		_, _ = io.Copy(io.Discard, r.Body)
	}
}

func TestWhatCountsAsFailure(t *testing.T) {
	t.Parallel()
	app := httptest.NewUnstartedServer(http.HandlerFunc(misbehave))
	app.Config.SetKeepAlivesEnabled(false)
	app.Start()
	t.Cleanup(app.Close)
	r, _ := newCountingRig(t)
	b := &r.cfg.Backends[0]
	b.Servers[0].Port, b.CheckFall, r.cfg.Canaries = app.Listener.Addr().(*net.TCPAddr).AddrPort().Port(), 1000, r.cfg.Counted
	r.start()
	r.apply()
	r.awaitUp("www-1")
	get := func(path string) func() { return func() { _, _ = r.get(path) } }
	hangUp := func(request string, await func(net.Conn)) func() {
		return func() {
			conn := must(net.Dial("tcp", r.front))
			defer conn.Close()
			fmt.Fprint(conn, request+"Host: a.test\r\n\r\n")
			await(conn)
		}
	}
	var clients, tries verdict.Counts
	for _, step := range []struct {
		name                         string
		send                         func()
		failures, tries, failedTries int64
	}{
		{"a good response", get("/"), 0, 1, 0},
		{"a 500", get("/500"), 1, 1, 1},
		{"a response that is cut off", get("/cut"), 1, 1, 1},
		{"no response, with retries", get("/empty"), 1, 4, 4},
		{"no response, without retries", func() { r.whose("a.test", "/empty") }, 1, 1, 1},
		{"a canceled download", hangUp("GET /download HTTP/1.1\r\n", func(c net.Conn) { must(bufio.NewReader(c).ReadByte()) }), 0, 1, 0},
		{"a canceled upload", hangUp("POST /upload HTTP/1.1\r\nContent-Length: 9\r\n", func(net.Conn) {
			r.counted("the upload", func(s inventory.PoolSample) bool { return s.Generations[0].Unfinished == 1 })
		}), 0, 0, 0},
		{"a refused connection", func() { app.Close(); get("/")() }, 1, 4, 4},
	} {
		step.send()
		clients = clients.Add(verdict.Counts{Requests: 1, Failures: step.failures})
		tries = tries.Add(verdict.Counts{Requests: step.tries, Failures: step.failedTries})
		r.counted(fmt.Sprintf("after %s, %s, and of the tries %s", step.name, clients, tries), func(s inventory.PoolSample) bool {
			return s.InFlight == 0 && verdict.Count(verdict.WholePool(s)) == clients && verdict.Count(s.Generations[0]) == tries
		})
	}
}

// TestAbandonedRequestsInLog: only a request that was sent in full can be the application's failure, however its body arrives.
func TestAbandonedRequestsInLog(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{})
	r := newRig(t)
	r.cfg.AbortsOnClose = true
	r.serveHandler(func(_ http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/" {
			return
		}
		arrived <- struct{}{}
		_, _ = io.CopyN(io.Discard, req.Body, int64(must(strconv.Atoi(req.URL.Query().Get("sent")))))
		arrived <- struct{}{}
		_, _ = io.Copy(io.Discard, req.Body)
		<-req.Context().Done()
	}, inventory.Backend{})

	for _, test := range []struct{ declared, sent int }{{30, 30}, {30, 29}, {50_000, 50_000}, {50_000, 49_999}} {
		path := fmt.Sprintf("/x?declared=%d&sent=%d", test.declared, test.sent)
		conn := must(net.Dial("tcp", r.front))
		fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: a.test\r\nContent-Length: %d\r\n\r\n", path, test.declared)
		<-arrived
		must(conn.Write(make([]byte, test.sent)))
		<-arrived
		conn.Close()

		r.eventually("the log", func() error {
			entries, _, _ := accesslog.Cursor{}.Read(must(r.sync.ReadLogs(t.Context())))
			i := slices.IndexFunc(entries, func(e accesslog.Entry) bool { return e.Path == path })
			if want := test.sent == test.declared; i < 0 || entries[i].IsBodyComplete != want {
				return fmt.Errorf("got %+v, want %s with a complete body: %t", entries, path, want)
			}
			return nil
		})
	}
}

func TestDenialsOfSplitTargetAreCounted(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "blue", "web")
	blue, target := &r.cfg.Backends[0].Options, &r.cfg.Backends[1].Options
	blue.Split = []inventory.SplitTarget{{Pool: "web", Weight: 100}}
	blue.Access = []inventory.AccessRule{{Path: "/owner", Allow: []string{"198.51.100.0/24"}}}
	target.Access = []inventory.AccessRule{{Path: "/target", Allow: []string{"198.51.100.0/24"}}}
	r.options.StatsInterval, r.cfg.Counted, r.cfg.Canaries = 100*time.Millisecond, []string{"web"}, []string{"web"}
	r.start()
	r.apply()
	r.leadsTo(map[string]string{"a.test/": "web"})
	for _, path := range []string{"/owner", "/target", "/target"} {
		r.whose("a.test", path)
	}
	r.counted("the target's denials alone", func(s inventory.PoolSample) bool { return s.Denied == 2 && s.ServerErrors == 0 })
}
