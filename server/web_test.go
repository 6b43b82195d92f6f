package server_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/quota"
)

// web calls a node as curl does.
type web struct {
	t      *testing.T
	client http.Client
	url    string
	token  string
}

// open sends a request and returns the answer with its body, which is still to be read.
func (w *web) open(route, body string, headers ...string) (http.Response, io.Reader) {
	w.t.Helper()
	verb, path, _ := strings.Cut(route, " ")
	request := must(http.NewRequestWithContext(w.t.Context(), verb, w.url+path, strings.NewReader(body)))
	if w.token != "" {
		request.Header.Set("Authorization", "Bearer "+w.token)
	}
	request.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	answer := must(w.client.Do(request)) //nolint:bodyclose // it is closed when the test ends
	w.t.Cleanup(func() { answer.Body.Close() })
	return *answer, answer.Body
}

// want sends a request whose answer has to have a status and a text.
func (w *web) want(code int, text, route, body string, headers ...string) http.Response {
	w.t.Helper()
	answer, content := w.open(route, body, headers...)
	if got := string(must(io.ReadAll(content))); answer.StatusCode != code || !strings.Contains(got, text) {
		w.t.Errorf("%s: %d %s", route, answer.StatusCode, got)
	}
	return answer
}

func (r *remote) web(t *testing.T, name string, role pb.Role) *web {
	t.Helper()
	made := must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{Name: "tokens/" + name, Role: role}}))
	return &web{t: t, url: "http://" + r.tcp.Target(), token: made.Value}
}

// TestHTTP: calls by HTTP need what those of gRPC need, and leave the same in the audit trail.
func TestHTTP(t *testing.T) {
	c, r := newRemote(t, func(o *server.Options) {
		o.Quotas = quota.New(quota.Limits{Requests: 1, Burst: 20, Calls: 3, Watchers: 3})
	})
	c.apply(webPool())
	viewer, operator := r.web(t, "viewer", pb.Role_ROLE_VIEWER), r.web(t, "operator", pb.Role_ROLE_OPERATOR)
	nobody := &web{t: t, url: viewer.url}
	for _, route := range []string{"GET /v1/pools", "POST /v1/pools/web:scale", "GET /v1/events:watch", "GET /openapi.json"} {
		nobody.want(401, api.ReasonUnauthenticated, route, "")
	}
	viewer.want(200, `"name": "pools/web"`, "GET /v1/pools", "")
	viewer.want(200, "PoolService_ScalePool", "GET /openapi.json", "")
	viewer.want(403, api.ReasonRoleMissing, "POST /v1/pools/web:scale", `{"desired": 3}`)
	viewer.want(404, api.ReasonPoolNotFound, "GET /v1/pools/nope", "")
	c.trail.take()
	scaled := operator.want(200, `"desired": 3`, "POST /v1/pools/web:scale", `{"desired": 3}`)
	entries := c.trail.take()
	if len(entries) != 1 || entries[0].Method != "PoolService.ScalePool" || entries[0].Identity != "token:operator" || entries[0].Address == "" ||
		entries[0].RequestID != scaled.Header.Get("X-Request-Id") {
		t.Errorf("the trail has %+v", entries)
	}
	for range 30 {
		if answer, _ := viewer.open("GET /v1/identity", ""); answer.StatusCode == http.StatusTooManyRequests {
			if answer.Header.Get("Retry-After") == "" {
				t.Error("nothing says when to try again")
			}
			return
		}
	}
	t.Error("there is no limit of requests")
}

