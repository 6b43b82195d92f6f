package haproxy_test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// routedScene returns a scene whose pools have these backends, in JSON, and no other routes.
func routedScene(t *testing.T, backends map[string]string) *scene {
	s := newScene(t, slices.Sorted(maps.Keys(backends))...)
	for _, p := range s.pools {
		p.Hosts, p.Paths = nil, nil
		if err := json.Unmarshal([]byte(backends[p.pool.Name]), p.Backend); err != nil {
			t.Fatal(p.pool.Name, err)
		}
		if found := inventory.Checks.Violations(p.Backend, nil); len(found) > 0 {
			t.Fatal(p.pool.Name, found)
		}
	}
	return s
}

func (s *scene) routing() []routing.Pool {
	var pools inventory.Pools
	for _, p := range s.pools {
		pools.Set(p.pool.Name, p.pool)
	}
	return routing.PoolsOf(pools)
}

// parseVisit reads "METHOD host/path | Header: value | …". The default host is a.test.
func parseVisit(text string) (v visit) {
	parts := strings.Split(text, " | ")
	method, target, _ := strings.Cut(parts[0], " ")
	host, path, _ := strings.Cut(target, "/")
	for _, line := range parts[1:] {
		v.lines += line + "\r\n"
	}
	v.method, v.host, v.path = method, cmp.Or(host, pairHost), "/"+path
	return v
}

// receiver returns the pool whose application responds, or else the status.
func (s *scene) receiver(v visit) string {
	status, header, _, err := v.send(map[bool]string{false: s.front, true: s.secure}[v.isTLS])
	if err != nil {
		return err.Error()
	}
	return cmp.Or(header.Get("Served-By"), fmt.Sprint(status))
}

// checkReceivers compares both HAProxy and the model with the requests that each pool must receive.
func (s *scene) checkReceivers(requests map[string][]string) {
	router := routing.NewRouter(s.routing())
	for want, texts := range requests {
		for _, text := range texts {
			v := parseVisit(text)
			header := must(http.ReadRequest(bufio.NewReader(strings.NewReader("GET / HTTP/1.1\r\n" + v.lines + "\r\n")))).Header
			path, query, _ := strings.Cut(v.path, "?")
			d := router.Resolve(routing.Request{Host: v.host, Path: path, Method: v.method, Query: query, Header: header})
			if got, model := s.receiver(v), cmp.Or(d.Pool, "404"); got != want || model != want {
				s.t.Errorf("%.200s: HAProxy says %s and the model %s, want %s", text, got, model, want)
			}
		}
	}
}

var lemmy = map[string]string{
	"ui": `{"hosts": ["a.test"]}`,
	"api": `{"hosts": ["a.test"], "paths": ["/api", "/feeds"], "routes": [
		{"match": {"methods": ["POST", "PUT", "PATCH", "DELETE"]}},
		{"match": {"headers_contain": {"Accept": "application/activity+json"}}},
		{"match": {"headers_contain": {"Accept": "application/ld+json"}}}]}`,
}

