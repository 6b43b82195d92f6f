package web_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	grouping "github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/ui/web"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// api answers calls with what a test has put there by the last part of the method's name.
type api struct {
	mu      sync.Mutex
	answers map[string]proto.Message
	err     error
	// requests are those that were not for reading, by the last part of the method's name.
	requests map[string][]proto.Message
	// onInvoke, if not nil, may refuse a request.
	onInvoke func(proto.Message) error
	// onStatus, if not nil, changes the answer of the nth call of GetStatus.
	onStatus func(n int, m *pb.GetStatusResponse)
	statuses int
}

func (a *api) Invoke(_ context.Context, method string, request, response any, _ ...grpc.CallOption) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	name := method[strings.LastIndexByte(method, '/')+1:]
	if !strings.HasPrefix(name, "Get") && !strings.HasPrefix(name, "List") {
		a.requests[name] = append(a.requests[name], proto.Clone(request.(proto.Message)))
	}
	if a.err != nil {
		return a.err
	}
	if a.onInvoke != nil {
		if err := a.onInvoke(request.(proto.Message)); err != nil {
			return err
		}
	}
	if m := a.answers[name]; m != nil {
		proto.Merge(response.(proto.Message), m)
	}
	if m, ok := response.(*pb.GetStatusResponse); ok && a.onStatus != nil {
		a.statuses++
		a.onStatus(a.statuses, m)
	}
	a.diagnose(response)
	return nil
}

// diagnose groups the problems of the status by their cause, as an agent does, and adds them to a response that has no diagnosis.
func (a *api) diagnose(response any) {
	switch m := response.(type) {
	case *pb.GetStatusResponse:
		m.Health = cmp.Or(m.GetHealth(), &pb.Health{State: pb.Health_STATE_HEALTHY})
		m.Health.Diagnosis = cmp.Or(m.GetHealth().GetDiagnosis(), grouping.Fold(m.GetHealth().GetProblems(), nil))
	case *pb.Pool:
		whole, _ := a.answers["GetStatus"].(*pb.GetStatusResponse)
		affectsPool := func(c *pb.Condition) bool { return c.GetPool() == m.GetName() || grouping.AffectsAllPools(c) }
		d := grouping.Fold(whole.GetHealth().GetProblems(), nil)
		d.Problems = slices.DeleteFunc(d.Problems, func(p *pb.Problem) bool { return !grouping.Has(p, affectsPool) })
		m.Diagnosis = cmp.Or(m.GetDiagnosis(), d)
	}
}

func (a *api) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Error(codes.Unimplemented, "")
}

const markup = `<script>alert(1)</script>"'&`

// newAPI has a cluster in which something is wrong, whose texts are markup.
func newAPI() *api {
	pool := &pb.Pool{Name: "pools/web", Desired: proto.Int32(3), Max: 9, Serving: 2, Unhealthy: 1, Starting: 1, DesiredTime: timestamppb.Now(),
		CostHourlyMicros: 8930, Autoscaling: &pb.Autoscaling{Mode: pb.AutoscalingMode_AUTOSCALING_MODE_ON},
		ScalingDecision: &pb.ScalingDecision{Wanted: 3, Reason: markup, LimitedBy: markup},
		ActiveRollout: &pb.Rollout{Phase: "canary", Desired: 3, Updated: 1, Analysis: &pb.CanaryAnalysis{
			Measures: []*pb.CanaryMeasure{{Name: "errors", Canary: .02, Stable: .01, Verdict: markup}}}}}
	event := &pb.Event{Id: "1", Time: timestamppb.Now(), Type: "droplet.serving", Pool: "pools/web", Droplet: "pools/web/droplets/" + markup, Message: markup}
	limit := &pb.Condition{Key: "k", Type: "limit.droplets", Pool: "pools/web", Message: markup, Fix: "run `doproxy " + markup + "`"}
	down := &pb.Condition{Key: "d", Type: "haproxy.down", Node: "nodes/lb-2", Message: markup, Severity: pb.Severity_SEVERITY_CRITICAL}
	return &api{requests: map[string][]proto.Message{}, answers: map[string]proto.Message{
		"GetIdentity": &pb.Identity{Name: "token:" + markup, Role: pb.Role_ROLE_VIEWER},
		"GetStatus": &pb.GetStatusResponse{Cluster: "test", Leader: "nodes/lb-1", Pools: []*pb.Pool{pool}, Events: []*pb.Event{event},
			Nodes:       []*pb.Node{{Name: "nodes/lb-1", Haproxy: "running", Leader: true}, {Name: "nodes/lb-2", Haproxy: markup, Error: markup}},
			ReservedIps: []*pb.ReservedIp{{Name: "reservedIps/203.0.113.9", Address: "203.0.113.9", Node: "nodes/lb-1", Reason: markup}},
			DnsRecords:  []*pb.DnsRecord{{Fqdn: "www." + markup, Address: "203.0.113.9", Node: "nodes/lb-1"}},
			Conditions:  []*pb.Condition{limit}, Health: &pb.Health{State: pb.Health_STATE_CRITICAL, Problems: []*pb.Condition{down, limit}}},
		"ListSiteCertificates": &pb.ListSiteCertificatesResponse{Certificates: []*pb.SiteCertificate{{Host: markup, Reason: markup}}},
		"GetPool":              pool,
		"ListDroplets": &pb.ListDropletsResponse{Droplets: []*pb.Droplet{{Name: "pools/web/droplets/x", Hostname: markup, Reason: markup,
			Phase: pb.Phase_PHASE_SERVING, Health: []*pb.ServerHealth{{Node: "nodes/lb-1", Health: "down", Check: markup}}}}},
		"GetAutoscaler": &pb.Autoscaler{Samples: []*pb.LoadSample{{Node: "nodes/lb-1", Requests: 5}}},
		"ListEvents":    &pb.ListEventsResponse{Events: []*pb.Event{event}},
	}}
}

