package haproxy_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

const (
	costConnections = 32
	costTurns       = 60
	costBatches     = 25 // in a turn, each with one request per connection

	costRequest = "GET / HTTP/1.1\r\nHost: example.com\r\nUser-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Firefox/140.0\r\n\r\n"
	costPost    = "POST / HTTP/1.1\r\nHost: example.com\r\nContent-Length: 5\r\n\r\norder"
)

// handWritten is the least that tells an application its client and scheme.
const handWritten = `defaults
    mode http
    timeout connect 4s
    timeout client 30s
    timeout server 30s
frontend www
    bind $address $tls
    option forwardfor
    http-request set-header X-Forwarded-Proto $scheme
    default_backend web
backend web
    server www-1 $server
`

// otherProxies are measured if their program is installed. The first is the baseline.
var otherProxies = []struct{ name, command, config, tls string }{
	{"by-hand", "$haproxy -db -f $file", handWritten, "ssl crt $pem alpn h2,http/1.1"},
	{
		"no-headers", "$haproxy -db -f $file", strings.NewReplacer("option", "#", "http-request", "#").Replace(handWritten),
		"ssl crt $pem alpn h2,http/1.1",
	},
	{
		"by-hand-retries", "$haproxy -db -f $file", handWritten + "retry-on conn-failure empty-response\n",
		"ssl crt $pem alpn h2,http/1.1",
	},
	{"caddy", "caddy run --adapter caddyfile --config $file", `{
	admin off
	auto_https off
	ocsp_stapling off
}
$scheme://example.com:$port {
	bind $host
	$tls
	reverse_proxy $server
}`, "tls $pem $pem"},
	{
		"traefik", "traefik --global.checknewversion=false --global.sendanonymoususage=false --entrypoints.web.address=$address " +
			"--providers.file.filename=$file", `
tls: {certificates: [{certFile: "$pem", keyFile: "$pem"}]}
http:
  routers: {web: {rule: 'Host("example.com")', service: web, $tls}}
  services: {web: {loadBalancer: {servers: [{url: "http://$server"}]}}}`, "tls: {}",
	},
}

// BenchmarkRequestCost reports the CPU time of a request as a multiple of that with a hand-written HAProxy file. All proxies get the
// same short bursts in turns, so that other load on the machine affects them alike. Each ratio is the median over the turns.
func BenchmarkRequestCost(b *testing.B) {
	for _, scheme := range []string{"http", "https"} {
		b.Run(scheme, func(b *testing.B) {
			c := &costBench{b: b, scheme: scheme, server: startFastServer(b), certificate: newSecuredRig(b).issue("example.com")}
			c.startOthers()
			c.startDoproxy("1-pool", 1, "example.com")
			c.startDoproxy("250-pools", 250, "example.com")
			c.startDoproxy("no-retries", 1, "example.com", `{{ define "defaults" }}retry-on conn-failure{{ end }}`)
			c.startDoproxy("all-rules", 1, "*.com") // a wildcard has no fast path
			c.compare(measuredProxy.sendSmallRequests)
		})
	}
}

// BenchmarkPostCost is BenchmarkRequestCost for a small POST.
func BenchmarkPostCost(b *testing.B) {
	for _, scheme := range []string{"http", "https"} {
		b.Run(scheme, func(b *testing.B) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") }))
			b.Cleanup(server.Close)
			at := netip.MustParseAddrPort(server.Listener.Addr().String())

			c := &costBench{b: b, scheme: scheme, server: at, certificate: newSecuredRig(b).issue("example.com")}
			c.startOthers()
			c.startDoproxy("1-pool", 1, "example.com")
			c.compare(func(p measuredProxy, b *testing.B) int { return p.sendBatches(b, costPost, costBatches/5) })
		})
	}
}

// BenchmarkBodyLimitCost is BenchmarkRequestCost for a pool with max_body_mib, and for a pool beside it.
func BenchmarkBodyLimitCost(b *testing.B) {
	c := &costBench{b: b, scheme: "http", server: startFastServer(b)}
	c.startDoproxy("no-limit", 2, "example.com")
	for name, pool := range map[string]string{"limited": "web0", "neighbor": "web1"} {
		c.bodyLimited = pool
		c.startDoproxy(name, 2, "example.com")
	}
	c.compare(measuredProxy.sendSmallRequests)
}

