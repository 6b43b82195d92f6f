package node

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// visitedSite is a cluster in which pool web has a.test, and one droplet with some pages.
type visitedSite struct {
	backend inventory.Backend
	checks  []inventory.RolloutCheck
	others  []inventory.PoolSpec
	ingress inventory.Ingress
	// certified is a host whose certificate is served.
	certified string
	binds     []haproxy.Bind
	// pages has a status, a Location and a Set-Cookie, divided by "|", for requests in the form of want. All others get 500.
	// The status "hang" sends nothing, and "stall" only the header.
	pages map[string]string
	delay time.Duration

	// want has each request's X-Forwarded-Proto, Host and target as a URL, and then its cookies.
	want        []string
	wantFailure string
}

// probe returns the requests that the droplet gets. It fails the test if another address is dialed, or two connections are open.
func (s *visitedSite) probe(t *testing.T) (requests []string, failure error) {
	t.Helper()
	state := &inventory.State{Settings: &inventory.Settings{Ingress: s.ingress}}
	if s.certified != "" {
		state.SiteCertificates.Set(s.certified, &inventory.SiteCertificate{Name: s.certified, IsServed: true})
	}
	web := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Backend: s.backend}}
	web.Backend.Port = 8080
	web.Rollout = &inventory.RolloutPolicy{Checks: &s.checks}
	if len(s.backend.Hosts)+len(s.backend.Routes) == 0 && !s.backend.TargetOnly {
		web.Backend.Hosts = []string{"a.test"}
	}
	state.Pools.Set("web", web)
	for i := range s.others {
		state.Pools.Set(s.others[i].Name, &inventory.Pool{PoolSpec: s.others[i]})
	}

	open := 0
	serve := func(conn net.Conn) {
		defer func() { open-- }()
		r, err := http.ReadRequest(bufio.NewReader(conn))
		if err != nil {
			t.Errorf("the request is malformed: %v", err)
			return
		}
		request := strings.TrimSpace(r.Header.Get("X-Forwarded-Proto") + "://" + r.Host + r.RequestURI + " " + r.Header.Get("Cookie"))
		requests = append(requests, request)

		time.Sleep(s.delay)
		page := strings.Split(cmp.Or(s.pages[request], "500")+"||", "|")
		switch page[0] {
		case "hang":
		case "stall":
			io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n")
		default:
			fmt.Fprintf(conn, "HTTP/1.1 %s X\r\nLocation: %s\r\nSet-Cookie: %s\r\nContent-Length: 0\r\n\r\n", page[0], page[1], page[2])
		}
		io.Copy(io.Discard, conn)
	}
	p := Prober{Base: haproxy.Config{Binds: s.binds}, ReportsClientErrors: true}
	p.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
		synctest.Wait()
		if address != "127.0.0.1:8080" {
			t.Errorf("dialed %s, want only the droplet", address)
		}
		if open++; open > 1 {
			t.Errorf("%d connections are open, want 1", open)
		}
		client, server := net.Pipe()
		go serve(server)
		return client, nil
	}

	ctx, cancel := context.WithTimeout(t.Context(), verdict.MaxProbeTime)
	defer cancel()
	d := &inventory.Droplet{Name: "web-1", Pool: "web", ID: 1, Phase: inventory.Serving, PrivateIPv4: netip.MustParseAddr("127.0.0.1")}
	isKnown, failure := p.Probe(ctx, state, d)
	if !isKnown {
		t.Error("the result is unknown")
	}
	time.Sleep(s.delay) // for a response that came too late
	synctest.Wait()
	return requests, failure
}

func checkVisits(t *testing.T, sites map[string]*visitedSite) {
	t.Helper()
	for name, s := range sites {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				requests, failure := s.probe(t)
				if diff := gocmp.Diff(s.want, requests); diff != "" {
					t.Errorf("requests (-want +got):\n%s", diff)
				}
				if got, want := fmt.Sprint(failure), cmp.Or(s.wantFailure, "<nil>"); got != want {
					t.Errorf("got the failure %q, want %q", got, want)
				}
			})
		})
	}
}

type pages = map[string]string

const (
	root       = "http://a.test/"
	secureRoot = "https://a.test/"
)