// site is a page that a test asks as a browser would.
type site struct {
	t      *testing.T
	api    *api
	mux    *http.ServeMux
	now    time.Time
	cookie *http.Cookie
}

func newSite(t *testing.T) *site {
	s := &site{t: t, api: newAPI(), mux: http.NewServeMux(), now: time.Now()}
	open := func(secret string) func(*http.Request, string) (grpc.ClientConnInterface, error) {
		return func(_ *http.Request, given string) (grpc.ClientConnInterface, error) {
			if given != secret {
				return nil, status.Error(codes.Unauthenticated, "the token is not valid")
			}
			return s.api, nil
		}
	}
	web.New(web.Options{Cluster: "test", Node: "lb-1", LogIn: open("token"), OpenLink: open("code"),
		Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return s.now }}).Register(s.mux)
	return s
}

// do sends a request for what is in the session's folder, or for the login.
func (s *site) do(method, path string, form url.Values, change ...func(*http.Request)) *httptest.ResponseRecorder {
	switch {
	case strings.HasPrefix(path, "/login"):
	case s.cookie == nil:
		path = "/s/unknown" + path
	default:
		path = s.cookie.Path + path
	}
	r := httptest.NewRequest(method, path, strings.NewReader(form.Encode()))
	r.Host, r.RemoteAddr = "127.0.0.1:7476", "127.0.0.1:5"
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if s.cookie != nil {
		r.AddCookie(s.cookie)
	}
	for _, f := range change {
		f(r)
	}
	w := httptest.NewRecorder()
	s.mux.ServeHTTP(w, r)
	return w
}

func (s *site) logIn(change ...func(*http.Request)) *http.Cookie {
	s.t.Helper()
	w := s.do("POST", "/login", url.Values{"token": {"token"}}, change...)
	if cookies := w.Result().Cookies(); w.Code == http.StatusSeeOther && len(cookies) == 1 {
		s.cookie = cookies[0]
		return s.cookie
	}
	s.t.Fatalf("the login answers %d: %s", w.Code, w.Body)
	return nil
}

var views = []string{"/", "/pools", "/pools/web", "/balancers", "/events"}

// TestStrangers see the login and nothing of the cluster.
func TestStrangers(t *testing.T) {
	s := newSite(t)
	for _, path := range views {
		if w := s.do("GET", path, nil); w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "doproxy ui") ||
			strings.Contains(w.Body.String(), "203.0.113.9") {
			t.Errorf("%s: %d\n%s", path, w.Code, w.Body)
		}
	}
	c := s.logIn()
	for name, cookie := range map[string]*http.Cookie{"the cookie in another folder": {Name: c.Name, Value: c.Value, Path: "/s/other"},
		"another cookie": {Name: c.Name, Value: "x", Path: c.Path}, "the folder alone": {Name: "x", Value: c.Value, Path: c.Path}} {
		s.cookie = cookie
		if w := s.do("GET", "/", nil); w.Code != http.StatusUnauthorized {
			t.Errorf("%s: %d", name, w.Code)
		}
	}
	s.cookie = nil
	if w := s.do("POST", "/login", url.Values{"token": {"wrong"}}); w.Code != http.StatusUnauthorized || len(w.Result().Cookies()) > 0 {
		t.Errorf("a wrong token: %d, %v", w.Code, w.Result().Cookies())
	}
}