// BenchmarkRulesCost is BenchmarkRequestCost for a pool with one response header: alone, and beside pools with ten rules each. "one-of" is
// the worst case, a request to the last of those pools. "strip" has the fast path with strip_proxy_headers.
func BenchmarkRulesCost(b *testing.B) {
	c := &costBench{b: b, scheme: "http", server: startFastServer(b)}
	withRules := func(cfg *haproxy.Config) {
		cfg.Backends[0].ResponseHeaders = map[string]string{"X-Frame-Options": "DENY"}
		for i := range cfg.Backends[1:] {
			cfg.Backends[i+1].Options.Rules = tenRules()
		}
	}
	c.change = withRules
	c.startDoproxy("alone", 1, "example.com")
	c.startDoproxy("beside-20", 21, "example.com")
	c.startDoproxy("beside-100", 101, "example.com")

	c.change = func(cfg *haproxy.Config) {
		withRules(cfg)
		cfg.Backends[0].Options.Rules = tenRules()
	}
	c.startDoproxy("one-of-1", 1, "example.com")
	c.startDoproxy("one-of-20", 20, "example.com")
	c.startDoproxy("one-of-100", 100, "example.com")

	c.change = nil
	c.startDoproxy("fast-path", 1, "example.com")
	c.change = func(cfg *haproxy.Config) { cfg.StripProxyHeaders = true }
	c.startDoproxy("strip", 1, "example.com")
	c.compare(measuredProxy.sendSmallRequests)
}

func tenRules() []inventory.Rule {
	posts := &inventory.RequestMatch{Methods: []string{"POST"}}
	return []inventory.Rule{
		{Path: "/events", Timeout: inventory.Duration(time.Hour)},
		{Path: "/reports", Timeout: inventory.Duration(time.Minute)},
		{Path: "/login", Match: posts, RateLimit: &inventory.RateLimit{Requests: 5}},
		{Path: "/assets", ResponseHeaders: map[string]string{"Cache-Control": "max-age=31536000"}, SuccessOnly: true},
		{Path: "/embed", ResponseHeaders: map[string]string{"X-Frame-Options": ""}},
		{Path: "/hooks", RequestHeaders: map[string]string{"X-Source": "hook"}},
		{Path: "/robots.txt", Respond: &inventory.FixedResponse{Body: "User-agent: *"}},
		{Path: "/internal", Deny: true},
		{Path: "/metrics", Deny: true},
		{Path: "/api", CORS: &inventory.CORS{AllowOrigins: []string{"https://app.example.com"}}},
	}
}

// A costTurn loads a proxy, and returns the units of work that it gave it.
type costTurn func(measuredProxy, *testing.B) int

// compare reports the cost of the first proxy, and that of the others relative to it.
func (c *costBench) compare(turn costTurn) {
	b := c.b
	results := make([][]float64, len(c.proxies))
	for b.Loop() {
		for range costTurns {
			costs := make([]float64, len(c.proxies))
			for _, i := range rand.Perm(len(costs)) {
				costs[i] = c.proxies[i].measure(b, turn)
			}
			results[0] = append(results[0], costs[0])
			for i := 1; i < len(costs); i++ {
				results[i] = append(results[i], costs[i]/costs[0])
			}
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(results[0]), c.proxies[0].name+"-cpu-µs")
	for i, p := range c.proxies[1:] {
		b.ReportMetric(median(results[i+1]), "x-"+p.name)
	}
}

type costBench struct {
	b           *testing.B
	scheme      string
	server      netip.AddrPort
	certificate *haproxy.Certificate
	proxies     []measuredProxy
	bodyLimited string // a pool
	// change, if set, edits the configuration of the next proxy.
	change func(*haproxy.Config)
}

// startDoproxy runs HAProxy with a node's default settings. The first pool has the host.
func (c *costBench) startDoproxy(name string, pools int, host string, blocks ...string) {
	r := newSecuredRig(c.b)
	if len(blocks) > 0 {
		r.template(strings.Join(blocks, ""))
	}
	r.options.AuditInterval = 0
	r.cfg.Global.Log, r.cfg.Global.LogLevel, r.cfg.Backends = startSyslog(c.b, r.dir), "notice", nil
	r.cfg.HTTPS.Names = []string{"example.com"}
	address := r.secure
	if c.scheme == "http" {
		r.cfg.HTTPS, address = nil, r.front
	}
	r.start()
	r.apply()
	for i := range pools {
		r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{
			Name: fmt.Sprint("web", i), Hosts: []string{fmt.Sprintf("n%d.example.com", i)}, CheckInter: time.Minute,
			Servers: []haproxy.Server{{Name: "www-1", Address: c.server.Addr(), Port: c.server.Port(), Weight: 100, ServerID: 1}},
		})
		if b := &r.cfg.Backends[i]; b.Name == c.bodyLimited {
			b.Options.MaxBodyMiB = 1
		}
	}
	r.cfg.Backends[0].Hosts = []string{host}
	if c.change != nil {
		c.change(&r.cfg)
	}
	r.apply()
	if r.cfg.HTTPS != nil {
		r.certify(c.certificate)
	}
	must(r.sync.SampleLog(c.b.Context(), map[string]int{"web0": 128})) // as the agent does for a busy pool
	c.connect(name, r.sync.Status().PID, address)
}