// TestMatchers has our cases for what the Gateway API specifies of HTTPRoute's hostnames and matches.
func TestMatchers(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		backends map[string]string
		requests map[string][]string
	}{
		"paths": {map[string]string{
			"exact":  `{"routes": [{"path": "/", "exact": true}, {"path": "/docs", "exact": true}, {"path": "/café/", "exact": true}]}`,
			"prefix": `{"routes": [{"path": "/docs/"}]}`,
			"longer": `{"routes": [{"path": "/docs/v2"}]}`,
		}, map[string][]string{
			"exact":  {"GET /", "GET /?q", "GET /x/..", "POST /docs", "GET /docs?a=/b", "GET //%64ocs", "GET /caf%C3%A9/"},
			"prefix": {"GET /docs/", "GET /docs/x", "GET /docs/v22"},
			"longer": {"GET /docs/v2", "GET /docs/v2/", "GET /docs/v2/x"},
			"404":    {"GET /x", "GET /Docs", "GET /docsx", "GET /caf%C3%A9", "GET /caf%C3%A9/x"},
		}},
		"headers and methods": {map[string]string{
			"one": `{"routes": [{"match": {"headers": {"X-Tier": "gold"}}}, {"match": {"headers": {"X-Text": "-i a, 'b' \"$HOME\" #\\ }"}}}]}`,
			"two": `{"routes": [{"match": {"headers": {"X-Tier": "gold"}, "headers_contain": {"X-Debug": ""}}}]}`,
			"dav": `{"routes": [{"match": {"methods": ["PROPFIND", "PATCH"]}}, {"path": "/get", "match": {"methods": ["GET"]}}]}`,
		}, map[string][]string{
			"one": {"GET / | x-TIER: gold", "GET / | X-Tier: x | X-Tier: gold", `GET / | X-Text: -i a, 'b' "$HOME" #\ }`},
			"two": {"GET / | X-Tier: gold | X-Debug: 1", "GET / | X-Debug: | X-Tier: gold"},
			"dav": {"PROPFIND /", "PATCH /x", "GET /get"},
			"404": {"GET /", "GET / | X-Tier: Gold", "GET / | X-Tier: golden", "GET / | X-Tier: x, gold", "GET / | X-Debug: 1", "MKCOL /", "PUT /get"},
		}},
		"query": {map[string]string{
			"one": `{"routes": [{"match": {"query": {"v": "b"}}}, {"match": {"query": {"f[q]": "é &+%'"}}}]}`,
			"two": `{"routes": [{"match": {"query": {"v": "b", "raw": ""}}}]}`,
		}, map[string][]string{
			"one": {
				"GET /?v=b", "GET /?vv=a&v=b&", "GET /?v=b&v=a", "GET /?%76=%62", "GET /?v=b&raw=1", "GET /?f%5bq]=%C3%a9+%26%2B%25'",
				"GET /?" + strings.Repeat("a&", 5000) + "v=b",
			},
			"two": {"GET /?raw&v=b", "GET /?v=b&raw="},
			"404": {"GET /", "GET /?v=a&v=b", "GET /?v&v=b", "GET /?V=b", "GET /?v=B", "GET /?v=bb", "GET /?xv=b", "GET /?a=1;v=b", "GET /?a=?v=b"},
		}},
		"precedence": {map[string]string{ // the names sort against it
			"g": `{"routes": [{"path": "/x/y", "exact": true}]}`,
			"f": `{"routes": [{"path": "/x/y", "match": {"methods": ["PUT"]}}, {"path": "/x/z"}]}`,
			"e": `{"routes": [{"path": "/x", "match": {"methods": ["PUT"]}}]}`,
			"d": `{"routes": [{"path": "/x", "match": {"headers": {"A": "1", "B": "1"}}}, {"path": "/x", "match": {"headers": {"C": "1"}}}]}`,
			"c": `{"routes": [{"path": "/x", "match": {"headers": {"A": "1"}}}]}`,
			"b": `{"routes": [{"path": "/x", "match": {"query": {"a": "", "b": ""}}}]}`,
			"a": `{"paths": ["/x"]}`,
		}, map[string][]string{
			"g": {"PUT /x/y?a&b | A: 1 | B: 1"},
			"f": {"PUT /x/y/?a&b | A: 1 | B: 1", "PUT /x/z | A: 1"},
			"e": {"PUT /x?a&b | A: 1 | B: 1"},
			"d": {"GET /x?a&b | A: 1 | B: 1", "GET /x/y/z | C: 1"},
			"c": {"GET /x?a&b | A: 1", "GET /x | C: 1 | A: 1"},
			"b": {"GET /x?a&b"},
			"a": {"GET /x?a", "GET /x/y/z"},
		}},
		"hosts": {map[string]string{
			"host": `{"routes": [{"host": "b.test"}, {"host": "a.test", "match": {"methods": ["PUT"]}}]}`,
			"wild": `{"routes": [{"host": "*.test", "path": "/x"}, {"host": "*.1.2.3.4.5.deep", "match": {"methods": ["PUT"]}}]}`,
			"any":  `{"routes": [{"path": "/x/y", "exact": true}, {"match": {"methods": ["POST"]}}]}`,
		}, map[string][]string{
			"host": {"POST b.test/x/y", "PUT A.test./x/y"},
			"wild": {"POST a.test/x/y", "PUT c.a.test/x", "PUT c.1.2.3.4.5.deep/x/y"},
			"any":  {"POST a.test/", "GET test/x/y", "GET c.1.2.3.4.5.deep/x/y"},
			"404":  {"GET a.test/", "PUT c.test/"},
		}},
		"beside a catch-all, which alone would take the fast path": {
			map[string]string{"web": `{}`, "api": `{"routes": [{"match": {"methods": ["POST"]}}]}`},
			map[string][]string{"web": {"GET /"}, "api": {"POST /"}},
		},
		"Lemmy": {lemmy, map[string][]string{
			"ui": {"GET /", "GET /c/go | Accept: text/html,application/xhtml+xml,*/*;q=0.8"},
			"api": {
				"POST /", "GET /api/v3", "GET / | Accept: application/activity+json",
				`GET /c/go | Accept: text/html;q=0.1, Application/LD+json; profile="https://www.w3.org/ns/activitystreams"`,
			},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := routedScene(t, test.backends)
			s.run()
			s.checkReceivers(test.requests)
		})
	}
}

func TestMatchersWhileRoutesArePending(t *testing.T) {
	t.Parallel()
	backends := maps.Clone(lemmy)
	backends["new"] = `{"hosts": ["a.test"], "paths": ["/images"], "routes": [{"path": "/", "exact": true}]}`
	s := routedScene(t, backends)
	before := slices.DeleteFunc(s.routing(), func(p routing.Pool) bool { return p.Name == "new" })
	s.pools[1].pool.PendingRoutes = routing.PendingRoutes(before, s.routing(), func(string, string) bool { return true })["new"]
	s.run()
	s.checkReceivers(map[string][]string{
		"ui": {"GET /", "GET /images/x"}, "api": {"POST /", "POST /images/x", "GET / | Accept: application/ld+json"},
	})
}

