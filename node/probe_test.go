package node

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// probeOnce probes a droplet of pool web, which sends response, and then hangs if that is empty or ends with "...".
// It returns the first request. Later ones succeed.
func probeOnce(ctx context.Context, state *inventory.State, b inventory.Backend, response string) (request, failure string, isKnown bool) {
	state.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Backend: b}})
	var requests []string
	var served sync.WaitGroup
	p := Prober{Dial: func(context.Context, string, string) (net.Conn, error) {
		served.Wait()
		if len(requests) > 0 {
			response = "HTTP/1.1 200 OK\r\n\r\n"
		}
		client, server := net.Pipe()
		served.Go(func() {
			var head strings.Builder
			for lines := bufio.NewScanner(server); lines.Scan() && lines.Text() != ""; {
				head.WriteString(lines.Text() + "\n")
			}
			if requests = append(requests, head.String()); response != "" {
				io.WriteString(server, response)
				if !strings.HasSuffix(response, "...") {
					server.Close()
				}
			}
		})
		return client, nil
	}}
	d := &inventory.Droplet{Name: "web-1", Pool: "web", ID: 1, Phase: inventory.Serving, PrivateIPv4: netip.MustParseAddr("127.0.0.1")}
	isKnown, err := p.Probe(ctx, state, d)
	if err != nil {
		failure = err.Error()
	}
	served.Wait()
	return cmp.Or(requests...), failure, isKnown
}

func TestProbeRequest(t *testing.T) {
	type backend = inventory.Backend
	respondsToRoot := inventory.Rule{Path: "/", Exact: true, Respond: &inventory.FixedResponse{}}
	for name, test := range map[string]struct {
		backend backend
		https   *inventory.HTTPS
		want    []string
	}{
		"defaults":    {backend{}, nil, []string{"GET / ", "Host: localhost", "Proto: http\n"}},
		"route":       {backend{Hosts: []string{"*.a.test"}, Paths: []string{"/api/v2", "/api"}}, nil, []string{"GET /api ", "Host: www.a.test"}},
		"https":       {backend{}, &inventory.HTTPS{Names: []string{"www.doproxy.dev"}}, []string{"Host: www.doproxy.dev", "Proto: https"}},
		"rewrite":     {backend{Routes: []inventory.Route{{Path: "/api", StripPrefix: true}}}, nil, []string{"GET / ", "Prefix: /api"}},
		"headers":     {backend{RequestHeaders: map[string]string{"x-forwarded-proto": "https", "Host": "b.test"}}, nil, []string{"Host: b.test", "Proto: https"}},
		"matcher":     {backend{Routes: []inventory.Route{{Match: &inventory.RequestMatch{Headers: map[string]string{"Accept": "text/csv"}}}}}, nil, []string{"Accept: text/csv"}},
		"split":       {backend{TargetOnly: true}, nil, []string{"Host: blue.test"}},
		"proxy":       {backend{ProxyProtocol: "v1"}, nil, []string{"PROXY UNKNOWN\nGET / "}},
		"from":        {backend{RequestHeadersFrom: map[string]string{"X-Real-IP": "client_ip"}}, nil, []string{"X-Real-Ip: 192.0.2.1"}},
		"rule":        {backend{Rules: []inventory.Rule{{RequestHeaders: map[string]string{"X-Key": "k"}}}}, nil, []string{"X-Key: k"}},
		"respond":     {backend{Rules: []inventory.Rule{respondsToRoot}}, nil, []string{"GET /doproxy-probe "}},
		"health path": {backend{Rules: []inventory.Rule{respondsToRoot}, HealthPath: "/up"}, nil, []string{"GET /doproxy-probe "}},
		"redirect":    {backend{Redirects: []inventory.Redirect{{Path: "/", Exact: true, To: "/app"}}}, nil, []string{"GET /app "}},
		"denied":      {backend{Paths: []string{"/a", "/open"}, Rules: []inventory.Rule{{Path: "/a", Deny: true}}}, nil, []string{"GET /open "}},
		"tcp":         {backend{TCPPort: 6379}, nil, nil},
		"maintenance": {backend{Maintenance: &inventory.Maintenance{Enabled: true}}, nil, nil},
	} {
		state := &inventory.State{Settings: new(inventory.Settings)}
		state.Settings.Ingress.HTTPS = test.https
		if test.backend.TargetOnly {
			state.Pools.Set("blue", &inventory.Pool{PoolSpec: inventory.PoolSpec{
				Name: "blue", Backend: backend{Hosts: []string{"blue.test"}, Split: []inventory.SplitTarget{{Pool: "web"}}},
			}})
		}
		request, failure, isKnown := probeOnce(t.Context(), state, test.backend, "HTTP/1.1 200 OK\r\n\r\n")
		if failure != "" || isKnown != (test.want != nil) || isKnown != (request != "") {
			t.Errorf("%s: sent %q, got %q, known %t", name, request, failure, isKnown)
		}
		for _, part := range test.want {
			if !strings.Contains(request, part) {
				t.Errorf("%s: no %q in\n%s", name, part, request)
			}
		}
	}
}

