package haproxy_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/poll"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// needHAProxy returns the program and skips without it. Tests get a wrapper that starts sooner, and benchmarks the program itself.
func needHAProxy(t testing.TB) string {
	t.Helper()
	program := need.Installed(t, "haproxy")
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		return program
	}
	return must(filepath.Abs("testdata/quick/haproxy"))
}

// rig is one HAProxy in a directory of its own, with the Sync that keeps it.
type rig struct {
	t       testing.TB
	dir     string
	binary  string
	options haproxy.Options
	managed haproxy.ManagedOptions
	sync    *haproxy.Sync
	front   string // address of the frontend
	stop    func() // ends the agent, not HAProxy
	cfg     haproxy.Config
	rev     int64
}

// newRig makes a directory and picks addresses. Nothing runs yet. HAProxy is
// ended after the test.
func newRig(t testing.TB) *rig {
	t.Helper()
	need.Time(t)
	binary := needHAProxy(t)
	dir, err := os.MkdirTemp("", "dpx")
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, dir: dir, binary: binary, front: freeAddr(t)}
	r.managed = haproxy.ManagedOptions{
		Binary:       binary,
		ConfigFile:   filepath.Join(dir, "haproxy.cfg"),
		MasterSocket: filepath.Join(dir, "master.sock"),
		PIDFile:      filepath.Join(dir, "haproxy.pid"),
		LogFile:      filepath.Join(dir, "haproxy.log"),
		Logger:       testLogger(),
	}
	r.options = haproxy.Options{
		Binary: binary, ConfigFile: r.managed.ConfigFile, Logger: testLogger(),
		AuditInterval: 200 * time.Millisecond, RetryMin: 50 * time.Millisecond, FlushInterval: 20 * time.Millisecond,
	}
	r.cfg = haproxy.Config{
		Global: haproxy.Global{AdminSocket: filepath.Join(dir, "admin.sock"), HardStopAfter: 5 * time.Second},
		Binds:  []haproxy.Bind{{Address: r.front}},
		File:   r.managed.ConfigFile,
		Backends: []haproxy.Backend{{
			Name: "web", HealthCheckPath: "/", CheckInter: 100 * time.Millisecond, CheckFall: 2, CheckRise: 1,
		}},
	}
	t.Cleanup(func() {
		if r.stop != nil {
			r.stop()
		}
		p, err := haproxy.NewManaged(r.managed)
		if err == nil {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			if err := p.Stop(ctx); err != nil {
				t.Errorf("stop haproxy: %v", err)
			}
			p.Close()
		}
		if t.Failed() {
			log, _ := os.ReadFile(r.managed.LogFile)
			cfg, _ := os.ReadFile(r.managed.ConfigFile)
			t.Logf("haproxy.log:\n%s\nhaproxy.cfg:\n%s", log, cfg)
		}
		_ = os.RemoveAll(dir)
	})
	return r
}

func testLogger() *slog.Logger {
	if os.Getenv("DOPROXY_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil))
}

// start begins the agent's part.
func (r *rig) start() {
	r.t.Helper()
	m, err := haproxy.NewManaged(r.managed)
	if err != nil {
		r.t.Fatal(err)
	}
	r.startWith(m)
}

func (r *rig) startWith(p haproxy.Process) {
	r.t.Helper()
	o := r.options
	o.Process, o.AdminSocket = p, r.cfg.Global.AdminSocket
	s, err := haproxy.New(o)
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	r.sync = s
	r.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			r.t.Errorf("Run: %v", err)
		}
	})
}

// apply applies r.cfg as the next revision and waits until it has taken effect.
func (r *rig) apply() {
	r.t.Helper()
	r.push()
	rev := r.rev
	r.wait("applied", func(s haproxy.Status) bool { return s.Applied >= rev })
}

// push applies without waiting.
func (r *rig) push() {
	r.rev++
	cfg := r.cfg
	cfg.Backends = slices.Clone(cfg.Backends)
	for i := range cfg.Backends {
		cfg.Backends[i].Servers = slices.Clone(cfg.Backends[i].Servers)
	}
	r.sync.Apply(cfg, r.rev)
}

func (r *rig) wait(what string, ok func(haproxy.Status) bool) haproxy.Status {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	s, err := r.sync.Wait(ctx, ok)
	if err != nil {
		r.t.Fatalf("waiting for %s: %v: %+v", what, err, s)
	}
	return s
}

// eventually polls until ok says nil.
func (r *rig) eventually(what string, ok func() error) {
	r.t.Helper()
	eventually(r.t, what, ok)
}

