package haproxy_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/inventory"
)

const (
	pairHost = "a.test"
	// pairFriend is exempt from rate limits and maintenance, so that it can exercise every other option.
	pairFriend = "127.0.1.1"
	// pairCDN is the trusted proxy, and pairBalancer sends the PROXY protocol.
	pairCDN, pairBalancer = "127.0.0.9", "127.0.0.10"
)

// scene is one HAProxy with an ingress and pools that share a host.
type scene struct {
	*rig
	ingress   inventory.Ingress
	pools     []*scenePool
	secure    string // the address with TLS
	strangers int
	// cookies are those of one browser, by name. All have Path=/.
	cookies map[string]string
}

// scenePool is a pool with two droplets.
type scenePool struct {
	*scene
	*inventory.Backend
	pool     *inventory.Pool
	handler  http.HandlerFunc             // replaces the application, but not its health check
	checked  atomic.Pointer[http.Request] // the last health check
	inFlight [2]atomic.Int32
	crowded  atomic.Bool // a droplet had two requests to /slow at the same time
}

func newScene(t *testing.T, pools ...string) *scene {
	s := &scene{rig: newRig(t), secure: freeAddr(t), cookies: map[string]string{}}
	for i, name := range pools {
		pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{
			Name: name, Min: 1, Max: 2, Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-13-x64"},
			Backend: inventory.Backend{Hosts: []string{pairHost}, CheckInterval: inventory.Duration(50 * time.Millisecond), Rise: 1, Fall: 1000},
		}}
		if i > 0 {
			pool.Backend.Paths = []string{"/" + name}
		}
		s.pools = append(s.pools, &scenePool{scene: s, Backend: &pool.Backend, pool: pool})
	}
	return s
}

// run starts the droplets and HAProxy, and waits until every droplet has passed its health check.
func (s *scene) run() {
	pools, droplets := map[string]*inventory.Pool{}, map[string]*inventory.Droplet{}
	for _, p := range s.pools {
		pools[p.pool.Name], p.Port = p.pool, pairPort(s.t)
		if p.TLS != nil { // the interval also limits a check's handshake
			p.CheckInterval = max(p.CheckInterval, inventory.Duration(400*time.Millisecond))
		}
		for i := range 2 {
			id := len(droplets) + 1
			d := &inventory.Droplet{
				Name: fmt.Sprint(p.pool.Name, "-", i), Pool: p.pool.Name, ID: int64(id), ServerID: uint32(id), Phase: inventory.Serving,
				PrivateIPv4: netip.MustParseAddrPort(freeAddr(s.t)).Addr(),
			}
			droplets[d.Name] = d
			p.listen(netip.AddrPortFrom(d.PrivateIPv4, p.Port), p.TLS != nil, p.application(d.Name, &p.inFlight[i]))
			if p.HealthPort != 0 {
				p.listen(netip.AddrPortFrom(d.PrivateIPv4, p.HealthPort), p.TLS != nil && !p.HealthPlaintext, p.healthCheck)
			}
		}
	}
	in, cfg := &s.ingress, &s.cfg
	cfg.Binds = append(cfg.Binds, haproxy.Bind{Address: s.secure, Certificate: must(filepath.Abs("testdata/test.pem"))})
	cfg.ClientCA, cfg.MaxClientConnections = in.ClientCA, in.MaxConnectionsPerClient
	cfg.StripProxyHeaders, cfg.MaxHeader = in.StripsProxyHeaders(), in.MaxHeaderKiB<<10
	for _, n := range in.TrustedProxies {
		cfg.TrustedProxies = append(cfg.TrustedProxies, n.Prefix)
	}
	for _, n := range in.ProxyProtocol {
		cfg.ProxyProtocol = append(cfg.ProxyProtocol, n.Prefix)
	}
	if in.HTTPS != nil {
		cfg.HTTPS = &haproxy.HTTPS{Thumbprint: "thumb", Names: []string{pairHost, "*.site.test", "*.api.test", "*.routed.test"}, HSTS: time.Duration(in.HTTPS.HSTS)}
		cfg.HTTPS.PlainHTTP, cfg.ModernCiphers = in.HTTPS.PlainHTTP, in.HTTPS.Ciphers == "modern"
	}
	s.cfg = haproxy.Wanted(s.cfg, inventory.MapOf(pools), inventory.MapOf(droplets))
	s.start()
	s.apply()
	s.eventually("healthy droplets", func() error {
		if stats := s.command("show stat")[0]; strings.Count(stats, "L7OK,")+strings.Count(stats, "L4OK,")+strings.Count(stats, "L6OK,") < len(droplets) {
			return fmt.Errorf("HAProxy has %s", stats)
		}
		return nil
	})
	s.wait("weights", func(st haproxy.Status) bool { return st.Held == 0 })
}

func pairPort(t testing.TB) uint16 { return uint16(freeport.Port(t)) }

func (p *scenePool) listen(address netip.AddrPort, hasTLS bool, handler http.HandlerFunc) {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	server := &httptest.Server{
		Listener: must(net.Listen("tcp", address.String())), EnableHTTP2: true,
		Config: &http.Server{Handler: handler, Protocols: protocols, ErrorLog: log.New(io.Discard, "", 0)},
	}
	if p.ProxyProtocol != "" && address.Port() == p.Port {
		server.Listener = proxiedListener{server.Listener}
	}
	if hasTLS {
		server.StartTLS()
	} else {
		server.Start()
	}
	p.t.Cleanup(func() { _ = server.Config.Close(); server.Close() })
}

