package agent_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/test/agenttest"
)

// expectOutput runs a command, and checks its exit code and that it prints some text.
func expectOutput(t *testing.T, c *agenttest.Cluster, args []string, wantExit int, want ...string) {
	t.Helper()
	out, errs, exit := c.Try(args...)
	for _, text := range want {
		if got := oneLine(out + errs); exit != wantExit || !strings.Contains(got, text) {
			t.Errorf("%v: got exit %d and %q, want exit %d and %q", args, exit, got, wantExit, text)
		}
	}
}

// TestApplyExplainsHabitsFromNginx: what people copy from another proxy's file gets a warning or an error that names the replacement.
func TestApplyExplainsHabitsFromNginx(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		const office = "allow: [10.0.0.0/8]"
		for _, test := range []struct {
			backend string
			exit    int
			want    string
		}{
			{`access: [{` + office + `, deny: [0.0.0.0/0, "::/0"]}]`, 0, "allow alone denies all others"},
			{`request_headers: {X-Real-IP: $remote_addr}`, 0, "write `X-Real-IP: client_ip` in backend.request_headers_from"},
			{`request_headers: {Host: $host}`, 0, "doproxy sends that header automatically"},
			{`request_headers: {X-Scheme: "{http.request.scheme}"}`, 0, "write `X-Scheme: scheme` in"},
			{`rules: [{request_headers: {X-Client: "%[src]"}}]`, 0, "write `X-Client: client_ip` in"},
			{`request_headers: {X-Forwarded-Host: $http_host}`, 0, "write `X-Forwarded-Host: host` in"},
			{`request_headers: {X-User: $remote_user}`, 0, "doproxy has no key for it"},
			{`request_headers: {X-Request-Start: "t=${msec}"}`, 0, "doproxy has no key for it"},
			{`request_headers: {X-Request-Id: $request_id}`, 0, "name the header in backend.request_id"},
			{`response_headers: {Access-Control-Allow-Origin: $http_origin}`, 0, "use cors in backend.rules"},
			{`rules: [{path: /ip, respond: {body: "You are $remote_addr"}}]`, 0, "$remote_addr is sent as it is written"},
			{`redirects: [{path: /old, to: "https://example.com/$request_uri"}]`, 0, "set keep_path"},
			{`timeout: 0`, 2, "100ms to 24h"},
			{`tls: {server_name: app.test}`, 2, "set system_ca"},
			{`request_headers_from: {X-Real-IP: remote_addr}`, 2, "must be client_ip, scheme, host or port"},
			{`rules: [{path: /a}]`, 2, "the rule has no other option"},
			{`rules: [{cors: {allow_origins: ["*"], allow_credentials: true}}]`, 2, "list the origins"},
			{`rules: [{cors: {allow_origins: ["https://a.test/"]}}]`, 2, "without a path"},
		} {
			expectOutput(t, c, append(applyBackends(t, "", "app hosts: [a.test], "+test.backend), "--dry-run"), test.exit, test.want)
		}

		streams := "streams routes: [{host: a.test, match: {headers_contain: {Accept: text/event-stream}}}]"
		expectOutput(t, c, append(applyBackends(t, "", "app hosts: [a.test], access: [{"+office+"}]", streams), "--dry-run"), 0, "pool streams serves")

		tailscale := writeFile(t, "{name: home, members: {addresses: [100.101.102.103]}, backend: {hosts: [home.test]}}")
		expectOutput(t, c, []string{"apply", "--dry-run", "-f", tailscale}, 0, "would be created")
	})
}

// TestRulesThroughTheAPI: rules survive a backup, and `route` explains them.
func TestRulesThroughTheAPI(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		const backend = `app hosts: [a.test], abort_on_close: false, max_requests_per_client: 5, tls: {server_name: a.test, system_ca: true},
			request_headers_from: {X-Real-IP: client_ip}, rules: [
			{path: /api, timeout: 1h, request_headers: {Authorization: hunter2}, cors: {allow_origins: ["https://b.test"], max_age: 1m}},
			{path: /api/login, match: {methods: [POST]}, rate_limit: {requests: 5, period: 1m}},
			{path: /internal, deny: true}, {path: /robots.txt, respond: {status: 410, body: "Gone\n"}}]`
		apply := applyBackends(t, "ingress: {max_connections_per_client: 100}", strings.ReplaceAll(backend, "\t", " "))
		c.Doproxy(apply...)
		expectOutput(t, c, apply, 0, "app: unchanged")
		expectOutput(t, c, []string{"apply", "--dry-run", "-f", writeFile(t, c.Doproxy("backup", "--allow-incomplete"))}, 0, "app: unchanged", "settings: unchanged")
		if shown := c.Doproxy("backup", "--allow-incomplete") + c.Doproxy("events") + c.Doproxy("pool", "get", "app", "-o", "json"); strings.Contains(shown, "hunter2") {
			t.Errorf("a header's value is shown: %s", shown)
		}

		route := func(args string, want ...string) {
			t.Helper()
			out, _, _ := c.Try(strings.Fields("route " + args)...)
			for _, text := range want {
				if got := oneLine(out); !strings.Contains(got, text) {
					t.Errorf("route %s: got %q, want %q", args, got, text)
				}
			}
		}
		route("a.test/api/login -X POST", "timeout 1h", "request_headers Authorization", "CORS for https://b.test", "a rate limit of 5", "backend.rules[1]")
		route("a.test/INTERNAL/x", "403", "backend.rules[2]")
		route("a.test/robots.txt", "410", "backend.rules[3]")
	})
}