var eventually = poll.Pace{Interval: 5 * time.Millisecond, Timeout: 30 * time.Second}.Eventually

// command sends a command to HAProxy as an operator would, on a connection of
// its own.
func (r *rig) command(commands ...string) []string {
	r.t.Helper()
	rt := runtime.NewClient(r.cfg.Global.AdminSocket).Through(runtime.NewMaster(r.managed.MasterSocket))
	defer rt.Close()
	answers, err := rt.Ask(context.Background(), commands...)
	if err != nil {
		r.t.Fatal(err)
	}
	return answers
}

// servers asks HAProxy for the servers of web.
func (r *rig) servers() ([]runtime.ServerState, error) {
	rt := runtime.NewClient(r.cfg.Global.AdminSocket).Through(runtime.NewMaster(r.managed.MasterSocket))
	defer rt.Close()
	states, err := rt.Servers(context.Background())
	return states["web"], err
}

// health is what the last sample says of a server.
func (r *rig) health(key string) haproxy.ServerHealth {
	s := r.sync.Sample()
	backend, name, _ := strings.Cut(key, "/")
	h, _ := s.Server(backend, name)
	return h
}

// shows waits until HAProxy has exactly these servers: "name=weight …".
func (r *rig) shows(want string) {
	r.t.Helper()
	r.eventually("servers "+want, func() error {
		states, err := r.servers()
		if err != nil {
			return err
		}
		if got := describe(states); got != want {
			return fmt.Errorf("haproxy has %q", got)
		}
		return nil
	})
}

func describe(states []runtime.ServerState) string {
	var parts []string
	for _, s := range states {
		p := fmt.Sprintf("%s=%d", s.Name, s.Weight)
		if s.Admin != 0 {
			p += fmt.Sprintf(" (admin %#x)", s.Admin)
		}
		if !s.Checks {
			p += " (no checks)"
		}
		parts = append(parts, p)
	}
	return strings.Join(parts, " ")
}

// fileShows waits until the file on disk has exactly these servers.
func (r *rig) fileShows(want string) {
	r.t.Helper()
	r.eventually("file with "+want, func() error {
		text, err := os.ReadFile(r.managed.ConfigFile)
		if err != nil {
			return err
		}
		var parts []string
		for line := range strings.Lines(string(text)) {
			f := strings.Fields(line)
			if len(f) > 3 && f[0] == "server" {
				w := slices.Index(f, "weight")
				parts = append(parts, f[1]+"="+f[w+1])
			}
		}
		if got := strings.Join(parts, " "); got != want {
			return fmt.Errorf("the file has %q", got)
		}
		return nil
	})
}

// app is a droplet's application: it answers with its name.
type app struct {
	name   string
	addr   netip.AddrPort
	served atomic.Int64
	slow   atomic.Int64 // ns per request
	errors atomic.Int64 // every so many requests one is answered with status 500; 0: none is
	health string       // the only path below /health that it knows, if it is set before the first request
	close  func()
	// holding receives when a request for /held is there; it is answered after release.
	holding chan struct{}
	release chan struct{}
}

// hold lets requests for /held wait until the function that it returns is called.
func (a *app) hold(t testing.TB) (release func()) {
	a.holding, a.release = make(chan struct{}, 16), make(chan struct{})
	release = sync.OnceFunc(func() { close(a.release) })
	t.Cleanup(release)
	return release
}

// echo takes over a connection and sends back what comes.
func echo(w http.ResponseWriter) {
	conn, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	for {
		line, err := rw.ReadString('\n')
		if err != nil {
			return
		}
		fmt.Fprint(conn, line)
	}
}

func stop(t testing.TB, pid int) {
	t.Helper()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
}

func resume(t testing.TB, pid int) {
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil && !errors.Is(err, syscall.ESRCH) {
		t.Error(err)
	}
}

// template gives the operator's template: {{ .Text }} in it is the built-in one.
// What write is called with later takes its place at the next reload.
func (r *rig) template(text string) (write func(text string)) {
	r.t.Helper()
	file := filepath.Join(r.dir, "haproxy.cfg.tmpl")
	write = func(text string) {
		r.t.Helper()
		text = strings.ReplaceAll(text, "{{ .Text }}", haproxy.DefaultTemplate())
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			r.t.Fatal(err)
		}
	}
	write(text)
	r.options.Template = haproxy.TemplateFile(file)
	return write
}

func newApp(t testing.TB, name string) *app {
	t.Helper()
	return newAppBehind(t, name, func(l net.Listener) net.Listener { return l })
}

