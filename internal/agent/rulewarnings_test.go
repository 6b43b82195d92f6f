package agent_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestApplyWarnsOfRulesWithoutEffect: each warning names the setting and what wins over it. An empty want is no warning at all.
func TestApplyWarnsOfRulesWithoutEffect(t *testing.T) {
	const (
		post, low, high = "match: {methods: [POST]}", "rate_limit: {requests: 5}", "rate_limit: {requests: 300}"
		cors            = `cors: {allow_origins: ["*"]}`
	)
	long := func(name string) string { return name + ": " + strings.Repeat("x", 1500) }
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		for backend, want := range map[string]string{
			`rules: [{path: /login, ` + post + `, ` + low + `}, {` + post + `, ` + high + `}]`:                       "",
			`rules: [{` + low + `}, {path: /bulk, ` + high + `}]`:                                                    "",
			`rules: [{path: /login, ` + low + `}, {path: /login, ` + high + `}]`:                                     "because backend.rules[1].rate_limit applies",
			`rules: [{path: /login, ` + low + `}, {` + post + `, ` + high + `}]`:                                     "does not apply to POST /login",
			low + `, rules: [{path: /api, ` + high + `}]`:                                                            "because backend.rate_limit also applies",
			high + `, rules: [{path: /login, ` + low + `}]`:                                                          "",
			`rules: [{path: /a/b, timeout: 1h}, {path: /a, timeout: 1m}]`:                                            "because backend.rules[1].timeout applies",
			`rules: [{path: /a, timeout: 1m}, {path: /a/b, timeout: 1h}]`:                                            "",
			`rules: [{path: /a, deny: true}, {path: /a/b, timeout: 1h}]`:                                             "responds to those requests first (backend.rules[0].deny)",
			`rules: [{path: /a, deny: true}, {path: /a/b, deny: true}]`:                                              "",
			`rules: [{host: b.test, path: /a, deny: true}]`:                                                          "no request for b.test/a reaches this pool",
			`routes: [{path: /v1, strip_prefix: true}], paths: [/x], rules: [{path: /a, deny: true}]`:                "",
			`rules: [{` + cors + `, response_headers: {Access-Control-Allow-Origin: "https://b.test"}}]`:             "because backend.rules[0].cors applies",
			`rules: [{path: /a, response_headers: {` + long("X-A") + `, ` + long("X-B") + `, ` + long("X-C") + `}}]`: "connection limit by 12%",
			`rules: [{path: /a, response_headers: {` + long("X-A") + `, ` + long("X-B") + `}},
			  {path: /b, response_headers: {` + long("X-C") + `}}]`: "",
		} {
			out, errs, exit := c.Try(append(applyBackends(t, "", "app hosts: [a.test], "+strings.ReplaceAll(backend, "\t", " ")), "--dry-run")...)
			got := oneLine(out + errs)
			if hasWarning := strings.Contains(got, "app: backend.rules"); exit != 0 || hasWarning != (want != "") || !strings.Contains(got, want) {
				t.Errorf("%.200s: got exit %d and %q, want %q", backend, exit, got, want)
			}
		}

		limited := applyBackends(t, "ingress: {https: {}}", "app hosts: [www.doproxy.dev], max_requests_per_client: 50")
		expectOutput(t, c, append(limited, "--dry-run"), 0, "one browser sends up to 100 requests")
	})
}

// TestRuleWithBadOptionHasOneError: the rule is not also said to have no option.
func TestRuleWithBadOptionHasOneError(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		for _, option := range []string{"compression: false", "max_body_mib: 0", "request_headers_from: {X-A: host}"} {
			_, errs, _ := c.Try(applyBackends(t, "", "app rules: [{path: /a, "+option+"}]")...)
			key, _, _ := strings.Cut(option, ":")
			if !strings.Contains(errs, key) || strings.Contains(errs, "is missing") {
				t.Errorf("%s: got %q, want one error about %s", option, errs, key)
			}
		}
	})
}

// TestDeniedPathBecomesPublic: a denial gets the warnings and the event of an access rule.
func TestDeniedPathBecomesPublic(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		site := "site hosts: [a.test], rules: [{path: /api/internal, deny: true}]"
		c.Doproxy(applyBackends(t, "", site)...)
		expectOutput(t, c, append(applyBackends(t, "", "site hosts: [a.test]"), "--dry-run"), 4, "a.test/api/internal will be public")
		expectOutput(t, c, append(applyBackends(t, "", site, "api hosts: [a.test], paths: [/api]"), removeFlag), 0,
			"the denials of pool site do not apply to pool api", "does not protect a.test/api/internal, which pool api serves")
		time.Sleep(5 * time.Second) // simulated; events are written in the background
		expectOutput(t, c, []string{"events"}, 0, "pool.exposed")
	})
}

// TestRouteShowsEachPoolOfSplit: it lists what is in effect, and nothing that another rule replaces.
func TestRouteShowsEachPoolOfSplit(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		limit := func(n int) string { return fmt.Sprintf("match: {methods: [POST]}, rate_limit: {requests: %d}", n) }
		c.Doproxy(applyBackends(t, "",
			"blue hosts: [a.test], split: [{pool: green}], rules: [{path: /login, "+limit(5)+"}, {"+limit(300)+"}, {path: /r, timeout: 10s}]",
			"green target_only: true, rules: [{path: /r, timeout: 1m}, {path: /old, deny: true}]")...)
		for args, want := range map[string][]string{
			"a.test/login -X POST": {"a rate limit of 5 "},
			"a.test/r":             {"in pool blue (100%): gets timeout 10s", "in pool green (0%): gets timeout 1m0s"},
			"a.test/old":           {"in pool blue (100%): is forwarded", "in pool green (0%): is denied"},
		} {
			out, _, _ := c.Try(strings.Fields("route " + args)...)
			for _, text := range want {
				if got := oneLine(out); !strings.Contains(got, text) || strings.Contains(got, "300") {
					t.Errorf("route %s: got %q, want %q and no limit of 300", args, got, text)
				}
			}
		}
	})
}
