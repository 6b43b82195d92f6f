package haproxy_test

import (
	"bytes"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// TestNarrowLimitSurvivesWiderOne: a limit on all POST requests does not cancel an earlier one on logins, and an exception within a
// limit still replaces it.
func TestNarrowLimitSurvivesWiderOne(t *testing.T) {
	t.Parallel()
	p := poolWith(t, `
		rules:
			- {path: /login, match: {methods: [POST]}, rate_limit: {requests: 1, period: 1h}}
			- {match: {methods: [POST]}, rate_limit: {requests: 2, period: 1h}}
			- {path: /bulk, match: {methods: [POST]}, rate_limit: {requests: 300, period: 1h}}`)
	p.run()
	post := func(path, want string) exchange { return expect(visit{method: http.MethodPost, path: path}, want) }
	p.expectExchanges(
		post("/login", "200"), post("/login", "429"),
		post("/x", "200"), post("/x", "200"), post("/x", "429"),
		post("/bulk", "200"), post("/bulk", "200"), post("/bulk", "200"),
	)
}

// TestCounterBelongsToItsRule: a new rule does not inherit the counts of the one that had its position.
func TestCounterBelongsToItsRule(t *testing.T) {
	t.Parallel()
	limit := &inventory.RateLimit{Requests: 1, Period: inventory.Duration(time.Hour)}
	r := newSplitRig(t, "web")
	options := &r.cfg.Backends[0].Options
	options.Rules = []inventory.Rule{{Path: "/api", RateLimit: limit}}
	r.start()
	r.apply()
	r.leadsTo(map[string]string{"a.test/api": "web"})

	r.awaitPeers()
	options.Rules = slices.Concat([]inventory.Rule{{Path: "/login", RateLimit: limit}}, options.Rules)
	r.apply()
	r.awaitPeers()
	for path, want := range map[string]string{"/login": "web", "/api": "429 Too Many Requests"} {
		if got := r.whose("a.test", path); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

// TestRulesInSplit: the owner's rules apply whole to a target's requests, and the target's follow them, whatever the pools are called.
func TestRulesInSplit(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{{"blue", "green"}, {"red", "green"}} {
		t.Run(strings.Join(names, " to "), func(t *testing.T) {
			t.Parallel()
			s := newScene(t, names...)
			owner, target := s.pools[0], s.pools[1]
			target.Hosts, target.Paths, target.TargetOnly = nil, nil, true
			owner.Split = []inventory.SplitTarget{{Pool: "green", Weight: 100}}
			for _, p := range s.pools {
				p.Timeout = inventory.Duration(100 * time.Millisecond)
				p.Rules = []inventory.Rule{{
					Timeout: inventory.Duration(time.Minute), Path: "/api", ResponseHeaders: map[string]string{"X-R": p.pool.Name},
					CORS: &inventory.CORS{AllowOrigins: []string{"*"}, ExposeHeaders: []string{p.pool.Name}},
				}}
				p.handler = func(w http.ResponseWriter, req *http.Request) {
					time.Sleep(300 * time.Millisecond)
					mirrorRequest(w, req)
				}
			}
			owner.Rules = append(owner.Rules,
				inventory.Rule{Path: "/report", Timeout: inventory.Duration(time.Minute), RequestHeaders: map[string]string{"X-User": ""}})
			s.run()

			s.expectExchanges(
				expect(visit{path: "/report", lines: "X-User: admin\r\n"}, "200", "> Uri: /report", "> X-User: "),
				expect(visit{path: "/api", lines: "Origin: https://b.test\r\n"}, "X-R: green", "Access-Control-Expose-Headers: green"),
			)
		})
	}
}

// TestPreflightOfRuleWithMatch: a preflight is matched as the request that it announces, and cors removes only the application's headers.
func TestPreflightOfRuleWithMatch(t *testing.T) {
	t.Parallel()
	p := poolWith(t, `
		rules:
			- path: /api
			  match: {methods: [GET, PUT]}
			  cors: {allow_origins: ["https://app.test"], allow_methods: [PUT]}
			  response_headers: {X-Api: "1"}
			- {path: /api, response_headers: {Access-Control-Allow-Private-Network: "true"}}
			- {path: /v2, match: {headers: {X-Version: "2"}}, cors: {allow_origins: ["*"], allow_headers: [X-Version]}}`)
	p.run()
	const origin = "Origin: https://app.test\r\n"
	preflight := func(path, method, headers string) visit {
		lines := origin + "Access-Control-Request-Method: " + method + "\r\nAccess-Control-Request-Headers: " + headers + "\r\n"
		return visit{method: http.MethodOptions, path: path, lines: lines}
	}
	p.expectExchanges(
		expect(preflight("/api", "PUT", "a"), "204", "Access-Control-Allow-Methods: PUT", "Access-Control-Allow-Private-Network: true"),
		expect(preflight("/api", "DELETE", "a"), "200", "Access-Control-Allow-Origin: "),
		expect(preflight("/v2", "GET", "a,x-version"), "204", "Access-Control-Allow-Headers: X-Version"),
		expect(visit{path: "/api?Access-Control-Other=1", lines: origin}, "Access-Control-Allow-Private-Network: true", "Access-Control-Other: "),
	)
}

func TestPortBehindTrustedProxy(t *testing.T) {
	t.Parallel()
	p := poolWith(t, `
		request_headers_from: {X-Forwarded-Port: port}`)
	p.ingress.TrustedProxies = onlyAddress(pairCDN)
	p.run()
	const https, port = "X-Forwarded-Proto: https\r\n", "X-Forwarded-Port: 8443\r\n"
	_, own, _ := strings.Cut(p.front, ":")
	p.expectExchanges(
		expect(visit{from: pairCDN, lines: https + port}, "> X-Forwarded-Port: 8443"),
		expect(visit{from: pairCDN, lines: https}, "> X-Forwarded-Port: 443"),
		expect(visit{from: pairCDN, lines: https, host: "a.test:2053"}, "> X-Forwarded-Port: 2053"),
		expect(visit{from: pairCDN, lines: "X-Forwarded-Port: x\r\n"}, "> X-Forwarded-Port: 80"),
		expect(visit{from: pairFriend, lines: https + port, host: "a.test:2053"}, "> X-Forwarded-Port: "+own),
	)
}

// TestReserveIsForOneRequest: rules that cannot match together do not add up in the buffers of every pool.
func TestReserveIsForOneRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for i := range 50 {
		r.cfg.Backends[0].Options.Rules = append(r.cfg.Backends[0].Options.Rules, inventory.Rule{
			Path: fmt.Sprint("/", i), ResponseHeaders: map[string]string{fmt.Sprint("X-Policy-", i): strings.Repeat("x", 1500)},
		})
	}
	const want = "tune.maxrewrite 2048\n"
	if file := must(haproxy.Render(nil, r.cfg)); !bytes.Contains(file, []byte(want)) {
		_, got, _ := bytes.Cut(file, []byte("tune.maxrewrite "))
		t.Errorf("got tune.maxrewrite %.6q, want %q", got, want)
	}
}

// TestRulesOfOtherPoolsAreSkipped: a request leaves the frontend's rules before those of pools that have more, whatever their names.
func TestRulesOfOtherPoolsAreSkipped(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "a", "z")
	r.cfg.Backends[0].Options.Rules = []inventory.Rule{{Path: "/costly", Deny: true, AddResponseHeaders: map[string]string{"X-Costly": "1"}}}
	r.cfg.Backends[1].ResponseHeaders = map[string]string{"X-Frame-Options": "DENY"}
	file := string(must(haproxy.Render(nil, r.cfg)))
	for ruleset, costly := range map[string]string{"http-request": "/costly", "http-after-response": "X-Costly"} {
		exit := ruleset + " allow if { var(txn.pool) -m str z }"
		if before, _, hasExit := strings.Cut(file, exit); !hasExit || strings.Contains(before, costly) {
			t.Errorf("got no %q before the rule for %s", exit, costly)
		}
	}
}

// TestFastPathStripsProxyHeaders: the default leaves hosts on the fast path, and forged headers still do not pass.
func TestFastPathStripsProxyHeaders(t *testing.T) {
	t.Parallel()
	s := newScene(t, "site")
	s.run()
	forged := visit{from: pairFriend, lines: "X-Forwarded-Host: other.test\r\nX-Forwarded-For: 203.0.113.1\r\nX-Forwarded-Proto: https\r\n"}
	s.expectExchanges(expect(forged, "200", "> X-Forwarded-Host: ", "> X-Forwarded-For: "+pairFriend, "> X-Forwarded-Proto: http"))

	s.stop()
	s.command("clear map " + s.mapID("routes"))
	s.expectExchanges(expect(visit{from: pairFriend}, "200", "> X-Forwarded-For: "+pairFriend))
}

func TestTCPPoolHasNoWarnings(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.AbortsOnClose = true
	r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{Name: "zdb", TCPPort: pairPort(t)})
	r.start()
	r.apply()
	out, err := exec.CommandContext(t.Context(), r.binary, "-c", "-f", r.managed.ConfigFile).CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "zdb") || err != nil {
			t.Errorf("got %q (%v), want no warning", line, err)
		}
	}
}