// TestViews: all that comes from the cluster is text, and the browser may run and load nothing but the page's own files.
func TestViews(t *testing.T) {
	s := newSite(t)
	s.logIn()
	inline := regexp.MustCompile(`<script>|<script [^>]*>[^<]|<style|\sstyle=|\son[a-z]+=|https?://`)
	// The link to the pool's site loads nothing, and must not reveal the session's path.
	const siteLink = `<a href="http://203.0.113.9/" rel="noreferrer"><span class="whole">http://203.0.113.9/</span></a>`
	for _, path := range views {
		w := s.do("GET", path, nil)
		body := w.Body.String()
		if w.Code != http.StatusOK || !strings.Contains(body, "&lt;script&gt;") {
			t.Errorf("%s: %d\n%s", path, w.Code, body)
		}
		if !strings.Contains(body, `href="`+s.cookie.Path+path+`#main"`) {
			t.Errorf("%s cannot skip to its content", path)
		}
		if found := inline.FindString(strings.Replace(body, siteLink, "", 1)); found != "" {
			t.Errorf("%s has %q", path, found)
		}
		for header, want := range map[string]string{"Content-Security-Policy": "default-src 'none'; script-src 'self'; ", "X-Frame-Options": "DENY",
			"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff"} {
			if !strings.HasPrefix(w.Header().Get(header), want) {
				t.Errorf("%s: %s is %q", path, header, w.Header().Get(header))
			}
		}
		again := s.do("GET", path, nil, func(r *http.Request) { r.Header.Set("If-None-Match", w.Header().Get("ETag")) })
		if again.Code != http.StatusNotModified || again.Body.Len() > 0 {
			t.Errorf("%s, unchanged: %d", path, again.Code)
		}
	}
}

// TestHeldWork: the page of a pool says what holds its work up, be it a pause of the whole cluster.
func TestHeldWork(t *testing.T) {
	s := newSite(t)
	s.logIn()
	s.api.answers["ListOperations"] = &pb.ListOperationsResponse{Operations: []*pb.Operation{{Name: "operations/pools.web.size", Target: "pools/web",
		Conditions: []*pb.Condition{{Message: "every change is paused", Fix: "go on with `doproxy resume`"}}}}}
	if body := s.do("GET", "/pools/web", nil).Body.String(); !strings.Contains(body, "Blocked: every change is paused; go on with <code>doproxy resume</code>") {
		t.Error(body)
	}
}

// TestOtherSites: no other site, such as a program at another port of the same address, can send a login or a change, have its own
// name lead here, or get the cookie; nor does a login cross a network without TLS.
func TestOtherSites(t *testing.T) {
	s := newSite(t)
	secure := func(r *http.Request) { r.TLS, r.Host = &tls.ConnectionState{}, "lb1.example.com" }
	if c := s.logIn(secure); !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteStrictMode {
		t.Errorf("the cookie with TLS is %v", c)
	}
	if c := s.logIn(); !c.HttpOnly || c.Secure || c.SameSite != http.SameSiteStrictMode {
		t.Errorf("the cookie is %v", c)
	}
	// Browsers send a cookie to each port of its address: only for paths that begin with its own.
	if former := s.cookie.Path; len(former) < 20 || s.logIn().Path == former {
		t.Errorf("%s can be guessed", former)
	}
	for name, test := range map[string]struct {
		change func(*http.Request)
		want   int
	}{
		"an address":        {func(r *http.Request) { r.Host = "[::1]:7476" }, http.StatusOK},
		"a tunnel":          {func(r *http.Request) { r.Host = "localhost:9000" }, http.StatusOK},
		"a foreign name":    {func(r *http.Request) { r.Host = "evil.example:7476" }, http.StatusMisdirectedRequest},
		"a like name":       {func(r *http.Request) { r.Host = "localhost.evil.example" }, http.StatusMisdirectedRequest},
		"from far, in text": {func(r *http.Request) { r.RemoteAddr = "198.51.100.7:5" }, http.StatusForbidden},
	} {
		if w := s.do("GET", "/", nil, test.change); w.Code != test.want {
			t.Errorf("%s: %d, want %d", name, w.Code, test.want)
		}
	}
	for header, value := range map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "http://127.0.0.1:8080"} {
		for _, path := range []string{"/login", "/logout", "/change/pause", "/change/undo"} {
			w := s.do("POST", path, url.Values{"token": {"token"}}, func(r *http.Request) { r.Header.Set(header, value) })
			if w.Code != http.StatusForbidden {
				t.Errorf("POST %s with %s %s: %d", path, header, value, w.Code)
			}
		}
	}
}