func TestMatchersWithOtherOptions(t *testing.T) {
	t.Parallel()
	s := routedScene(t, map[string]string{
		"blue": `{"hosts": ["a.test"], "split": [{"pool": "green", "weight": 100}], "routes": [
			{"match": {"query": {"beta": "1"}}, "split": true},
			{"path": "/v", "match": {"headers": {"B": "1"}}, "replace_prefix": "/first"},
			{"path": "/v", "match": {"headers": {"A": "1"}}, "replace_prefix": "/second"},
			{"path": "/v", "exact": true, "replace_prefix": "/index"}],
			"redirects": [{"path": "/", "exact": true, "to": "/app"}, {"path": "/docs", "exact": true, "to": "/docs/", "keep_path": true}]}`,
		"green":  `{"target_only": true}`,
		"locked": `{"routes": [{"host": "a.test", "match": {"methods": ["DELETE"]}}], "access": [{"allow": ["` + pairFriend + `"]}]}`,
		"paused": `{"routes": [{"host": "a.test", "match": {"methods": ["PUT"]}}], "maintenance": {"enabled": true}}`,
		"secure": `{"routes": [{"host": "a.test", "match": {"methods": ["POST"]}}], "https_only": true}`,
	})
	s.ingress.HTTPS = &inventory.HTTPS{PlainHTTP: []string{pairHost}}
	s.run()
	p := s.pools[0]
	for text, want := range map[string]string{"GET /x": "blue", "GET /x?beta=1": "green", "DELETE /x": "403", "PUT /x": "503", "POST /x": "308"} {
		p.equal(text, s.receiver(parseVisit(text)), want)
	}
	p.equal("an allowed client", s.receiver(visit{method: "DELETE", from: pairFriend}), "locked")
	p.equal("HTTPS", s.receiver(visit{method: "POST", isTLS: true}), "secure")
	for text, want := range map[string]string{
		"GET /v/x": "/v/x", "GET /v/x | A: 1": "/second/x /v", "GET /v/x | A: 1 | B: 1": "/first/x /v", "GET /v | B: 1": "/index /v",
		"GET /?q": "Permanent Redirect /app", "GET /app": "/app", "GET /docs?q=1": "Permanent Redirect /docs/?q=1", "GET /docs/": "/docs/",
	} {
		p.equal(text, s.outcome(parseVisit(text)), want)
	}
	s.eventually("a route check that ignores matchers", func() error {
		if got := s.receiver(parseVisit("PUT /x | " + haproxy.RouteHeader + ": " + s.sync.RouteSecret())); got != "blue" {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

// TestMatchersAtTheLimit: the longest value of the route map loads, both from the file and at run time.
func TestMatchersAtTheLimit(t *testing.T) {
	t.Parallel()
	backends := map[string]string{}
	for pool := range routing.MaxMatchers / 100 {
		var routes []string
		for i := range 100 {
			routes = append(routes, fmt.Sprintf(`{"match": {"headers": {"Tenant": "%d-%d"}}}`, pool, i))
		}
		backends[fmt.Sprint("p", pool)] = `{"routes": [` + strings.Join(routes, ",") + `]}`
	}
	backends["web"] = `{"hosts": ["b.test"]}`
	s := routedScene(t, backends)
	s.run()
	requests := map[string][]string{"p0": {"GET / | Tenant: 0-0"}, "p9": {"GET / | Tenant: 9-99"}, "404": {"GET /"}}
	s.checkReceivers(requests)
	worker := s.sync.Status().PID
	s.cfg.Backends = slices.Clone(s.cfg.Backends)
	s.cfg.Backends[len(backends)-1].Hosts = []string{"c.test"}
	s.apply()
	s.checkReceivers(requests)
	s.pools[0].equal("a new host", s.receiver(visit{host: "c.test"}), "web")
	s.pools[0].equal("the worker", s.sync.Status().PID, worker)
}

func TestMatchersNeedTheirTemplateRules(t *testing.T) {
	cfg := newRig(t).cfg
	cfg.Backends = []haproxy.Backend{{Name: "web", Options: inventory.Backend{Routes: []inventory.Route{{Path: "/", Exact: true}}}}}
	if _, err := haproxy.Render(must(haproxy.ParseTemplate(formerTemplate)), cfg); !strings.Contains(fmt.Sprint(err), ".MatcherRules") {
		t.Errorf("a template without the rules: got %v, want an error that names .MatcherRules", err)
	}
	const rules, late = "{{- range .MatcherRules }}\n    {{ . }}\n{{- end }}\n", "{{- range .RequestRules }}"
	moved := strings.Replace(strings.Replace(haproxy.DefaultTemplate(), rules, "", 1), late, rules+late, 1)
	for text, isValid := range map[string]bool{haproxy.DefaultTemplate() + "# a copy\n": true, moved: false} {
		if _, err := haproxy.Render(must(haproxy.ParseTemplate(text)), cfg); (err == nil) != isValid {
			t.Errorf("valid: %t, got %v", isValid, err)
		}
	}
}