func TestProbeFollowsRedirects(t *testing.T) {
	// followed is a site whose root redirects to a page that fails.
	followed := func(s visitedSite, location, request string) *visitedSite {
		s.pages = pages{root: "302|" + location}
		s.want = []string{root, request}
		shown, _, _ := strings.Cut(request, "?")
		s.wantFailure = "GET " + shown + " (redirected from " + root + "): status 500"
		return &s
	}
	type site = visitedSite
	type backend = inventory.Backend
	var proxy inventory.Ingress
	if err := json.Unmarshal([]byte(`{"trusted_proxies": ["10.0.0.0/8"]}`), &proxy); err != nil {
		t.Fatal(err)
	}
	split := inventory.PoolSpec{Name: "blue", Backend: backend{Hosts: []string{"a.test", "b.test"}, Split: []inventory.SplitTarget{{Pool: "web"}}}}

	checkVisits(t, map[string]*site{
		"path":           followed(site{}, "/login", root+"login"),
		"relative":       followed(site{}, "x/../login#top", root+"login"),
		"query":          followed(site{}, "/login?token=a%2Fb&q=c dé", root+"login?token=a%2Fb&q=c%20d%C3%A9"),
		"escaped path":   followed(site{}, "/a%2Fb", root+"a%2Fb"),
		"spelling":       followed(site{}, "HTTP://A.test.:80/login", root+"login"),
		"listed host":    followed(site{backend: backend{Hosts: []string{"a.test", "b.test"}}}, "//b.test", "http://b.test/"),
		"host of split":  followed(site{backend: backend{TargetOnly: true}, others: []inventory.PoolSpec{split}}, "//b.test", "http://b.test/"),
		"port of a bind": followed(site{binds: []haproxy.Bind{{Address: ":81"}}}, "//a.test:81/", "http://a.test:81/"),
		"https by proxy": followed(site{ingress: proxy}, secureRoot, secureRoot),
		"redirect of the load balancer": followed(
			site{backend: backend{Redirects: []inventory.Redirect{{Path: "/old", To: "/new"}}}}, "/old", root+"new"),
		"redirect_hosts": followed(site{backend: backend{RedirectHosts: []string{"b.test"}}}, "//b.test/login", root+"login"),
		"https_only": {
			backend: backend{HTTPSOnly: true}, pages: pages{secureRoot: "302|" + root + "login", secureRoot + "login": "200"},
			want: []string{secureRoot, secureRoot + "login"},
		},
		"certificate": {
			ingress: inventory.Ingress{HTTPS: &inventory.HTTPS{}}, certified: "a.test",
			pages: pages{secureRoot: "302|" + root + "login", secureRoot + "login": "200"}, want: []string{secureRoot, secureRoot + "login"},
		},
		"strip_prefix": {
			backend: backend{Routes: []inventory.Route{{Host: "a.test", Path: "/api", StripPrefix: true}}},
			pages:   pages{root: "302|/api/v1/", root + "v1/": "302|docs"}, want: []string{root, root + "v1/", root + "v1/docs"},
			wantFailure: "GET http://a.test/api/v1/docs (redirected from http://a.test/api): status 500",
		},
		"same password": {
			backend: backend{Access: []inventory.AccessRule{{BasicAuth: passwords}}},
			pages:   pages{root: "302|/home", root + "home": "200"}, want: []string{root, root + "home"},
		},
		"cookies": {
			pages: pages{root: "302|/in|a=1", root + "in a=1": "303|/|b=2; Path=/in", root + " a=1": "307|/x|c=3; Secure", root + "x a=1": "200"},
			want:  []string{root, root + "in a=1", root + " a=1", root + "x a=1"},
		},
		"cookie of another host": {
			backend: backend{Hosts: []string{"a.test", "b.test"}}, pages: pages{root: "302|//b.test|a=1", "http://b.test/": "200"},
			want: []string{root, "http://b.test/"},
		},
	})
}

