package agent_test

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	removeFlag = "--remove-safeguards"
	adminRule  = "access: [{path: /admin, allow: [192.0.2.1]}]"
)

// appFile returns a file with an empty pool that has further backend options.
func appFile(options string) string {
	return "{name: app, min: 0, max: 1, desired: 0, backend: {hosts: [a.test], " + options + "},\n" +
		" template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}}\n"
}

func applyText(t *testing.T, text string, flags ...string) []string {
	return append([]string{"apply", "--no-wait", "-f", writeFile(t, text)}, flags...)
}

// expectRefusal checks that a command exits with code 4, says the given texts, and stores nothing.
func expectRefusal(t *testing.T, c *agenttest.Cluster, args []string, texts ...string) {
	t.Helper()
	stored := func() string {
		st := c.State()
		return fmt.Sprint("revisions ", st.Settings.Mod, st.Pools.Len(), cmp.Or(st.Pools.Get("app"), new(inventory.Pool)).Mod)
	}
	before := stored()
	expectOutput(t, c, args, cli.ExitRefused, texts...)
	if after := stored(); after != before {
		t.Errorf("%v changed the %s to the %s", args, before, after)
	}
}

func TestApplyRejectsUnnamedRemovals(t *testing.T) {
	const https = "ingress: {https: {custom_only: true}}"
	login := `basic_auth: {a: "$2y$05$` + strings.Repeat("a", 53) + `"}`
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		// named is empty if only the flag names the removal.
		for _, x := range []struct{ before, omitted, field, line, named string }{
			{appFile(adminRule), appFile(""), "a.test/admin", "`access: []`", appFile("access: []")},
			{appFile("access: [{deny: [192.0.2.9]}]"), appFile(""), "backend.access", "`access: []`", appFile("access: []")},
			{appFile("rules: [{path: /x, deny: true}]"), appFile(""), "a.test/x", "`rules: []`", appFile("rules: []")},
			{appFile("access: [{path: /admin, allow: [192.0.2.1]}, {path: /b, allow: [192.0.2.1]}]"), appFile(adminRule), "a.test/b", "", ""},
			{appFile("access: [{deny: [192.0.2.9]}, {path: /admin, allow: [192.0.2.1]}]"), appFile(adminRule), "an access rule for /", "", ""},
			{
				appFile("access: [{allow: [10.0.0.0/8]}, {path: /admin, allow: [10.1.0.0/16]}]"), appFile("access: [{allow: [10.0.0.0/8]}]"),
				"an access rule for /admin", "", "",
			},
			{"limits: {cost_hourly: 2}", "limits: {droplets: 60}", "limits.cost_hourly", "`cost_hourly: 0`", "limits: {cost_hourly: 0}"},
			{
				"ingress: {max_connections_per_client: 9}", "ingress: {}", "ingress.max_connections_per_client",
				"`max_connections_per_client: 0`", "ingress: {max_connections_per_client: 0}",
			},
			{
				"ingress: {trusted_proxies: [10.0.0.0/8]}", "ingress:\n  trusted_proxies:\n", "ingress.trusted_proxies",
				"`trusted_proxies: []`", "ingress: {trusted_proxies: []}",
			},
			{"ingress: {proxy_protocol: [10.0.0.0/8]}", "ingress: {}", "10.0.0.0/8", "`proxy_protocol: []`", "ingress: {proxy_protocol: []}"},
			{https, "ingress: {}", "ingress.https", "", ""},
			{
				"ingress: {https: {custom_only: true, hsts: 24h}}", https, "ingress.https.hsts",
				"`hsts: 0s`", "ingress: {https: {custom_only: true, hsts: 0s}}",
			},
			{
				"ingress: {https: {custom_only: true, plain_http: [a.test]}}\n---\n" +
					appFile("access: [{path: /admin, allow: [192.0.2.1], "+login+"}]"),
				appFile(adminRule), "the login for /admin", "", "",
			},
			{appFile("https_only: true"), appFile(""), "backend.https_only", "`https_only: false`", appFile("https_only: false")},
		} {
			c.TryInTerminal("y\n", applyText(t, x.before)...)
			for _, flags := range [][]string{nil, {"--yes"}, {"--dry-run"}} {
				expectRefusal(t, c, applyText(t, x.omitted, flags...), x.field, x.line, removeFlag)
			}
			c.Doproxy(applyText(t, x.omitted, removeFlag)...)

			c.Doproxy(applyText(t, x.before)...)
			if x.named != "" {
				c.Doproxy(applyText(t, x.named)...)
			}
		}
	})
}

func TestOnlyATypedYesNamesARemoval(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy(applyText(t, "ingress: {max_connections_per_client: 9, https: {custom_only: true, hsts: 24h}}")...)
		const omitted = "ingress: {https: {custom_only: true}}"

		out, errs, exit := c.TryInTerminal("n\n", applyText(t, omitted)...)
		for _, want := range []string{"ingress.https.hsts", "ingress.max_connections_per_client", "safeguards", "[y/N]"} {
			if exit == 0 || !strings.Contains(out+errs, want) {
				t.Errorf("declined: exit code %d, want a failure and %q in\n%s%s", exit, want, out, errs)
			}
		}
		if out, errs, exit := c.TryInTerminal("y\n", applyText(t, omitted, "--yes")...); exit != cli.ExitRefused {
			t.Errorf("--yes: exit code %d, want 4\n%s%s", exit, out, errs)
		}
		if out, errs, exit := c.TryInTerminal("y\n", applyText(t, omitted)...); exit != 0 {
			t.Errorf("confirmed: exit code %d, want 0\n%s%s", exit, out, errs)
		}
		if got := c.State().Settings.Ingress.MaxConnectionsPerClient; got != 0 {
			t.Errorf("the limit is %d, want none", got)
		}
	})
}

