package haproxy_test

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// TestGeneratedSites: whatever apply accepts loads, and requests get what package treatment predicts: before a reload, on connections
// that the old worker keeps, and after it. `make test-release` tries thousands of sites.
//
//test:tier full (slow)
func TestGeneratedSites(t *testing.T) {
	t.Parallel()
	r := newSiteRig(t)
	rapid.Check(t, func(rt *rapid.T) {
		d := drawing{rt, r.newNetwork()}
		site := rapid.Custom(func(t *rapid.T) drawnSite { return drawing{t, d.network}.site() }).Draw(rt, "site")
		requests := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) drawnRequest { return drawing{t, d.network}.request() }), 12, 30).
			Draw(rt, "requests")
		rt.Logf("site: %s", must(json.Marshal(site)))
		run := &siteRun{siteRig: r, t: rt, network: d.network, site: site, counts: map[countedClient]int{}}
		run.try(requests)
	})
}

// siteRig is one HAProxy that loads one drawn site after another.
type siteRig struct {
	*rig
	secure        string
	apps          map[string]netip.AddrPort
	writeTemplate func(string)
	networks      int
	reloads       int
}

// timeoutsBlock shows clients the timeouts of their requests.
const timeoutsBlock = `{{ define "backend" }}
    http-response set-header X-Timeouts %[cur_server_timeout]/%[cur_tunnel_timeout]
{{ end }}`

var drawnTemplates = map[string]string{"built-in": "{{ .Text }}", "blocks": timeoutsBlock, "copy": "{{ .Text }}\n# edited\n"}

func newSiteRig(t *testing.T) *siteRig {
	r := &siteRig{rig: newRig(t), secure: freeAddr(t), apps: map[string]netip.AddrPort{}}
	for _, name := range drawnPools {
		app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { serveDrawnPool(w, req, name) }))
		t.Cleanup(app.Close)
		r.apps[name] = app.Listener.Addr().(*net.TCPAddr).AddrPort()
	}
	r.cfg.Binds = append(r.cfg.Binds, haproxy.Bind{Address: r.secure, Certificate: must(filepath.Abs("testdata/test.pem"))})
	r.cfg.Global.HardStopAfter, r.options.AuditInterval, r.options.ReloadInterval = time.Minute, time.Hour, time.Millisecond
	r.cfg.Global.MaxConn = 200        // the automatic limit slows each start
	r.cfg.MaxClientConnections = 1000 // so that every worker has counters to pass on
	r.writeTemplate = r.template(drawnTemplates["built-in"])
	r.start()
	r.apply()
	return r
}

// applicationHeaders are those of every response of a drawn pool.
var applicationHeaders = http.Header{"X-R": {"app"}, "Access-Control-Allow-Origin": {"app"}, "Access-Control-Other": {"app"}}

func serveDrawnPool(w http.ResponseWriter, req *http.Request, name string) {
	maps.Copy(w.Header(), applicationHeaders)
	w.Header().Set("Served-By", name)
	if req.Header.Get("X-Status") != "" {
		w.WriteHeader(http.StatusNotFound)
	}
	mirrorRequest(w, req)
}

func (r *siteRig) newNetwork() netip.Prefix {
	r.networks++
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{127, byte(8 + r.networks>>8%64), byte(r.networks), 0}), 24)
}

// siteRun tries one site.
type siteRun struct {
	*siteRig
	t       *rapid.T
	network netip.Prefix
	site    drawnSite

	state *inventory.State
	// counts has the requests that each limit has let pass. It does not go by the name of a counter, which is under test.
	counts map[countedClient]int
}

type countedClient struct {
	limit  *inventory.RateLimit
	client netip.Addr
}

func (s *siteRun) try(requests []drawnRequest) {
	s.load()
	s.sendAll("before the reload", requests)
	s.sendAll("before the reload, again", requests)

	kept, old := s.keepConnections(requests), s.state
	worker := s.sync.Status().PID
	s.addLimits()
	s.load()
	s.awaitPeers()
	if len(kept) > 0 {
		s.awaitStopping(worker)
	}
	for _, c := range kept {
		s.check("on a kept connection", old, c)
	}

	s.sendAll("after the reload", requests)
}

// load applies the site with a reload, and skips one that apply would reject.
func (s *siteRun) load() {
	s.state = &inventory.State{Settings: &inventory.Settings{Ingress: inventory.Ingress{StripProxyHeaders: &s.site.StripProxyHeaders}}}
	for _, p := range s.site.Pools {
		s.addPool(p)
	}
	for _, c := range conflict.Find(s.state) {
		if c.IsFatal {
			s.t.Skip(c.Field, c.Text())
		}
	}

	s.awaitPeers()
	s.reloads++
	s.writeTemplate(drawnTemplates[s.site.Template])
	s.cfg.StripProxyHeaders = s.site.StripProxyHeaders
	s.cfg = haproxy.Wanted(s.cfg, s.state.Pools, s.state.Droplets)
	s.cfg.Timeouts.Queue = time.Minute + time.Duration(s.reloads)*time.Millisecond // so that each change is a reload
	s.push()
	status := s.wait("the site", func(st haproxy.Status) bool {
		return st.Applied >= s.rev && st.Held == 0 || st.OthersApplied >= s.rev && st.RejectedItems != ""
	})
	if status.RejectedItems != "" {
		s.t.Fatalf("apply accepts the site, and HAProxy rejects %s: %s", status.RejectedItems, status.Error)
	}
}