func TestProbeOutcome(t *testing.T) {
	for response, want := range map[string]string{
		"HTTP/1.1 301 Moved\r\nLocation: /a\r\n\r\n":                    "",
		"HTTP/1.1 404 Not Found\r\n\r\n":                                "",
		"HTTP/1.1 500 Error\r\n\r\n":                                    "GET http://localhost/: status 500",
		"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nab":                "GET http://localhost/: the response was cut off",
		"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n...":               "GET http://localhost/: the response stalled for 30s",
		"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n...": "",
		"": "GET http://localhost/: no response within 30s",
	} {
		synctest.Test(t, func(t *testing.T) {
			_, failure, isKnown := probeOnce(t.Context(), new(inventory.State), inventory.Backend{}, response)
			if failure != want || !isKnown {
				t.Errorf("%q: got %q, known %t; want %q", response, failure, isKnown, want)
			}
		})
	}
}

func TestProbeOfTargetWithoutSplit(t *testing.T) {
	const want = "GET http://localhost/: status 500"
	if _, got, _ := probeOnce(t.Context(), new(inventory.State), inventory.Backend{TargetOnly: true}, "HTTP/1.1 500 Error\r\n\r\n"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProbeHasTimeoutOfRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := inventory.Backend{Rules: []inventory.Rule{{Timeout: inventory.Duration(45 * time.Second)}}}
		const want = "GET http://localhost/: no response within 45s"
		if _, got, _ := probeOnce(t.Context(), new(inventory.State), b, ""); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestProbeFindsRedirectLoop(t *testing.T) {
	for headers, isLoop := range map[string]bool{
		"Location: https://a.test/":                    true,
		"Location: /":                                  true,
		"Location: /login":                             false,
		"Location: https://www.a.test/":                false,
		"Location: https://a.test/\r\nSet-Cookie: a=b": false,
	} {
		backend := inventory.Backend{Hosts: []string{"a.test"}, HTTPSOnly: true}
		_, failure, _ := probeOnce(t.Context(), inventory.NewState(), backend, "HTTP/1.1 301 Moved\r\n"+headers+"\r\nContent-Length: 0\r\n\r\n")
		if got := strings.Contains(failure, "a redirect to the same URL"); got != isLoop {
			t.Errorf("%q: got the failure %q, want a loop: %t", headers, failure, isLoop)
		}
	}
}

func TestCostOfProbeDoesNotGrowWithOtherPools(t *testing.T) {
	allocations := func(pools int) float64 {
		state := inventory.NewState()
		for i := range pools {
			p := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: fmt.Sprint("pool", i)}}
			for j := range 10 {
				host := fmt.Sprintf("h%d.pool%d.test", j, i)
				p.Backend.Hosts = append(p.Backend.Hosts, host)
				p.PendingRoutes = append(p.PendingRoutes, inventory.PendingRoute{Host: host, From: "web"})
			}
			state.Pools.Set(p.Name, p)
		}
		return testing.AllocsPerRun(10, func() { probeOnce(t.Context(), state, inventory.Backend{}, "HTTP/1.1 200 OK\r\n\r\n") })
	}

	if few, many := allocations(20), allocations(200); many > 1.2*few {
		t.Errorf("a probe makes %.0f allocations among 200 pools, want about the %.0f among 20", many, few)
	}
}