func (p *scenePool) healthCheck(w http.ResponseWriter, req *http.Request) {
	p.checked.Store(req.Clone(req.Context()))
	if p.HealthStatus != "" {
		w.WriteHeader(http.StatusTeapot)
	}
}

// application mirrors requests. The last segment of the path can make it misbehave.
func (p *scenePool) application(droplet string, inFlight *atomic.Int32) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if p.handler != nil && req.URL.Path != "/" {
			p.handler(w, req)
			return
		}
		w.Header().Set("Served-By", p.pool.Name)
		switch path.Base(req.URL.Path) {
		case "/", "ready":
			p.healthCheck(w, req)
			return
		case "text":
			w.Header().Set("Content-Type", "text/plain")
		case "hang":
			<-req.Context().Done()
			return
		case "crash":
			panic(http.ErrAbortHandler)
		case "slow":
			if inFlight.Add(1) > 1 {
				p.crowded.Store(true)
			}
			time.Sleep(10 * time.Millisecond)
			inFlight.Add(-1)
		}
		w.Header().Set("Server", "app")
		for name, value := range map[string]any{"Droplet": droplet, "Host": req.Host, "Proto": req.Proto, "Tls": req.TLS != nil} {
			req.Header.Set(name, fmt.Sprint(value))
		}
		req.Header.Set("Peer", req.RemoteAddr)
		mirrorRequest(w, req)
	}
}

// stranger returns the address of a new client.
func (s *scene) stranger() string {
	s.strangers++
	return fmt.Sprint("127.0.2.", s.strangers)
}

// pairRequest is a request to a pool. By default pairFriend sends it through the scene's proxies, with HTTPS if the pool requires that.
type pairRequest struct {
	from, host, path, lines     string
	isPlain, isSecure, isDirect bool
}

type pairResponse struct {
	status       int
	header, seen http.Header // seen is what the application got
	body         string
}

func (p *scenePool) needsHTTPS() bool { return p.HTTPSOnly || p.ingress.HTTPS != nil }

func (p *scenePool) prefix() string {
	if len(p.Paths) == 0 {
		return ""
	}
	return p.Paths[0]
}

// send sends a request, and checks its status and what must hold for every response.
func (p *scenePool) send(req pairRequest, want int) (res pairResponse) {
	p.t.Helper()
	isHTTP := p.TCPPort == 0
	isSecure := isHTTP && (req.isSecure || p.needsHTTPS() && !req.isPlain)
	v := visit{from: cmp.Or(req.from, pairFriend), host: req.host, path: p.prefix() + cmp.Or(req.path, "/x"), lines: req.lines, isTLS: isSecure}
	if len(p.ingress.TrustedProxies) > 0 && !req.isDirect {
		v.lines += "X-Forwarded-For: " + v.from + "\r\nX-Forwarded-Proto: " + map[bool]string{true: "https", false: "http"}[isSecure] + "\r\n"
		v.from, v.isTLS = pairCDN, false
	}
	address := p.front
	if v.isTLS {
		address = p.secure
	} else if !isHTTP {
		address = netip.AddrPortFrom(netip.MustParseAddrPort(p.front).Addr(), p.TCPPort).String()
	}
	var err error
	if res.status, res.header, res.body, err = p.behindBalancer(v).send(address); err != nil || res.status != want {
		p.t.Errorf("%s, %.300v: status %d, want %d: %.300s %v", p.pool.Name, fmt.Sprintf("%+v", v), res.status, want, res.body, err)
		return res
	}
	if res.status == http.StatusOK && res.header.Get("Content-Encoding") == "" {
		_ = json.Unmarshal([]byte(res.body), &res.seen)
		p.equal("the pool", strings.Split(res.seen.Get("Droplet"), "-")[0], p.pool.Name)
		p.equal("the path", res.seen.Get("Uri"), v.path)
		p.equal("the request header", res.seen.Get("X-Pool"), p.RequestHeaders["X-Pool"])
	}
	p.equal(fmt.Sprint("the response header of a ", want), strings.Join(res.header.Values("X-Pool"), ","), p.ResponseHeaders["X-Pool"])
	p.equal(fmt.Sprint("HSTS of a ", want), res.header.Get("Strict-Transport-Security") != "", isSecure && p.ingress.HTTPS != nil)
	return res
}

func (s *scene) behindBalancer(v visit) visit {
	if len(s.ingress.ProxyProtocol) > 0 {
		v.from, v.header = pairBalancer, "PROXY TCP4 "+v.from+" 127.0.0.1 5000 80\r\n"
	}
	return v
}

// browse sends a request with the browser's cookies, and stores new ones.
func (p *scenePool) browse() pairResponse {
	var lines strings.Builder
	for name, value := range p.cookies {
		lines.WriteString("Cookie: " + name + "=" + value + "\r\n")
	}
	res := p.send(pairRequest{lines: lines.String()}, http.StatusOK)
	for _, c := range (&http.Response{Header: res.header}).Cookies() {
		p.cookies[c.Name] = c.Value
	}
	return res
}

// lastCheck returns the pool's last health check request.
func (p *scenePool) lastCheck() *http.Request {
	p.t.Helper()
	req := p.checked.Load()
	if req == nil {
		p.t.Fatalf("%s is healthy without an HTTP check", p.pool.Name)
	}
	return req
}

func (p *scenePool) equal(what string, got, want any) {
	p.t.Helper()
	if got != want {
		p.t.Errorf("%s: %s is %v, want %v", p.pool.Name, what, got, want)
	}
}
