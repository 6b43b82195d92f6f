package haproxy_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// postRig has an application that drops requests for /crash, and tells others how they arrived.
type postRig struct {
	*rig
	client *http.Client
	// isolatesPosts is false before HAProxy 3.0, which cannot choose a new connection for a request.
	isolatesPosts bool
}

func newPostRig(t *testing.T) *postRig {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/crash" {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Got-Connection", r.Header.Get("Connection"))
	}))
	t.Cleanup(app.Close)
	at := netip.MustParseAddrPort(app.Listener.Addr().String())

	r := &postRig{rig: newRig(t), client: &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}, Timeout: time.Minute}}
	t.Cleanup(r.client.CloseIdleConnections)
	r.isolatesPosts = hasVersion(t, "3.0")
	server := haproxy.Server{Name: "www-1", Address: at.Addr(), Port: at.Port(), Weight: 100}
	r.cfg.Backends = []haproxy.Backend{{Name: "my-shop", Servers: []haproxy.Server{server}}}
	r.cfg.Timeouts.KeepAlive = time.Minute
	r.start()
	r.apply()
	return r
}

// exchange returns a response's status, or 0 if there is none, and whether the request had a server connection to itself.
func (r *postRig) exchange(method, path, body string, header http.Header) (status int, isIsolated bool) {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), method, "http://"+r.front+path, strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	req.Header = header
	res, err := r.client.Do(req)
	if err != nil {
		return 0, false
	}
	defer res.Body.Close()
	if res.Close && res.StatusCode == http.StatusOK {
		r.t.Errorf("%s: got a closed client connection, want it kept", method)
	}
	return res.StatusCode, strings.Contains(res.Header.Get("Got-Connection"), "close")
}

// TestDroppedPostGets502: browsers repeat a request whose connection is closed without a response.
func TestDroppedPostGets502(t *testing.T) {
	t.Parallel()
	r := newPostRig(t)
	for method, body := range map[string]string{http.MethodPost: strings.Repeat("x", 1<<20), http.MethodPatch: "order"} {
		if r.isolatesPosts { // older versions pass only with a connection's first request
			r.exchange(http.MethodGet, "/", "", nil)
			r.exchange(method, "/", "order", nil)
		}
		if got, _ := r.exchange(method, "/crash", body, nil); got != http.StatusBadGateway {
			t.Errorf("%s: got status %d, want 502", method, got)
		}
		r.client.CloseIdleConnections()
	}
}

func TestWhichRequestsShareConnections(t *testing.T) {
	t.Parallel()
	r := newPostRig(t)
	for _, step := range []struct {
		name, method, body string
		header             http.Header
		isIsolated         bool
	}{
		{"GET", http.MethodGet, "", nil, false},
		{"PUT", http.MethodPut, "order", nil, false},
		{"POST", http.MethodPost, "order", nil, r.isolatesPosts},
		{"empty POST", http.MethodPost, "", nil, r.isolatesPosts},
		{"upload", http.MethodPost, strings.Repeat("x", 100_000), nil, r.isolatesPosts},
		{"upgrade", http.MethodPost, "", http.Header{"Connection": {"upgrade"}, "Upgrade": {"tcp"}}, false},
		{"NTLM", http.MethodPost, "", http.Header{"Authorization": {"NTLM abc"}}, false},
		{"POST after NTLM", http.MethodPost, "order", nil, false},
	} {
		status, got := r.exchange(step.method, "/", step.body, step.header)
		if status != http.StatusOK || got != step.isIsolated {
			t.Errorf("%s: got status %d and isolated %v, want 200 and %v", step.name, status, got, step.isIsolated)
		}
	}
}

func TestEveryPostOfABurstIsIsolated(t *testing.T) {
	t.Parallel()
	r := newPostRig(t)
	for i := range 500 {
		if _, got := r.exchange(http.MethodPost, "/", "order", nil); got != r.isolatesPosts {
			t.Fatalf("request %d: got isolated %v, want %v", i, got, r.isolatesPosts)
		}
	}
}
