package haproxy_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

// throughReload sends a request twice on one connection, with a reload in between, and returns both responses.
func (r *rig) throughReload(headers string) (before, after string) {
	r.t.Helper()
	conn := must(net.Dial("tcp", r.front))
	defer conn.Close()
	reader := bufio.NewReader(conn)
	send := func() string {
		fmt.Fprintf(conn, "GET /x HTTP/1.1\r\nHost: a.test\r\n%s\r\n", headers)
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		return fmt.Sprintf("%d %s", response.StatusCode, must(io.ReadAll(response.Body)))
	}

	before = send()
	worker := r.sync.Status().PID
	r.cfg.Timeouts.Queue += time.Minute
	r.apply()
	r.awaitStopping(worker)
	return before, send()
}

// awaitStopping waits until a worker knows that it has been replaced.
func (r *rig) awaitStopping(pid int) {
	r.t.Helper()
	r.eventually("the old worker", func() error {
		info, err := runtime.NewMaster(r.managed.MasterSocket).AskWorker(r.t.Context(), pid, "show info")
		if err == nil && !strings.Contains(info, "Stopping: 1") {
			return errors.New("it is not stopping yet")
		}
		return err
	})
}

// TestReloadOfPoolThatCanScaleToZero: an open connection gets what it got before, with or without a droplet.
func TestReloadOfPoolThatCanScaleToZero(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		maxConn int
		weight  uint16
		want    string
	}{
		"serving":      {0, 100, "200 web"},
		"with maxconn": {1, 100, "200 web"},
		"booting":      {0, 0, "503 Starting, please try again soon.\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newSplitRig(t, "web")
			b := &r.cfg.Backends[0]
			b.RetryAfter, b.MaxConn, b.Servers[0].Weight = time.Minute, test.maxConn, test.weight
			r.start()
			r.apply()
			r.wait("the first check", func(s haproxy.Status) bool { return s.Held == 0 })

			if before, after := r.throughReload(""); before != test.want || after != test.want {
				t.Errorf("got %q before the reload and %q after it, want %q", before, after, test.want)
			}
		})
	}
}

// TestReloadKeepsClientsInTheirPool: an open connection stays in its pool of a split, and one whose pool is empty stays in the other.
func TestReloadKeepsClientsInTheirPool(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "blue", "green")
	r.cfg.Backends[0].Options.Split = []inventory.SplitTarget{{Pool: "green", Weight: 10}}
	r.start()
	expect := func(bucket int, want string) {
		t.Helper()
		r.apply()
		r.wait("the first checks", func(s haproxy.Status) bool { return s.Held == 0 })
		if before, after := r.throughReload(fmt.Sprintf("Cookie: doproxy_split_blue=%d\r\n", bucket)); before != want || after != want {
			t.Errorf("bucket %d: got %q before the reload and %q after it, want %q", bucket, before, after, want)
		}
	}

	expect(0, "200 blue")
	expect(99, "200 green")
	r.cfg.Backends[1].Servers = nil
	expect(99, "200 blue")
}

var peersFlags = regexp.MustCompile(`id=doproxy_limits .*flags=0x([0-9a-f]+)`)

// awaitPeers waits until the worker has the counters of the previous one. Until then, it would not pass on its own either.
func (r *rig) awaitPeers() {
	const finished = 3 // PEERS_RESYNC_FINISHED in HAProxy's peers.c
	r.eventually("the peers", func() error {
		answer := r.command("show peers")[0]
		if m := peersFlags.FindStringSubmatch(answer); m == nil || must(strconv.ParseUint(m[1], 16, 32))&finished != finished {
			return fmt.Errorf("HAProxy has %s", answer)
		}
		return nil
	})
}
