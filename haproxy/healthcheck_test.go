package haproxy_test

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	health_pb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// newHandlerApp serves a handler with one HTTP version only.
func newHandlerApp(t *testing.T, name string, isHTTP2, hasTLS bool, handler http.HandlerFunc) *app {
	t.Helper()
	s := httptest.NewUnstartedServer(handler)
	s.Config.ErrorLog, s.Config.Protocols, s.EnableHTTP2 = log.New(io.Discard, "", 0), new(http.Protocols), isHTTP2
	s.Config.Protocols.SetHTTP1(!isHTTP2)
	s.Config.Protocols.SetHTTP2(isHTTP2)
	s.Config.Protocols.SetUnencryptedHTTP2(isHTTP2)
	if hasTLS {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	a := appAt(s.Listener)
	a.name = name
	return a
}

func newGRPCApp(t *testing.T, name string, options ...grpc.ServerOption) (*app, *health.Server) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, status := grpc.NewServer(options...), health.NewServer()
	health_pb.RegisterHealthServer(s, status)
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	a := appAt(l)
	a.name = name
	return a, status
}

// awaitCheck waits until a server of web is up, or down, with this result of its health check.
func (r *rig) awaitCheck(server, result string) {
	r.t.Helper()
	r.eventually(server+" with "+result, func() error {
		if h := r.health("web/" + server); h.Check != result || !h.Up && h.Status != "DOWN" {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})
}

// addTwin adds www-2 at run time, with the address of www-1.
func (r *rig) addTwin() {
	r.t.Helper()
	before, twin := r.sync.Status().Reloads, r.cfg.Backends[0].Servers[0]
	twin.Name, twin.ID, twin.ServerID = "www-2", 2, 2
	r.cfg.Backends[0].Servers = append(r.cfg.Backends[0].Servers, twin)
	r.apply()
	if r.sync.Status().Reloads != before {
		r.t.Error("adding a server took a reload")
	}
}

func TestHealthCheckProtocol(t *testing.T) {
	t.Parallel()
	anyCertificate := &inventory.BackendTLS{AcceptAny: true}
	for name, b := range map[string]inventory.Backend{
		"h1 for h2":        {Protocol: "h2", HealthProtocol: "http/1.1", HealthHost: "a.test:8080"},
		"h2 for h1":        {HealthProtocol: "h2", HealthHost: "[::1]:8080"},
		"h1 for h2 by TLS": {Protocol: "h2", HealthProtocol: "http/1.1", TLS: anyCertificate, HealthHost: "[::1]"},
		"h2 for h1 by TLS": {HealthProtocol: "h2", TLS: anyCertificate, HealthHost: "127.0.0.1:81"},
		"plaintext":        {Protocol: "h2", HealthProtocol: "http/1.1", TLS: anyCertificate, HealthPlaintext: true, HealthHost: "[::1]:80"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			host := b.HealthHost
			management := newHandlerApp(t, "", b.HealthProtocol == "h2", b.TLS != nil && !b.HealthPlaintext, func(w http.ResponseWriter, req *http.Request) {
				if req.Host != host {
					w.WriteHeader(http.StatusBadRequest)
				}
			})
			a := newHandlerApp(t, "", b.Protocol == "h2", b.TLS != nil, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "app") })
			b.HealthPort = management.addr.Port()
			r := newWatchfulRig(t)
			r.serve(a, b)
			r.addTwin()
			r.awaitCheck("www-1", "L7OK")
			r.awaitCheck("www-2", "L7OK")
			r.answers("app")
		})
	}
}

func TestHealthHostWithPortOfPreviousTemplate(t *testing.T) {
	t.Parallel()
	r := newWatchfulRig(t)
	web := &r.cfg.Backends[0]
	for i, host := range []string{"[::1]:80", "a.test:8080"} {
		web.Servers = append(web.Servers, newHandlerApp(t, fmt.Sprint("www-", i+1), false, false, func(w http.ResponseWriter, req *http.Request) {
			if req.Host != host {
				w.WriteHeader(http.StatusBadRequest)
			}
		}).server(100))
	}
	web.HealthCheckHost, web.Servers[0].Own = "a.test:8080", &haproxy.OwnSettings{HealthCheckPath: "/", HealthCheckHost: "[::1]:80"}
	r.start()
	r.apply()
	r.awaitCheck("www-1", "L7OK")
	r.awaitCheck("www-2", "L7OK")
}

func TestGRPCHealthCheck(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		path, service string
		hasTLS        bool
	}{"server": {}, "service": {path: "/shop.Cart", service: "shop.Cart"}, "TLS": {path: "/grpc.health.v1.Health/Check", hasTLS: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := inventory.Backend{Protocol: "h2", HealthProtocol: "grpc", HealthPath: c.path}
			var options []grpc.ServerOption
			if c.hasTLS {
				donor := httptest.NewTLSServer(nil)
				donor.Close()
				options = append(options, grpc.Creds(credentials.NewServerTLSFromCert(&donor.TLS.Certificates[0])))
				b.TLS = &inventory.BackendTLS{AcceptAny: true}
			}
			a, status := newGRPCApp(t, "", options...)
			r := newWatchfulRig(t)
			r.serve(a, b)
			r.addTwin()
			if c.service != "" {
				r.awaitCheck("www-1", "L7RSP") // the service is unknown
			}
			status.SetServingStatus(c.service, health_pb.HealthCheckResponse_SERVING)
			r.awaitCheck("www-1", "L7OK")
			r.awaitCheck("www-2", "L7OK")
			status.SetServingStatus(c.service, health_pb.HealthCheckResponse_NOT_SERVING)
			r.awaitCheck("www-1", "L7RSP")
			r.awaitCheck("www-2", "L7RSP")
		})
	}
}

// During a rollout to or from gRPC checks, each droplet gets the check of its own template.
func TestGRPCHealthCheckDuringRollout(t *testing.T) {
	t.Parallel()
	var isSick atomic.Bool
	handler := func(w http.ResponseWriter, req *http.Request) {
		if isSick.Load() || req.URL.Path != "/up" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}
	a, status := newGRPCApp(t, "www-3")
	r := newWatchfulRig(t)
	web := &r.cfg.Backends[0]
	web.HTTP2, web.HealthCheckPath = true, "/up"
	web.Servers = []haproxy.Server{
		newHandlerApp(t, "www-1", true, false, handler).server(100), newHandlerApp(t, "www-2", false, false, handler).server(100), a.server(100),
	}
	web.Servers[1].Own = &haproxy.OwnSettings{HealthCheckPath: "/up", HealthCheckHost: "localhost"}
	web.Servers[2].Own = &haproxy.OwnSettings{HealthCheckPath: "/", HealthCheckHost: "localhost", HealthCheckProtocol: "grpc", HTTP2: true}
	r.start()
	r.apply()
	for _, s := range web.Servers {
		r.awaitCheck(s.Name, "L7OK")
	}
	isSick.Store(true)
	status.Shutdown()
	r.awaitCheck("www-2", "L7RSP")
	r.awaitCheck("www-3", "L7RSP")
	web.Servers = web.Servers[:1]
	r.apply()
	r.awaitCheck("www-1", "L7STS/503")
}

func TestGRPCHealthCheckNeedsTemplateSupport(t *testing.T) {
	t.Parallel()
	cfg := newRig(t).cfg
	cfg.Backends[0].Options.HealthProtocol = "grpc"
	if _, err := haproxy.Render(must(haproxy.ParseTemplate(formerTemplate)), cfg); !strings.Contains(fmt.Sprint(err), "backend.health_protocol") {
		t.Errorf("got %v, want an error that names the option", err)
	}
}
