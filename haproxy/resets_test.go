package haproxy_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// resetAfter sends a response as it is written, and resets the connection once it has begun to reach the client.
func resetAfter(w http.ResponseWriter, response string, isReceived <-chan struct{}) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	fmt.Fprint(conn, response)
	<-isReceived
	_ = conn.(*net.TCPConn).SetLinger(0)
	conn.Close()
}

// TestResetsInPoolWithOptions: neither the rules that change a response nor sampling affect which resets count.
func TestResetsInPoolWithOptions(t *testing.T) {
	t.Parallel()
	page := strings.Repeat("text ", 1000)
	head := fmt.Sprintf("HTTP/1.1 200 OK\r\nServer: a-long-name\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n", len(page))
	responses := map[string]string{"/whole": head + page, "/cut": head + page[1:], "/empty": "HTTP/1.1 204 No Content\r\n\r\n"}
	received := make(chan struct{})
	reset := make(chan struct{})
	r := newRig(t)
	r.options.StatsInterval = 100 * time.Millisecond
	r.serveHandler(func(w http.ResponseWriter, req *http.Request) {
		if response, isReset := responses[req.URL.Path]; isReset {
			resetAfter(w, response, received)
			reset <- struct{}{}
		}
	}, inventory.Backend{Compression: true, StickyCookie: "server", ResponseHeaders: map[string]string{"Server": "", "X-Added": "yes"}})
	r.cfg.Counted = []string{"web"}
	r.apply()
	send := func(path string, times int) {
		for range times {
			conn := must(net.Dial("tcp", r.front))
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(hangsAfter))
			fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: a.test\r\nAccept-Encoding: gzip\r\nContent-Length: 9\r\n\r\n", path)
			must(conn.Read(make([]byte, 1)))

			received <- struct{}{}
			<-reset
			fmt.Fprint(conn, "x") // HAProxy notices the reset when it forwards this
		}
		r.awaitSample(t, "web") // the clients stay until the last reset
	}

	var want int64
	for _, step := range []struct {
		path         string
		times, oneIn int
		cutOff       int64
	}{{"/whole", 3, 1, 0}, {"/cut", 3, 1, 3}, {"/empty", 3, 1, 0}, {"/whole", 20, 2, 0}} {
		must(r.sync.SampleLog(t.Context(), map[string]int{"web": step.oneIn}))
		send(step.path, step.times)

		want += step.cutOff
		if got := r.awaitSample(t, "web").Pools["web"].CutOff; got != want {
			t.Fatalf("after %+v: got %d responses that were cut off, want %d", step, got, want)
		}
	}
}