func (s *siteRun) addPool(p drawnPool) {
	pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{
		Name: p.Name, Min: 1, Max: 2, Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-13-x64"}, Backend: p.Backend,
	}}
	b := &pool.Backend
	b.Port, b.CheckInterval, b.Rise, b.Fall = s.apps[p.Name].Port(), inventory.Duration(50*time.Millisecond), 1, 1000
	if p.StartsAtZero {
		pool.Min, pool.Autoscaling = 0, &inventory.Autoscaling{RequestsPerSecond: 10}
	}
	if violations := inventory.Checks.Violations(&pool.PoolSpec, nil); len(violations) > 0 {
		s.t.Skip(violations)
	}

	s.state.Pools.Set(p.Name, pool)
	if !p.IsEmpty {
		id := slices.Index(drawnPools, p.Name) + 1
		s.state.Droplets.Set(p.Name, &inventory.Droplet{
			Name: p.Name, Pool: p.Name, ID: int64(id), ServerID: uint32(id), Phase: inventory.Serving, PrivateIPv4: s.apps[p.Name].Addr(),
		})
	}
}

// addLimits puts a new limit before the rules of each pool, which moves them all.
func (s *siteRun) addLimits() {
	s.site.Pools = slices.Clone(s.site.Pools)
	for i := range s.site.Pools {
		if b := &s.site.Pools[i].Backend; len(b.Rules) > 0 {
			limit := &inventory.RateLimit{Requests: 1, Period: inventory.Duration(time.Hour)}
			b.Rules = slices.Concat([]inventory.Rule{{Path: addedPath, RateLimit: limit}}, b.Rules)
		}
	}
}

// siteClient is a connection on which a request is sent.
type siteClient struct {
	drawnRequest
	address netip.Addr
	port    int
	conn    net.Conn
	reader  *bufio.Reader
}

