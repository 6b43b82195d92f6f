package node

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

// TestForgedProxyHeaders gives a real HAProxy what a node makes of the stored settings.
//
//test:schedule normal (real HAProxy)
func TestForgedProxyHeaders(t *testing.T) {
	forged := http.Header{"X-Forwarded-For": {"203.0.113.1"}}
	for _, name := range []string{
		"X-Forwarded-Host", "X-Real-IP", "Forwarded", "X-Forwarded-Prefix", "X-Original-URL", "X-Forwarded-Client-Cert", "X-SSL-Client-CN",
	} {
		forged.Set(name, "forged")
	}
	removed := http.Header{"X-Forwarded-For": {"127.0.0.1"}, "X-Forwarded-Proto": {"http"}}
	passed := forged.Clone()
	passed.Set("X-Forwarded-For", "203.0.113.1, 127.0.0.1")
	passed.Set("X-Forwarded-Proto", "http")

	for stored, want := range map[string]http.Header{
		`{}`:                                    removed,
		`{"strip_proxy_headers": true}`:         removed,
		`{"trusted_proxies": ["192.0.2.0/24"]}`: removed,
		`{"trusted_proxies": ["127.0.0.0/8"]}`:  passed,
		`{"strip_proxy_headers": false}`:        passed,
	} {
		t.Run(stored, func(t *testing.T) {
			state := &inventory.State{Meta: new(inventory.Meta), Settings: new(inventory.Settings)}
			failOn(t, json.Unmarshal([]byte(stored), &state.Settings.Ingress))
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+serveHeaderMirror(t, state), nil)
			failOn(t, err)
			request.Header = forged.Clone()
			request.Close = true
			response, err := http.DefaultClient.Do(request)
			failOn(t, err)
			defer response.Body.Close()

			var got http.Header
			failOn(t, json.NewDecoder(response.Body).Decode(&got))
			for _, name := range []string{"Accept-Encoding", "Connection", "User-Agent"} {
				got.Del(name)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("the application's headers (-want +got):\n%s", diff)
			}
		})
	}
}

func failOn(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// serveHeaderMirror returns the address of a HAProxy with a cluster's settings, whose only server responds with the request's headers.
func serveHeaderMirror(t *testing.T, state *inventory.State) string {
	t.Helper()
	binary := need.Installed(t, "haproxy")
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _ = json.NewEncoder(w).Encode(r.Header) }))
	t.Cleanup(app.Close)
	dir, err := os.MkdirTemp("", "dp") // short, for the Unix sockets
	failOn(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	at := func(file string) string { return filepath.Join(dir, file) }

	process, err := haproxy.NewManaged(haproxy.ManagedOptions{
		Binary: binary, ConfigFile: at("haproxy.cfg"), MasterSocket: at("master.sock"), PIDFile: at("pid"), LogFile: at("log"),
	})
	failOn(t, err)
	driver, err := haproxy.New(haproxy.Options{Process: process, Binary: binary, AdminSocket: at("admin.sock"), ConfigFile: at("haproxy.cfg")})
	failOn(t, err)
	done := make(chan error, 1)
	go func() { done <- driver.Run(t.Context()) }()
	t.Cleanup(func() {
		err := <-done
		failOn(t, process.Stop(context.Background()))
		failOn(t, err)
	})

	address, server := freeport.Address(t), netip.MustParseAddrPort(app.Listener.Addr().String())
	pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Backend: inventory.Backend{Port: server.Port()}}}
	droplet := &inventory.Droplet{Name: "web-0", Pool: "web", ID: 1, ServerID: 1, Phase: inventory.Serving, PrivateIPv4: server.Addr()}
	cfg := haproxy.Config{
		File: at("haproxy.cfg"), Global: haproxy.Global{AdminSocket: at("admin.sock"), MaxConn: 200}, Binds: []haproxy.Bind{{Address: address}},
	}
	entranceOf(state).set(&cfg)
	driver.Apply(haproxy.Wanted(cfg, inventory.MapOf(map[string]*inventory.Pool{"web": pool}),
		inventory.MapOf(map[string]*inventory.Droplet{"web-0": droplet})), 1)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = driver.Wait(ctx, func(s haproxy.Status) bool { return s.Applied == 1 && s.Held == 0 })
	failOn(t, err)
	return address
}
