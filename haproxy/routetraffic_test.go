package haproxy_test

import (
	"bufio"
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// formerTemplate is the built-in template of the version before routes were looked up in a map. People have templates of their own that
// were written from it.
//
//go:embed testdata/former.cfg.tmpl
var formerTemplate string

// formerTemplateWithPaths is accepted with backend.paths, because it rejects the paths that it would have to normalize.
var formerTemplateWithPaths = strings.Replace(formerTemplate, "    option forwardfor\n", `    option forwardfor
    http-request deny if { str(/paths),map_str({{ .SettingsMap }}) -m found } { path -m reg '[%;\\]|/[/.]' }
`, 1)

// serveRoutes adds a backend with an app that answers with the backend's name.
func (r *rig) serveRoutes(name string, hosts, paths []string) {
	a := newApp(r.t, name)
	s := a.server(100)
	s.Name, s.ServerID = "www-1", 1
	r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{
		Name: name, Hosts: hosts, Paths: paths, CheckInter: 100 * time.Millisecond, CheckRise: 1, Servers: []haproxy.Server{s},
	})
}

// send sends a request as it is typed, and returns the answer's status and body.
func (r *rig) send(request string) string {
	r.t.Helper()
	conn, err := net.Dial("tcp", r.front)
	if err != nil {
		r.t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	fmt.Fprint(conn, request)
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	var body bytes.Buffer
	_, _ = body.ReadFrom(answer.Body)
	if answer.StatusCode == http.StatusOK {
		return body.String()
	}
	return answer.Status
}

// whose returns the name of the app that answers a POST for a host and a path, or the status of the answer.
func (r *rig) whose(host, path string) string {
	r.t.Helper()
	return r.send("POST " + path + " HTTP/1.1\r\nHost: " + host + "\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
}

// leadsTo waits until requests, written as host and path, are answered as is wanted.
func (r *rig) leadsTo(want map[string]string) {
	r.t.Helper()
	for request, name := range want {
		i := strings.IndexByte(request, '/')
		r.eventually(request, func() error {
			if got := r.whose(request[:i], request[i:]); got != name {
				return fmt.Errorf("answered by %s, want %s", got, name)
			}
			return nil
		})
	}
}

// precedence is a set of pools whose names are in the wrong order, and where requests go.
func precedence(r *rig) (want map[string]string) {
	r.cfg.Backends = nil
	r.serveRoutes("a-star-path", []string{"*.example.com"}, []string{"/shop"})
	r.serveRoutes("all", []string{"*.example.com"}, nil)
	r.serveRoutes("deeper", []string{"*.b.example.com", "d.example.com"}, nil)
	r.serveRoutes("every", nil, nil)
	r.serveRoutes("path", nil, []string{"/shop", "/shop/cart"})
	r.serveRoutes("x-long", []string{"D.example.com"}, []string{"/shop/*", "/long"})
	r.serveRoutes("z-one", []string{"a.example.com"}, nil)
	r.serveRoutes("z-partial", []string{"c.example.com"}, []string{"/only"})
	return map[string]string{
		"a.example.com/": "z-one", "a.example.com/shop/x": "z-one", "A.Example.com:81/shop": "z-one", "a.example.com./": "z-one",
		"x.example.com/": "all", "x.example.com/shop": "a-star-path", "x.example.com/shopping": "all", "x.y.z.w.v.u.example.com/shop/": "a-star-path",
		"x.b.example.com/shop": "deeper", "b.example.com/shop": "a-star-path",
		"d.example.com/": "deeper", "d.example.com/shop": "x-long", "d.example.com/shop/cart": "x-long", "d.example.com/longer": "deeper",
		"c.example.com/only/this": "z-partial", "c.example.com/shop": "a-star-path", "c.example.com/": "all",
		"example.com/": "every", "example.com/shop/cart?x=/y": "path", "localhost/": "every", "[::1]:80/shop": "path",
	}
}

// TestPrecedence: where a request goes depends on how specific hosts and paths are, and not on the pools' names, in the built-in template and in
// one that was written from the former one.
func TestPrecedence(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{"built in": haproxy.DefaultTemplate(), "former": formerTemplateWithPaths} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.template(text)
			want := precedence(r)
			r.start()
			r.apply()
			r.leadsTo(want)
			if got := r.send("GET /shop HTTP/1.0\r\n\r\n"); got != "path" {
				t.Errorf("without a host: answered by %s", got)
			}
			if s := r.sync.Status(); s.Error != "" {
				t.Error(s.Error)
			}
		})
	}
}