// TestSessionEnds: with its token, by itself, and by logging out. The page says so.
func TestSessionEnds(t *testing.T) {
	s := newSite(t)
	s.logIn()
	s.api.err = status.Error(codes.Unauthenticated, "the token ci is not valid: it was revoked")
	w := s.do("GET", "/pools/web", nil)
	if w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "it was revoked") ||
		!strings.Contains(w.Body.String(), `name="next" value="pools/web"`) {
		t.Errorf("a token that was revoked: %d\n%s", w.Code, w.Body)
	}
	s.api.err = nil
	if w := s.do("GET", "/", nil); w.Code != http.StatusUnauthorized {
		t.Errorf("the session goes on: %d", w.Code)
	}
	w = s.do("POST", "/login", url.Values{"token": {"token"}, "next": {"pools/web"}})
	if to := w.Header().Get("Location"); !strings.HasPrefix(to, "/s/") || !strings.HasSuffix(to, "/pools/web") {
		t.Errorf("the next login leads to %s", to)
	}
	s.logIn()
	s.now = s.now.Add(2 * time.Hour)
	if w := s.do("GET", "/", nil); w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "has ended") {
		t.Errorf("after two hours without a request: %d", w.Code)
	}
	s.logIn()
	s.do("POST", "/logout", nil)
	if w := s.do("GET", "/", nil); w.Code != http.StatusUnauthorized {
		t.Errorf("after logging out: %d", w.Code)
	}
}

// TestLink: who only loads a link does not use it up; the form on it does.
func TestLink(t *testing.T) {
	s := newSite(t)
	if w := s.do("GET", "/login?code=code", nil); !strings.Contains(w.Body.String(), `value="code"`) || len(w.Result().Cookies()) > 0 {
		t.Errorf("the link shows\n%s", w.Body)
	}
	if w := s.do("POST", "/login", url.Values{"code": {"code"}}); w.Code != http.StatusSeeOther || len(w.Result().Cookies()) != 1 {
		t.Errorf("the form answers %d", w.Code)
	}
}

// TestChange: who may change something sees first what would come of it, and then just that is sent, with an id that counts once.
func TestChange(t *testing.T) {
	s := newSite(t)
	s.logIn()
	isOffered := func(path, action string) bool {
		return strings.Contains(s.do("GET", path, nil).Body.String(), "change/"+action)
	}
	for _, role := range []pb.Role{pb.Role_ROLE_VIEWER, pb.Role_ROLE_OPERATOR} {
		s.api.answers["GetIdentity"] = &pb.Identity{Name: "token:ci", Role: role, Pools: []string{"pools/web"}}
		want := role == pb.Role_ROLE_OPERATOR
		if isOffered("/pools/web", "scale") != want || isOffered("/pools/web", "pause-pool") != want {
			t.Errorf("a %v of the pool: the page offers to scale and to pause it, or not: want %v", role, want)
		}
		if isOffered("/", "pause") || isOffered("/balancers", "drain") {
			t.Errorf("a %v of one pool may change all", role)
		}
	}
	s.api.answers["GetPool"].(*pb.Pool).Etag = "seen"
	s.api.answers["ScalePool"] = &pb.ScalePoolResponse{Pool: &pb.Pool{Name: "pools/web", Desired: proto.Int32(5)}, PreviousDesired: 3,
		Forecast: &pb.Forecast{Creates: []string{"pools/web/droplets/web-3"}}}
	body := s.do("GET", "/change/scale?name=pools/web&size=5", nil).Body.String()
	found := regexp.MustCompile(`name="request" value="([^"]+)"`).FindStringSubmatch(body)
	if found == nil || !strings.Contains(body, "Would create web-3.") {
		t.Fatalf("the page shows\n%s", body)
	}
	form := url.Values{"request": {html.UnescapeString(found[1])}}
	for range 2 { // a double click
		if w := s.do("POST", "/change/scale?name=pools/web&size=5", form); w.Header().Get("Location") != s.cookie.Path+"/pools/web" {
			t.Errorf("the change answers %d: %s", w.Code, w.Body)
		}
	}
	sent := s.api.requests["ScalePool"]
	dry, first := sent[0].(*pb.ScalePoolRequest), sent[1].(*pb.ScalePoolRequest)
	if !dry.ValidateOnly || dry.RequestId != "" || first.ValidateOnly || first.RequestId == "" || first.Etag != "seen" || first.GetDesired() != 5 ||
		!proto.Equal(first, sent[2]) {
		t.Errorf("sent were %v", sent)
	}
	s.api.onInvoke = func(request proto.Message) error {
		if r, ok := request.(*pb.ScalePoolRequest); ok && !r.ValidateOnly {
			return status.Error(codes.Aborted, "the pool has changed")
		}
		return nil
	}
	if w := s.do("POST", "/change/scale?name=pools/web&size=5", form); !strings.Contains(w.Body.String(), "The pool has changed") ||
		!strings.Contains(w.Body.String(), "Would create") {
		t.Errorf("after a change meanwhile the page shows\n%s", w.Body)
	}
}