func TestEditsOfSafeguardsAreAccepted(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		for _, text := range []string{
			"limits: {cost_hourly: 2, droplets: 9}\ningress: {trusted_proxies: [10.0.0.0/8], max_connections_per_client: 9}",
			appFile(adminRule),
			appFile("access: [{path: /admin, allow: [192.0.2.2, 192.0.2.3]}]"),
			appFile("") + "---\n" + // the rule moves with its path
				strings.Replace(appFile("paths: [/admin], access: [{path: /admin, allow: [192.0.2.2, 192.0.2.3]}]"), "app", "admin", 1),
			"limits: {cost_hourly: 20}",
			"ingress: {trusted_proxies: [10.1.0.0/16], max_connections_per_client: 90}",
		} {
			c.Doproxy(applyText(t, text)...)
		}
		c.Doproxy("scale", "app=1", "--no-wait")
		c.Doproxy("pool", "delete", "admin", "--yes")
	})
}

func TestRestoreRemovesSafeguardsOnlyInARecovery(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy(applyText(t, appFile(""))...)
		restore := []string{"restore", "--yes", "--no-wait", "-f", writeFile(t, c.Doproxy("backup"))}
		c.Doproxy(applyText(t, "limits: {cost_hourly: 2}\n---\n"+appFile(adminRule))...)
		expectRefusal(t, c, restore, "a.test/admin", "limits.cost_hourly", removeFlag)

		for _, name := range slices.Collect(c.State().Pools.Keys()) {
			c.Doproxy("pool", "delete", name, "--yes")
		}
		expectOutput(t, c, restore, 0, "an hour is removed")
	})
}

func TestApplyNotesWhatNeedsNoAction(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 2}, func(c *agenttest.Cluster) {
		file := strings.Replace(appFile("rate_limit: {requests: 100}"), "desired: 0", "desired: 1", 1)
		out, errs, _ := c.Try(applyText(t, file)...)
		if want := "note: rate limits apply per load balancer"; !strings.Contains(out, want) {
			t.Errorf("got\n%s%s\nwant %q", out, errs, want)
		}
		if strings.Contains(out+errs, "takes requests from") {
			t.Errorf("got\n%s%s\nwant no warning about the empty pool", out, errs)
		}
	})
}

func TestOnlyAdminsChoosePrivateImagesForContainers(t *testing.T) {
	file := func(template string) string {
		return "{name: app, min: 0, max: 1, desired: 0, backend: {hosts: [a.test]},\n" +
			" template: {region: nyc3, size: s-1vcpu-1gb, " + template + "}}"
	}
	const container = ", container: {image: 'app:v1'}"
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy(applyText(t, file("image: '4711'"+container))...)
		ci := createToken(t, c, "ci", "--role", "operator", "--pool", "app", "--allow-apply")
		for template, want := range map[string]int{
			"image: '4711'" + container:                              0,
			"image: debian-13-x64" + container:                       0,
			"image: '4712'" + container:                              cli.ExitDenied,
			"image: '4711', variants: [{image: '4712'}]" + container: cli.ExitDenied,
			"image: debian-13-x64":                                   cli.ExitDenied,
		} {
			if out, errs, exit := c.Try(applyText(t, file(template), "--dry-run", ci)...); exit != want {
				t.Errorf("%s: exit code %d, want %d\n%s%s", template, exit, want, out, errs)
			}
		}
	})
}

func TestAccessRevokeNeedsAChoiceForCreatedCredentials(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		alice := createToken(t, c, "alice", "--role", "admin")
		second := createToken(t, c, "second", "--role", "admin", alice)
		third := createToken(t, c, "third", "--role", "viewer", second)
		bob := createToken(t, c, "bob", "--role", "admin")
		ci := createToken(t, c, "ci", "--role", "viewer", bob)

		for range 2 {
			expectOutput(t, c, []string{"access", "revoke", "alice"}, cli.ExitRefused, "token:second", "--revoke-created", "--keep-created")
		}
		expectOutput(t, c, []string{"token", "list", alice}, cli.ExitDenied, "")
		c.Doproxy("access", "revoke", "alice", "--revoke-created")
		for _, token := range []string{second, third} {
			expectOutput(t, c, []string{"pool", "list", token}, cli.ExitDenied, "")
		}

		c.Doproxy("access", "revoke", "bob", "--keep-created")
		c.Doproxy("pool", "list", ci)
	})
}

func TestTokenRevokeNeedsAChoiceForCreatedCredentials(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		bob := createToken(t, c, "bob", "--role", "admin")
		second := createToken(t, c, "second", "--role", "admin", bob)

		expectOutput(t, c, []string{"token", "revoke", "bob"}, cli.ExitRefused, "token:second", "doproxy access revoke bob --revoke-created")
		expectOutput(t, c, []string{"pool", "list", bob}, cli.ExitDenied, "")
		c.Doproxy("access", "revoke", "bob", "--revoke-created")
		expectOutput(t, c, []string{"pool", "list", second}, cli.ExitDenied, "")
	})
}

// createToken returns the flag that authenticates with a new token.
func createToken(t *testing.T, c *agenttest.Cluster, name string, flags ...string) string {
	file := filepath.Join(t.TempDir(), "token")
	c.Doproxy(append([]string{"token", "create", "--name", name, "--output-file", file}, flags...)...)
	return "--token-file=" + file
}
