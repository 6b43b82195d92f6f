package e2e

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

// startLimited starts one node with a setting in its haproxy section.
func startLimited(t testing.TB, setting string) *cluster {
	c := start(t, "--nodes", "1", "--desired", "1")
	c.configure(0, func(file string) string { return strings.Replace(file, "haproxy:\n", "haproxy:\n  "+setting+"\n", 1) })
	c.killed(0)
	c.restart(0)
	eventually(t, "the node is ready", func() error { return ready(c.Nodes[0]) })
	c.follows(1)
	return c
}

func TestOverloadRaisesACondition(t *testing.T) {
	t.Parallel()
	c := startLimited(t, "maxconn: 5")
	for range 5 {
		upgraded(t, c.Nodes[0].HTTP)
	}
	c.says(0, "at its connection limit")
}

// webSocket is a TLS connection to the simulator's echo handler. After the upgrade, HAProxy does not look at the frames.
type webSocket struct {
	net.Conn
	in *bufio.Reader
}

func (w *webSocket) open(address string) (err error) {
	if w.Conn, err = tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", address, &tls.Config{InsecureSkipVerify: true}); err != nil {
		return err
	}
	fmt.Fprint(w, "GET /echo HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	w.in = bufio.NewReader(w)
	resp, err := http.ReadResponse(w.in, nil) //nolint:bodyclose // the connection becomes a tunnel
	if err == nil && resp.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return err
}

func (w *webSocket) isOpen() bool {
	w.SetDeadline(time.Now().Add(patience))
	io.WriteString(w, strings.Repeat("x", 1023)+"\n")
	_, err := w.in.ReadSlice('\n')
	return err == nil
}

// residentMB returns the memory of a process, including shared pages, or 0 if it has exited.
func residentMB(pid int) float64 { return memoryMB(pid, "VmRSS") }

func memoryMB(pid int, kind string) float64 {
	var kib float64
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), kind+":")
	fmt.Sscan(rest, &kib)
	return kib * 1024 / 1e6
}

// BenchmarkMemory holds 5,000 TLS WebSockets through 50 reloads, on a node that plans for the memory of the smallest droplet. Before each
// reload a random tenth of the clients reconnect, as do those that were cut, and all send a message.
func BenchmarkMemory(b *testing.B) {
	const clients, reloads, limitMB = 5000, 50, 700
	c := startLimited(b, "memory_mib: 960")
	c.ok(0, originCertificate(b, c.file, 1, time.Hour)...)
	address, sockets := net.JoinHostPort(hostOf(b, c.Nodes[0]), "8443"), make([]webSocket, clients)
	var cut atomic.Int64
	use := func(i int) {
		if w := &sockets[i]; w.in != nil {
			if !w.isOpen() {
				cut.Add(1)
			} else if rand.IntN(10) > 0 {
				return
			}
			w.Close()
		}
		if err := sockets[i].open(address); err != nil {
			b.Error(err)
		}
	}
	stop := c.watchMemory()
	for round := 0; round <= reloads && !b.Failed(); round++ {
		if round > 0 {
			c.ok(0, "reload")
		}
		var all sync.WaitGroup
		for first := range 50 {
			all.Go(func() {
				for i := first; i < clients; i += 50 {
					use(i)
				}
			})
		}
		all.Wait()
	}
	peakMB, oldWorkers := stop()
	var reported float64
	_, rest, _ := strings.Cut(c.metrics(c.Nodes[0].Health), "\ndoproxy_haproxy_cut_connections_total ")
	fmt.Sscan(rest, &reported)
	for i := range sockets {
		if !b.Failed() && !sockets[i].isOpen() {
			cut.Add(1)
		}
	}
	b.ReportMetric(peakMB, "peak-MB")
	b.ReportMetric(float64(oldWorkers), "old-workers")
	b.ReportMetric(float64(cut.Load()), "cut")
	b.ReportMetric(reported, "reported-cut")
	if peakMB > limitMB {
		b.Errorf("the agent and HAProxy took %.0f MB, with up to %d old workers", peakMB, oldWorkers)
	}
	if events := c.ok(0, "events"); !strings.Contains(events, "too many old workers") {
		b.Errorf("no event reports the cuts:\n%s", events)
	}
}

// watchMemory samples the first node's agent and HAProxy until stop is called, which returns the peaks.
func (c *cluster) watchMemory() (stop func() (peakMB float64, oldWorkers int)) {
	master := runtime.NewMaster(filepath.Join(filepath.Dir(c.Nodes[0].ConfigFile), "master.sock"))
	var isDone atomic.Bool
	var watcher sync.WaitGroup
	peakMB, oldWorkers := 0.0, 0
	watcher.Go(func() {
		for ; !isDone.Load(); time.Sleep(100 * time.Millisecond) {
			p, _ := master.Processes(c.t.Context()) // it does not respond during a reload
			mb := 0.0
			for _, pid := range append(p.OldWorkers, p.WorkerPID, p.MasterPID, c.Nodes[0].PID) {
				mb += residentMB(pid)
			}
			peakMB, oldWorkers = max(peakMB, mb), max(oldWorkers, len(p.OldWorkers))
		}
	})
	return func() (float64, int) {
		isDone.Store(true)
		if watcher.Wait(); oldWorkers == 0 {
			c.t.Error("no old worker was measured")
		}
		return peakMB, oldWorkers
	}
}