// TestFormerTemplateTakesManyHosts: a template with the hosts in conditions renders to lines that HAProxy takes, however many hosts there are.
func TestFormerTemplateTakesManyHosts(t *testing.T) {
	r := newRig(t)
	r.template(formerTemplateWithPaths)
	r.cfg.Backends = nil
	var hosts []string
	for i := range 100 {
		hosts = append(hosts, fmt.Sprintf("h%d.%s.test", i, strings.Repeat("long.", 40)), fmt.Sprintf("*.s%d.test", i))
	}
	r.serveRoutes("many", hosts, []string{"/a", "/b"})
	r.start()
	r.apply()
	r.leadsTo(map[string]string{hosts[0] + "/a": "many", "x.s99.test/b/c": "many", hosts[198] + "/b": "many", hosts[0] + "/c": "503 Service Unavailable"})
}

// TestNobodysRequests: a request that no pool takes is answered with 404; without any pool it is the load balancer that is not ready.
func TestNobodysRequests(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Backends = nil
	r.start()
	r.apply()
	r.leadsTo(map[string]string{"a.test/": "503 Service Unavailable"})
	r.serveRoutes("web", []string{"a.test"}, []string{"/x"})
	r.apply()
	r.leadsTo(map[string]string{"a.test/x": "web", "a.test/": "404 Not Found", "b.test/x": "404 Not Found"})
	if got := r.send("GET /x HTTP/1.0\r\n\r\n"); got != "404 Not Found" {
		t.Errorf("without a host: %s", got)
	}
}