// newAppBehind returns an app that takes connections from what wrap returns for its listener.
func newAppBehind(t testing.TB, name string, wrap func(net.Listener) net.Listener) *app {
	t.Helper()
	a := &app{name: name}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a.addr = l.Addr().(*net.TCPAddr).AddrPort()
	l = wrap(l)
	var running sync.RWMutex // not a WaitGroup: a handler can start while close waits
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if !running.TryRLock() {
			return
		}
		defer running.RUnlock()
		switch {
		case req.URL.Path == "/echo":
			echo(w)
			return
		case a.health != "" && strings.HasPrefix(req.URL.Path, "/health"):
			if req.URL.Path != a.health {
				w.WriteHeader(http.StatusNotFound)
			}
			return
		case req.URL.Path == "/held" && a.holding != nil:
			a.holding <- struct{}{}
			<-a.release
		}
		if req.Method != http.MethodGet || req.URL.Path != "/" {
			n := a.served.Add(1)
			time.Sleep(time.Duration(a.slow.Load()))
			if every := a.errors.Load(); every > 0 && n%every == 0 {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}
		_, _ = io.Copy(io.Discard, req.Body)
		_, _ = io.WriteString(w, name)
	})}
	done := make(chan struct{})
	go func() { defer close(done); _ = srv.Serve(l) }()
	a.close = sync.OnceFunc(func() { _ = srv.Close(); <-done; running.Lock() })
	t.Cleanup(a.close)
	return a
}

func (a *app) server(weight uint16) haproxy.Server {
	id, _ := strconv.ParseUint(strings.TrimPrefix(a.name, "www-"), 10, 32)
	return haproxy.Server{Name: a.name, Address: a.addr.Addr(), Port: a.addr.Port(), Weight: weight, ServerID: uint32(id), ID: 1, Hostname: "host-" + a.name}
}

// client asks the frontend; a connection is made for each when fresh is set.
func newClient(fresh bool) *http.Client {
	return &http.Client{
		Timeout:   20 * time.Second,
		Transport: &http.Transport{DisableKeepAlives: fresh, MaxIdleConnsPerHost: 16},
	}
}

func (r *rig) get(path string) (string, error) {
	c := newClient(true)
	resp, err := c.Get("http://" + r.front + path)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", err
	}
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %d", resp.StatusCode)
	}
	return string(body), nil
}

// answers waits until the frontend is answered by an app of that name.
func (r *rig) answers(name string) {
	r.t.Helper()
	r.eventually("an answer of "+name, func() error {
		got, err := r.get("/x")
		if err == nil && got != name {
			err = fmt.Errorf("answered by %s", got)
		}
		return err
	})
}

// load sends requests from several connections until stop is called, which
// returns how many were sent and those that failed.
func (r *rig) load(workers int) (stop func() (int64, []error)) {
	return r.loadWith(workers, newClient, "http://"+r.front+"/load")
}

func (r *rig) loadWith(workers int, newClient func(fresh bool) *http.Client, url string) (stop func() (int64, []error)) {
	time.Sleep(time.Until(r.sync.Status().Since.Add(startDelay))) // earlier requests would wait while the test proceeds
	ctx, cancel := context.WithCancel(context.Background())
	var sent atomic.Int64
	var mu sync.Mutex
	var failed []error
	var wg sync.WaitGroup
	for i := range workers {
		wg.Go(func() {
			c := newClient(i%2 == 0)
			defer c.CloseIdleConnections()
			for ctx.Err() == nil {
				// A POST: Go would silently send a GET again.
				resp, err := c.Post(url, "text/plain", strings.NewReader("x"))
				sent.Add(1)
				if err == nil {
					_, err = io.Copy(io.Discard, resp.Body)
					_ = resp.Body.Close()
					if err == nil && resp.StatusCode != http.StatusOK {
						err = fmt.Errorf("status %d", resp.StatusCode)
					}
				}
				if err != nil {
					mu.Lock()
					failed = append(failed, err)
					mu.Unlock()
				}
				time.Sleep(time.Millisecond)
			}
		})
	}
	return func() (int64, []error) {
		cancel()
		wg.Wait()
		if len(failed) > 0 {
			rerun.Forbid(r.t, rerun.FailedRequest)
		}
		return sent.Load(), failed
	}
}

// freeAddr returns an unused address. Its port differs from that of every other, because a configuration may not use a port twice.
func freeAddr(t testing.TB) string {
	t.Helper()
	return fmt.Sprintf("127.%d.%d.%d:%d", 200+rand.IntN(50), rand.IntN(256), 1+rand.IntN(254), freeport.Port(t))
}
