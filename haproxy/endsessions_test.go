package haproxy_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// tunnel opens a connection that lives on, as a WebSocket does, and returns a function that sends a line and expects it back.
func (r *rig) tunnel() (net.Conn, func(text string) error) {
	r.t.Helper()
	conn, err := net.Dial("tcp", r.front)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "GET /echo HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, nil)
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		r.t.Fatalf("%v, %v", resp, err)
	}
	resp.Body.Close()
	return conn, func(text string) error {
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		defer conn.SetDeadline(time.Time{})
		fmt.Fprintln(conn, text)
		if got, err := in.ReadString('\n'); err != nil || got != text+"\n" {
			return fmt.Errorf("echo %q, %w", got, err)
		}
		return nil
	}
}

// vanishing is a listener whose machine seems to have vanished once gone is closed: connections that it has are silent, and new
// ones are not answered, because nobody takes them out of a queue that is full.
type vanishing struct {
	net.Listener
	gone, closed chan struct{}
}

func (v *vanishing) Close() error {
	close(v.closed)
	return v.Listener.Close()
}

func (v *vanishing) Accept() (net.Conn, error) {
	conn, err := v.Listener.Accept()
	if err != nil {
		return nil, err
	}
	select {
	case <-v.gone:
		<-v.closed
	default:
	}
	return conn, nil
}

func (v *vanishing) vanish(t *testing.T) {
	t.Helper()
	raw, err := v.Listener.(*net.TCPListener).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	close(v.gone)
	if err := raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }); err != nil {
		t.Fatal(err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The clients of a droplet that vanished are cut, whichever worker has them, and those of others are not.
func TestClientsOfVanishedServerAreCut(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.HardStopAfter = time.Hour
	r.cfg.Timeouts.Check = 300 * time.Millisecond
	v := &vanishing{gone: make(chan struct{}), closed: make(chan struct{})}
	a, b := newAppBehind(t, "www-1", func(l net.Listener) net.Listener { v.Listener = l; return v }), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	replaced, _ := r.tunnel()
	r.reload()
	newest, _ := r.tunnel()
	web.Servers = []haproxy.Server{a.server(0), b.server(100)} // www-2 comes at run time
	r.apply()
	r.answers("www-2")
	_, echo := r.tunnel()
	v.vanish(t)
	for name, conn := range map[string]net.Conn{"replaced": replaced, "newest": newest} {
		_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the client of the %s worker is left alone", name)
		}
	}
	if err := echo("still here"); err != nil {
		t.Errorf("the client of another server: %v", err)
	}
}

// WebSockets outlive reloads, and their workers are counted. When there are too many, those with the fewest clients end.
func TestReplacedWorkersAreBounded(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.HardStopAfter = time.Hour
	r.options.StatsInterval, r.options.MaxReplaced, r.options.FinishTime = 50*time.Millisecond, 2, time.Millisecond
	a := newApp(t, "www-1")
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	_, first := r.tunnel()
	_, second := r.tunnel()
	r.reload()
	few, _ := r.tunnel()
	r.reload()
	r.wait("two replaced workers", func(s haproxy.Status) bool { return s.Replaced == 2 })
	r.nextSample()
	r.nextSample()
	for _, echo := range []func(string) error{first, second} {
		if err := echo("after two reloads"); err != nil {
			t.Fatal(err)
		}
	}
	r.tunnel()
	_, third := r.tunnel()
	r.reload()
	_ = few.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.Copy(io.Discard, few); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("there are too many workers, and the one with the fewest clients goes on")
	}
	r.wait("the end of its worker", func(s haproxy.Status) bool { return s.Replaced == 2 })
	for _, echo := range []func(string) error{first, second, third} {
		if err := echo("after three"); err != nil {
			t.Error(err)
		}
	}
}