// TestRoutesChangeWithoutReload: hosts and paths move between pools while HAProxy runs, also where it was changed by hand, and its files say the
// same.
func TestRoutesChangeWithoutReload(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Backends = nil
	r.serveRoutes("one", []string{"a.test"}, nil)
	r.serveRoutes("two", []string{"b.test"}, nil)
	r.start()
	r.apply()
	r.leadsTo(map[string]string{"a.test/": "one", "b.test/": "two"})
	r.cfg.Backends[0].Hosts, r.cfg.Backends[1].Hosts = []string{"b.test", "*.c.test"}, nil
	r.cfg.Backends[1].Paths = []string{"/x"}
	r.apply()
	want := map[string]string{"a.test/": "404 Not Found", "b.test/x": "one", "a.test/x": "two", "y.c.test/x": "one"}
	for request, name := range want { // from the revision on, not some time later
		i := strings.IndexByte(request, '/')
		if got := r.whose(request[:i], request[i:]); got != name {
			t.Errorf("%s: answered by %s, want %s", request, got, name)
		}
	}
	if s := r.sync.Status(); s.Reloads != 0 || s.Error != "" {
		t.Fatalf("%+v", s)
	}
	maps := func() []string { files, _ := filepath.Glob(r.managed.ConfigFile + ".routes-*.map"); return files }
	r.eventually("one map on disk, as it was applied", func() error {
		if files := maps(); len(files) != 1 {
			return fmt.Errorf("%q", files)
		} else if text, err := os.ReadFile(files[0]); err != nil || !strings.Contains(string(text), "\nc.test*/ one\n") {
			return fmt.Errorf("%w: %s", errors.Join(err, errors.New("it has")), text)
		}
		return nil
	})
	r.stop()
	id := r.mapID("routes")
	r.command("set map "+id+" b.test/ two", "del map "+id+" /x/")
	r.command("set map " + r.mapID("fast") + " b.test/ two")
	r.leadsTo(map[string]string{"b.test/": "two", "a.test/x": "404 Not Found"})
	r.start() // another agent
	r.apply()
	r.leadsTo(want)
	r.command("clear map " + id)
	if _, err := r.sync.Audit(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.leadsTo(want)
	const routes = 3
	if got := r.sync.Status().Repairs; got != routes {
		t.Errorf("got %d repairs, want %d", got, routes)
	}

	// The agent's first write may still be due. It also restores the file, and then no audit finds it missing.
	file := maps()[0]
	r.eventually("an audit that finds the file missing", func() error {
		if err := os.Remove(file); err != nil {
			return err
		}
		if _, err := r.sync.Audit(t.Context()); err != nil {
			return err
		}
		if got := r.sync.Status().Repairs; got != routes+1 {
			return fmt.Errorf("got %d repairs, want %d", got, routes+1)
		}
		return nil
	})
	if got := maps(); len(got) != 1 {
		t.Errorf("got the maps %q on disk, want only %s", got, file)
	}
	if got := r.sync.Status().Reloads; got != 0 {
		t.Errorf("got %d reloads, want none", got)
	}
}

// TestAgentAsksForRoutes: HAProxy names the backend of a request to the agent, for each route, and to nobody else. Droplets get nothing of it.
func TestAgentAsksForRoutes(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	precedence(r)
	r.start()
	r.apply()
	ask := func(host, path, secret string) string {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodHead, "http://"+r.front+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = host
		if secret != "" {
			req.Header.Set(haproxy.RouteHeader, secret)
		}
		answer, err := newClient(true).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		return answer.Header.Get(haproxy.RouteHeader)
	}
	examples := r.cfg.RouteExamples()
	if len(examples) < 10 {
		t.Fatalf("%+v", examples)
	}
	for _, e := range examples {
		r.sync.DiscountRequest(e.Backend)
		if got := ask(e.Host, e.Path, r.sync.RouteSecret()); got != e.Backend {
			t.Errorf("%+v is taken by %s", e, got)
		}
	}
	r.eventually("a sample that has the checks", func() error {
		traffic := r.nextSample().Traffic
		if traffic == nil || traffic.Pools[examples[len(examples)-1].Backend].Requests == 0 {
			return fmt.Errorf("got %+v", traffic)
		}
		if got := traffic.Pools[examples[0].Backend]; !got.EndsRouteChecks {
			t.Errorf("got the counts %+v, want EndsRouteChecks", got)
		}
		for pool, app := range traffic.Apps {
			if app.Requests > 0 {
				t.Errorf("the droplets of %s got %d requests, want none: they would count for or against a release", pool, app.Requests)
			}
		}
		return nil
	})
	for _, other := range []string{"", "x", "a.example.com/", "/", "a.example.com", r.sync.RouteSecret()[1:]} {
		if got := ask("a.example.com", "/", other); got != "" {
			t.Errorf("with %q everybody hears of %s", other, got)
		}
	}
}

// headersOf returns what an app gets of the headers of a request from HAProxy's own machine.
func (r *rig) headersOf(t *testing.T, address string, headers ...string) http.Header {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET /headers HTTP/1.1\r\nHost: a\r\nConnection: close\r\n%s\r\n", strings.Join(append(headers, ""), "\r\n"))
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	var got http.Header
	if err := json.NewDecoder(answer.Body).Decode(&got); err != nil {
		t.Fatalf("status %s: %v", answer.Status, err)
	}
	return got
}

// TestForwardedHeaders: droplets see the client that a trusted proxy names, and nobody else can name one.
func TestForwardedHeaders(t *testing.T) {
	t.Parallel()
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { _ = json.NewEncoder(w).Encode(req.Header) }))
	t.Cleanup(app.Close)
	r := newRig(t)
	server := haproxy.Server{Name: "www-1", Address: netip.MustParseAddr("127.0.0.1"), Port: uint16(app.Listener.Addr().(*net.TCPAddr).Port), Weight: 100}
	r.cfg.Backends = []haproxy.Backend{{Name: "web", Servers: []haproxy.Server{server}}}
	secure := haproxy.Bind{Address: freeAddr(t), Certificate: must(filepath.Abs("testdata/test.pem"))}
	r.cfg.Binds = append(r.cfg.Binds, secure)
	log := must(net.ListenPacket("udp", "127.0.0.1:0"))
	t.Cleanup(func() { log.Close() })
	r.cfg.Global.Log = log.LocalAddr().String()
	logged := func() string {
		t.Helper()
		line := make([]byte, 2000)
		_ = log.SetReadDeadline(time.Now().Add(20 * time.Second))
		for {
			n, _, err := log.ReadFrom(line)
			if err != nil {
				t.Fatal(err)
			}
			if _, request, ok := strings.Cut(string(line[:n]), "]: "); ok && strings.Contains(request, "/headers") {
				return request
			}
		}
	}
	const forged, proto = "X-Forwarded-For: 192.0.2.66, 198.51.100.7", "X-Forwarded-Proto: https"
	want := func(what string, got http.Header, forwarded, proto, client string) {
		t.Helper()
		if f := strings.Join(got.Values("X-Forwarded-For"), ", "); f != forwarded || strings.Join(got.Values("X-Forwarded-Proto"), ",") != proto {
			t.Errorf("%s: the app sees %q and %q, want %q and %q", what, f, got.Values("X-Forwarded-Proto"), forwarded, proto)
		}
		if line := logged(); !strings.HasPrefix(line, client+":") {
			t.Errorf("%s: the log has %s", what, line)
		}
	}
	r.start()
	r.apply()
	r.eventually("an answer", func() error { return errors.Join(dialled(r.front), dialled(secure.Address)) })
	want("nobody is trusted", r.headersOf(t, r.front, forged, proto), "192.0.2.66, 198.51.100.7, 127.0.0.1", "http", "127.0.0.1")
	r.cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("127.0.0.0/8")}
	r.apply()
	want("by a trusted proxy", r.headersOf(t, r.front, forged, proto), "192.0.2.66, 198.51.100.7, 127.0.0.1", "https", "198.51.100.7")
	want("by two", r.headersOf(t, r.front, forged+", 203.0.113.9", proto), "192.0.2.66, 198.51.100.7, 203.0.113.9, 127.0.0.1", "https", "198.51.100.7")
	want("by one that says nothing", r.headersOf(t, r.front), "127.0.0.1", "http", "127.0.0.1")
	r.cfg.TrustedProxies = r.cfg.TrustedProxies[:1]
	r.apply()
	want("by one that is not trusted", r.headersOf(t, r.front, forged, proto), "127.0.0.1", "http", "127.0.0.1")
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func dialled(address string) error {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		conn.Close()
	}
	return err
}