func (c *costBench) startOthers() {
	for _, p := range otherProxies {
		dir, address := c.b.TempDir(), freeAddr(c.b)
		host, port, _ := strings.Cut(address, ":")
		values := map[string]string{
			"haproxy": needHAProxy(c.b), "file": filepath.Join(dir, "config.yml"), "pem": filepath.Join(dir, "site.pem"),
			"address": address, "host": host, "port": port, "scheme": c.scheme, "server": c.server.String(),
		}
		expand := func(text string) string { return os.Expand(text, func(name string) string { return values[name] }) }
		if c.scheme == "https" {
			values["tls"] = expand(p.tls)
		}
		for file, content := range map[string]string{values["file"]: expand(p.config), values["pem"]: c.certificate.Content} {
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				c.b.Fatal(err)
			}
		}
		words := strings.Fields(expand(p.command))
		cmd := exec.CommandContext(c.b.Context(), words[0], words[1:]...)
		if cmd.Err != nil {
			c.b.Logf("%s is not installed", p.name)
			continue
		}
		cmd.Env, cmd.SysProcAttr = []string{"HOME=" + dir}, &syscall.SysProcAttr{Setsid: true} // a session of its own, like doproxy's
		if err := cmd.Start(); err != nil {
			c.b.Fatal(err)
		}
		c.b.Cleanup(func() { _ = cmd.Wait() })
		c.connect(p.name, cmd.Process.Pid, address)
	}
}

// connect adds a proxy once it serves on every connection.
func (c *costBench) connect(name string, pid int, address string) {
	p := measuredProxy{name: name, pid: pid}
	for range costConnections {
		eventually(c.b, name, func() error {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				return err
			}
			c.b.Cleanup(func() { conn.Close() })
			if c.scheme == "https" {
				conn = tls.Client(conn, &tls.Config{ServerName: "example.com", InsecureSkipVerify: true})
			}
			if _, err = requestUntil(conn, time.Time{}); err == nil {
				p.conns = append(p.conns, conn)
			}
			return err
		})
	}
	c.proxies = append(c.proxies, p)
}

type measuredProxy struct {
	name  string
	pid   int
	conns []net.Conn
}

// measure runs one turn and returns the CPU microseconds per unit of work.
func (p measuredProxy) measure(b *testing.B, turn costTurn) float64 {
	before := cpuTimeOf(b, p.pid)
	units := turn(p, b)
	time.Sleep(2 * time.Millisecond) // the kernel updates a thread's time when it stops running
	return float64(cpuTimeOf(b, p.pid)-before) / 1000 / float64(units)
}

func (p measuredProxy) sendSmallRequests(b *testing.B) int {
	return p.sendBatches(b, costRequest, costBatches)
}

func (p measuredProxy) sendBatches(b *testing.B, request string, batches int) int {
	response := make([]byte, 1024)
	for range batches {
		for _, conn := range p.conns {
			must(io.WriteString(conn, request))
		}
		for _, conn := range p.conns {
			for n := 0; !bytes.HasSuffix(response[:n], []byte("\r\n\r\nok")); {
				read, err := conn.Read(response[n:])
				if n += read; err != nil || !bytes.HasPrefix(response[:n], []byte("HTTP/1.1 200")) {
					b.Fatalf("%s: %q, %v", p.name, response[:n], err)
				}
			}
		}
	}
	return batches * costConnections
}