func TestProbeStaysOnItsDroplet(t *testing.T) {
	backend := inventory.Backend{
		Hosts: []string{"a.test", "*.a.test", "shared.test"},
		Rules: []inventory.Rule{{Path: "/denied", Deny: true}, {Path: "/fixed", Respond: &inventory.FixedResponse{Status: 503}}},
		Access: []inventory.AccessRule{
			{Path: "/admin", BasicAuth: passwords}, {Path: "/office", Allow: []string{"10.0.0.0/8"}},
		},
		Redirects: []inventory.Redirect{{Path: "/away", To: "https://elsewhere.test/"}},
	}
	others := []inventory.PoolSpec{
		{Name: "api", Backend: inventory.Backend{Hosts: []string{"a.test", "shared.test"}, Paths: []string{"/api"}}},
		{Name: "blog", Backend: inventory.Backend{Hosts: []string{"blog.test"}}},
	}

	sites := map[string]*visitedSite{
		"not a redirect": {pages: pages{root: "304|/a"}, want: []string{root}},
		"any host":       {backend: inventory.Backend{Routes: []inventory.Route{{Path: "/"}}, HealthHost: "a.test"}, pages: pages{root: "302|//b.test/"}, want: []string{root}},
		"without the prefix": {
			backend: inventory.Backend{Routes: []inventory.Route{{Host: "a.test", Path: "/api", StripPrefix: true}}},
			pages:   pages{root: "302|/"}, want: []string{root},
		},
	}
	for _, location := range []string{
		"", "http://elsewhere.test/", "//127.0.0.2/", "//127.0.0.1:8080/", "//[::1]/", "//blog.test/", "//x.a.test/", "//*.a.test/",
		"//a.test:8080/", "//a.test:443/", secureRoot, "ftp://a.test/", "mailto:x@a.test", "http:login", "//user:secret@a.test/x",
		"//a.test@elsewhere.test/", `/\elsewhere.test`, "/%zz", "/api", "/x/%2e%2e/api", "//shared.test/api/v1",
		"/denied", "/fixed", "/admin/users", "/office", "/away",
	} {
		sites["to "+location] = &visitedSite{backend: backend, others: others, pages: pages{root: "302|" + location}, want: []string{root}}
	}
	checkVisits(t, sites)
}

func TestProbeOfLongChains(t *testing.T) {
	const hint = ": does the application trust X-Forwarded-Proto?"
	endless, urls := pages{}, []string{root}
	for i := range 10 {
		endless[urls[i]] = fmt.Sprint("302|/", i)
		urls = append(urls, fmt.Sprint(root, i))
	}
	withCookie := root + " a=1"

	checkVisits(t, map[string]*visitedSite{
		"longer than the limit": {pages: endless, want: urls[:maxProbeRedirects+1]},
		"slow": {
			backend: inventory.Backend{Timeout: inventory.Duration(time.Minute)}, pages: endless, delay: 50 * time.Second, want: urls[:2],
		},
		"timeout of a rule": {
			backend: inventory.Backend{Rules: []inventory.Rule{{Path: "/0", Timeout: inventory.Duration(time.Second)}}},
			pages:   pages{root: "302|/0", root + "0": "200"}, delay: 2 * time.Second, want: urls[:2],
			wantFailure: "GET http://a.test/0 (redirected from http://a.test/): no response within 1s",
		},
		"loop": {
			pages: pages{root: "302|/0", root + "0": "302|/1", root + "1": "301|/0"}, want: urls[:3],
			wantFailure: "GET http://a.test/1 (redirected from http://a.test/): status 301, a redirect loop back to http://a.test/0",
		},
		"loop through the load balancer": {
			backend: inventory.Backend{HTTPSOnly: true, RedirectHosts: []string{"www.a.test"}},
			pages:   pages{secureRoot: "301|http://www.a.test/"}, want: []string{secureRoot},
			wantFailure: "GET https://a.test/: status 301, a redirect to the same URL" + hint,
		},
		"loop behind a declared scheme": {
			backend: inventory.Backend{RequestHeaders: map[string]string{"X-Forwarded-Proto": "https"}},
			pages:   pages{secureRoot: "301|" + secureRoot}, want: []string{secureRoot, secureRoot},
			wantFailure: "GET https://a.test/ (redirected from http://a.test/): status 301, a redirect to the same URL" + hint,
		},
		"loop after a cookie": {
			pages: pages{root: "302|/|a=1", withCookie: "302|/"}, want: []string{root, withCookie},
			wantFailure: "GET http://a.test/: status 302, a redirect to the same URL",
		},
		"a cookie each time": {
			pages: pages{root: "302|/|a=1", withCookie: "302|/|a=1"},
			want:  []string{root, withCookie, withCookie, withCookie, withCookie, withCookie},
		},
		"another query": {pages: pages{root: "302|?lang=en", root + "?lang=en": "200"}, want: []string{root, root + "?lang=en"}},
	})
}

func TestProbeReportsClientErrorAfterRedirect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, failure := (&visitedSite{pages: pages{root: "302|/gone", root + "gone": "404"}}).probe(t)
		if got, _ := errors.AsType[verdict.ClientError](failure); got != http.StatusNotFound {
			t.Errorf("got %v, want the client error 404", failure)
		}
	})
}

var passwords = map[string]string{"admin": "hash"}