// TestHTTPStreams: what happens is sent as it happens, and the end says why it is one.
//
//test:race
func TestHTTPStreams(t *testing.T) {
	c, r := newRemote(t)
	admin := r.web(t, "admin", pb.Role_ROLE_ADMIN)
	_, lines := admin.open("GET /v1/droplets:watch", "")
	watch := bufio.NewScanner(lines)
	if !watch.Scan() || !strings.Contains(watch.Text(), `"droplets":[]`) {
		t.Fatalf("the first line is %q", watch.Text())
	}
	admin.want(400, "body", "POST /v1/cluster:apply", `{"pool": {"name": "pools/web", "max": 5, "template": {"region": "nyc3", "size": "s-1vcpu-1gb", "image": "a"}}} {`)
	if pools := must(r.pools.ListPools(t.Context(), &pb.ListPoolsRequest{})).Pools; len(pools) > 0 {
		t.Errorf("half a request made %v", pools)
	}
	c.apply(webPool())
	admin.want(200, `{"result":{"progress":`, "POST /v1/pools/web/droplets", `{"count": 1, "no_wait": true}`)
	r.stop()
	last := ""
	for watch.Scan() {
		last = watch.Text()
	}
	if !strings.Contains(last, `{"error":{"code":14`) || !strings.Contains(last, api.ReasonShuttingDown) {
		t.Errorf("the last line is %q", last)
	}
}

// TestHTTPOfRoot: the Unix socket knows its callers over HTTP too.
func TestHTTPOfRoot(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s.sock")
	c := newCluster(t, 0)
	c.nodes = append(c.nodes, c.start("lb1", must(server.Listen(t.Context(), "unix:"+path, nil))))
	root := &web{t: t, url: "http://localhost"}
	root.client.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}}
	root.want(200, `"role": "ROLE_ADMIN"`, "GET /v1/identity", "")
}

// TestHTTPOverTLS: one port speaks gRPC, HTTP/1 and HTTP/2. A page of another site cannot use the certificate that a browser shows for it.
func TestHTTPOverTLS(t *testing.T) {
	_, s := newSecured(t, server.Options{})
	key, issued := s.issue(t, "alice", pb.Role_ROLE_OPERATOR)
	block, _ := pem.Decode([]byte(issued.CertificatePem))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(issued.AuthorityPem))
	for version, isNew := range map[int]bool{1: false, 2: true} {
		transport := &http.Transport{ForceAttemptHTTP2: isNew, TLSClientConfig: &tls.Config{RootCAs: roots,
			Certificates: []tls.Certificate{{Certificate: [][]byte{block.Bytes}, PrivateKey: key}}}}
		t.Cleanup(transport.CloseIdleConnections)
		alice := &web{t: t, url: "https://" + s.address, client: http.Client{Transport: transport}}
		if answer := alice.want(200, "issued-certificate:alice", "GET /v1/identity", ""); answer.ProtoMajor != version {
			t.Errorf("%s in place of HTTP/%d", answer.Proto, version)
		}
		alice.want(403, "cross-origin", "POST /v1/cluster:pause", "", "Sec-Fetch-Site", "cross-site")
		alice.want(403, "cross-origin", "POST /v1/cluster:pause", "", "Origin", "https://example.com")
		if isNew { // a proxy for gRPC may offer HTTP/1 too
			answer := alice.want(200, "issued-certificate:alice", "POST "+pb.AccessService_GetIdentity_FullMethodName, "\x00\x00\x00\x00\x00",
				"Content-Type", "application/grpc", "TE", "trailers")
			if answer.Trailer.Get("Grpc-Status") != "0" {
				t.Errorf("gRPC: %v", answer.Trailer)
			}
		}
	}
	if me := must(pb.NewAccessServiceClient(s.dial(t, key, issued.CertificatePem)).GetIdentity(t.Context(), &pb.GetIdentityRequest{})); me.Name == "" {
		t.Error("gRPC itself knows nobody")
	}
}

// TestHTTPEdits: a pool can be sent back as it was read, with what is to change.
func TestHTTPEdits(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	admin := r.web(t, "admin", pb.Role_ROLE_ADMIN)
	admin.want(200, "", "POST /v1/pools/web:pause", `{"reason": "a test"}`) // which is an object that only the answer has
	_, body := admin.open("GET /v1/pools/web", "")
	pool := string(must(io.ReadAll(body)))
	admin.want(200, `"max": 7,`, "PATCH /v1/pools/web", regexp.MustCompile(`"max": \d+`).ReplaceAllString(pool, `"max": 7`))
	admin.want(409, api.ReasonPoolChanged, "PATCH /v1/pools/web", pool)
}