func (s *siteRun) connect(r drawnRequest, number int) *siteClient {
	bytes := s.network.Addr().As4()
	if bytes[3] = byte(1 + number); r.Client >= friends {
		bytes[3] += 128
	}
	front := s.front
	if r.IsTLS {
		front = s.secure
	}

	c := &siteClient{drawnRequest: r, address: netip.AddrFrom4(bytes), port: int(netip.MustParseAddrPort(front).Port())}
	conn := must((&net.Dialer{LocalAddr: &net.TCPAddr{IP: c.address.AsSlice()}}).Dial("tcp", front))
	s.t.Cleanup(func() { conn.Close() })
	if c.conn = conn; r.IsTLS {
		c.conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	c.reader = bufio.NewReader(c.conn)
	return c
}

func (s *siteRun) sendAll(when string, requests []drawnRequest) {
	for _, r := range requests {
		c := s.connect(r, 0)
		s.check(when, s.state, c)
		c.conn.Close()
	}
}

// keepConnections returns connections that have had one response. Each has a client of its own: what the old worker counts after the
// reload is not passed on.
func (s *siteRun) keepConnections(requests []drawnRequest) (kept []*siteClient) {
	for i, r := range requests {
		if r.HasLargeBody {
			continue
		}
		if c := s.connect(r, 1+i); s.check("on a connection to keep", s.state, c) {
			kept = append(kept, c)
		}
	}
	return kept
}

// siteResult is what a client and the application see of a request.
type siteResult struct {
	Status                           int
	Pool, URI, Location, Body, Retry string
	Timeouts                         string
	RequestHeader, ResponseHeader    http.Header
}

// check sends a request, and reports whether the connection stays open.
func (s *siteRun) check(when string, state *inventory.State, c *siteClient) (isOpen bool) {
	want := s.predict(state, c)
	response, body, err := c.send() //nolint:bodyclose // send has closed it
	if err != nil {
		s.t.Fatalf("%s, %+v: %v, want %+v", when, c.drawnRequest, err, want)
	}
	if diff := gocmp.Diff(want, observe(response, body, &want)); diff != "" {
		s.t.Fatalf("%s, %+v from %s (-want +got):\n%s", when, c.drawnRequest, c.address, diff)
	}
	return !response.Close
}

func (c *siteClient) send() (*http.Response, string, error) {
	var head strings.Builder
	fmt.Fprintf(&head, "%s %s HTTP/1.1\r\nHost: %s\r\n", c.Method, withQuery(c.Path, c.Query), c.Host)
	_ = c.Header.Write(&head)
	if c.HasLargeBody { // no response waits for it
		fmt.Fprintf(&head, "Content-Length: %d\r\nExpect: 100-continue\r\n", drawnBodySize)
	}
	_ = c.conn.SetDeadline(time.Now().Add(30 * time.Second))
	if _, err := io.WriteString(c.conn, head.String()+"\r\n"); err != nil {
		return nil, "", err
	}

	response, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return nil, "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return response, string(body), err
}

func withQuery(path, query string) string { return strings.TrimSuffix(path+"?"+query, "?") }

// observe keeps a body only if one is predicted, as for a fixed response.
func observe(response *http.Response, body string, want *siteResult) siteResult {
	h := response.Header
	got := siteResult{
		Status: response.StatusCode, Pool: h.Get("Served-By"), Retry: h.Get("Retry-After"), Timeouts: h.Get("X-Timeouts"),
		ResponseHeader: comparableHeaders(h, want.Status),
	}
	if location := h.Get("Location"); location != "" {
		got.Location = portInURL.ReplaceAllString(location, "$1")
	}
	if want.Body != "" {
		got.Body = body
	}
	if got.Pool != "" {
		var seen http.Header
		_ = json.Unmarshal([]byte(body), &seen)
		got.URI, got.RequestHeader = seen.Get("Uri"), comparableHeaders(seen, 0)
	}
	return got
}

var portInURL = regexp.MustCompile(`^(https://[^/:]+):[0-9]+`)

// comparableHeaders returns the headers that drawn options can change. A pool's rate limit responds before a request has its ID.
func comparableHeaders(h http.Header, status int) http.Header {
	kept := http.Header{}
	for name, values := range h {
		switch {
		case name == "X-Request-Id" && status != http.StatusTooManyRequests:
			kept.Set(name, fmt.Sprint(len(values[0]), " characters"))
		case name == "X-Request-Id", name == "X-Timeouts":
		case strings.HasPrefix(name, "X-"), strings.HasPrefix(name, "Access-Control-"), name == "Vary":
			kept[name] = values
		}
	}
	return kept
}

// predict adds to a request's treatment what depends on earlier requests and on droplets.
func (s *siteRun) predict(state *inventory.State, c *siteClient) siteResult {
	req := c.from(c.address, c.port)
	t := treatment.NewSite(state).Treat(req)
	o := assignedOutcome(state, &t)

	var want siteResult
	var header http.Header
	switch {
	case !s.count(state, o, c.address):
		want = siteResult{Status: http.StatusTooManyRequests, Retry: "3600"}
	case c.HasLargeBody && o.MaxBodyMiB.Value == 1:
		want.Status = http.StatusRequestEntityTooLarge
	case o.Response != nil:
		want = siteResult{Status: o.Response.Status, Location: o.Response.Location, Body: o.Response.Body}
		if o.Response.Kind == treatment.Maintenance {
			want.Retry = "300"
		}
	case state.Droplets.Get(o.Pool.Name) == nil:
		if want.Status = http.StatusServiceUnavailable; o.Pool.StartsOnDemand() {
			want.Retry = "90"
		}
	default:
		want, header = s.predictForwarded(&req, o), applicationHeaders
	}
	want.ResponseHeader = comparableHeaders(o.ResponseHeaders.Apply(header, want.Status), want.Status)
	return want
}

func (s *siteRun) predictForwarded(req *treatment.Request, o *treatment.Outcome) siteResult {
	status, _ := strconv.Atoi(cmp.Or(req.Header.Get("X-Status"), "200"))
	want := siteResult{
		Status: status, Pool: o.Pool.Name, URI: withQuery(o.ForwardedPath, req.Query),
		RequestHeader: comparableHeaders(o.RequestHeaders.Apply(req.Header, 0), 0),
	}
	if s.site.Template == "blocks" {
		defaults := haproxy.Timeouts{}.WithDefaults()
		want.Timeouts = fmt.Sprint(cmp.Or(o.Timeout.Value, defaults.Server).Milliseconds(), "/",
			cmp.Or(o.WebSocketTimeout.Value, defaults.Tunnel).Milliseconds())
	}
	return want
}

// assignedOutcome returns that of the client's pool or, if that is empty, of the first one that has a droplet and a weight.
func assignedOutcome(state *inventory.State, t *treatment.Treatment) *treatment.Outcome {
	own := &t.Outcomes[slices.IndexFunc(t.Outcomes, func(o treatment.Outcome) bool { return o.Percent == 100 })]
	if len(t.Outcomes) == 1 || state.Droplets.Get(own.Pool.Name) != nil {
		return own
	}
	for i := range t.Outcomes {
		if o := &t.Outcomes[i]; state.Droplets.Get(o.Pool.Name) != nil && t.Owner.SplitWeights()[o.Pool.Name] > 0 {
			return o
		}
	}
	return own
}

// count reports whether a request stays within its limits.
func (s *siteRun) count(state *inventory.State, o *treatment.Outcome, client netip.Addr) bool {
	for _, limit := range o.Limits {
		b := &state.Pools.Get(limit.Pool).Backend
		counted := countedClient{b.RateLimit, client}
		for _, r := range treatment.RulesOf(limit.Pool, b) {
			if r.Source("rate_limit") == limit.Source {
				counted.limit = r.RateLimit
			}
		}
		if s.counts[counted] >= limit.Value.Requests {
			return false
		}
		s.counts[counted]++
	}
	return true
}