// TestRetries: what got no answer is sent again if that can do no harm.
func TestRetries(t *testing.T) {
	t.Parallel()
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	var mu sync.Mutex
	sent := map[string]int{}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				req, err := http.ReadRequest(bufio.NewReader(conn))
				if err != nil {
					return
				}
				_, _ = io.Copy(io.Discard, req.Body)
				mu.Lock()
				sent[req.Method]++
				isSecond := sent[req.Method] > 1
				mu.Unlock()
				if isSecond { // the first one gets no answer
					fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
				}
			}()
		}
	}()
	r := newRig(t)
	server := haproxy.Server{Name: "www-1", Address: netip.MustParseAddr("127.0.0.1"), Port: uint16(l.Addr().(*net.TCPAddr).Port), Weight: 100}
	r.cfg.Backends = []haproxy.Backend{{Name: "web", Servers: []haproxy.Server{server}}}
	r.start()
	r.apply()
	for method, want := range map[string]int{"GET": 2, "HEAD": 2, "POST": 1, "PUT": 1, "DELETE": 1, "PATCH": 1, "OPTIONS": 1} {
		conn := must(net.Dial("tcp", r.front))
		fmt.Fprintf(conn, "%s /x HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", method)
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err == nil {
			answer.Body.Close()
		}
		conn.Close()
		mu.Lock()
		if isAnswered := err == nil && answer.StatusCode == http.StatusOK; sent[method] != want || isAnswered != (want == 2) {
			t.Errorf("%s reached the app %d times: %v", method, sent[method], err)
		}
		mu.Unlock()
	}
}

// TestPoolNamedLikeTheFrontend: a pool may have the name that HAProxy's frontend has otherwise, also with a canary.
func TestPoolNamedLikeTheFrontend(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Backends = nil
	r.serveRoutes("other", []string{"other.test"}, nil)
	r.start()
	r.apply()
	if stat := r.command("show stat -1 1 -1")[0]; !strings.Contains(stat, "\ndoproxy,FRONTEND,") {
		t.Errorf("the frontend that scripts know is missing: %s", stat)
	}
	r.serveRoutes("doproxy", nil, nil)
	r.cfg.Backends[1].LogResponses = true
	r.apply()
	r.leadsTo(map[string]string{"a.test/": "doproxy", "other.test/": "other"})
	if log, _ := os.ReadFile(r.managed.LogFile); bytes.Contains(log, []byte("[WARNING]")) && bytes.Contains(log, []byte("name")) {
		t.Errorf("haproxy warns: %s", log)
	}
}

// TestMetrics: the statistics port has HAProxy's own metrics, if the program has them.
func TestMetrics(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Global.StatsBind = freeAddr(t)
	r.start()
	r.apply()
	has := strings.Contains(string(must(exec.Command(r.binary, "-vv").Output())), "+PROMEX")
	answer, err := newClient(true).Get("http://" + r.cfg.Global.StatsBind + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if body := must(io.ReadAll(answer.Body)); bytes.Contains(body, []byte("\nhaproxy_frontend_http_requests_total{proxy=\"doproxy\"}")) != has {
		t.Errorf("with metrics: %v, %s", has, body[:min(500, len(body))])
	}
}
