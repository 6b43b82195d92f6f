package agent_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// poolsWith returns a file with the pools web and, given a second text, api. Each text has further keys of its pool.
func poolsWith(keys ...string) string {
	text := "pools:\n"
	for i, k := range keys {
		if !strings.HasPrefix(k, "min:") {
			k = "min: 0, " + k
		}
		text += fmt.Sprintf("- {name: %s, max: 5, template: {region: nyc3, size: s-1vcpu-1gb, image: %s}, %s}\n", []string{"web", "api"}[i], formerImage, k)
	}
	return text
}

// TestSettingsThatCannotWork checks that apply and its dry run reject them or warn of them, and are silent about similar ones that work.
//
//test:tier full (slow)
func TestSettingsThatCannotWork(t *testing.T) {
	const httpsOnly, https = "backend: {hosts: [a.example.com], https_only: true}", "ingress: {https: {}}\n"
	const proxied = "ingress: {trusted_proxies: [10.0.0.0/8]}\n"
	const plain = "backend: {https_only: false}"
	const unproxied = "ingress: {trusted_proxies: []}\n"
	for name, test := range map[string]struct {
		before, file      string
		rejected, warning string
	}{
		"redirect loop":     {file: poolsWith("backend: {hosts: [a.test], redirect_hosts: [www.a.test, A.test]}"), rejected: "redirect loop"},
		"redirected host":   {file: poolsWith("backend: {hosts: [a.test, b.test], redirect_hosts: [b.test]}"), warning: "always redirected"},
		"ordinary redirect": {file: poolsWith("backend: {hosts: [a.test], redirect_hosts: [www.a.test]}")},
		"loop between pools": {rejected: "pool api",
			file: poolsWith("backend: {hosts: [a.test], redirect_hosts: [b.test]}", "backend: {hosts: [b.test], redirect_hosts: [a.test], paths: [/]}")},
		"https_only alone":           {file: poolsWith(httpsOnly), warning: "closed port"},
		"https_only with https":      {file: https + poolsWith(httpsOnly)},
		"https_only behind a proxy":  {file: proxied + poolsWith(httpsOnly)},
		"https_only loses its proxy": {before: proxied + poolsWith(httpsOnly), file: unproxied, warning: "in pool web, the redirect"},
		"https_only, other names":    {file: "ingress: {https: {names: [b.example.com]}}\n" + poolsWith(httpsOnly), warning: "covers a.example.com"},
		"https without hosts":        {file: https, warning: "orders no TLS certificate"},
		"https loses its hosts":      {before: https + poolsWith(httpsOnly), file: poolsWith(plain), warning: "orders no TLS certificate"},
		"tcp_port of a bind":         {file: poolsWith("backend: {tcp_port: 8000, access: [{allow: [10.0.0.0/8]}]}"), rejected: "haproxy.bind"},
		"HTTP option on a TCP pool":  {file: poolsWith("backend: {tcp_port: 7000, sticky_cookie: S}"), rejected: "sticky_cookie"},
		"HTTP check on a TCP pool":   {file: poolsWith("backend: {tcp_port: 7000, health_host: a.test, access: [{allow: [10.0.0.0/8]}]}"), warning: "a.test is ignored"},
		"cookie removed":             {file: poolsWith(`backend: {sticky_cookie: S, response_headers: {Set-Cookie: ""}}`), warning: "sticky sessions"},
		"cookie shared":              {file: poolsWith("backend: {sticky_cookie: S}", "backend: {sticky_cookie: S, paths: [/api]}"), warning: "overwrites"},
		"cookie on two hosts":        {file: poolsWith("backend: {sticky_cookie: S}", "backend: {sticky_cookie: S, hosts: [a.test]}")},
		"checks slower than a boot":  {file: poolsWith("backend: {check_interval: 5m, rise: 3}"), warning: "too short for 3 health checks"},
		"schedule above max": {warning: "never gets its 9 droplets",
			file: poolsWith(`autoscaling: {mode: on, schedules: [{name: day, cron: "0 8 * * *", duration: 1h, min: 9}]}`)},
	} {
		t.Run(name, func(t *testing.T) {
			configure := func(_ string, f *config.File) { f.HAProxy.Bind = []string{"127.0.0.1:8000"} }
			agenttest.Run(t, agenttest.Options{Nodes: 1, Configure: configure}, func(c *agenttest.Cluster) {
				if test.before != "" {
					c.Doproxy("apply", "--no-wait", "-f", writeFile(t, test.before))
				}
				for _, flag := range []string{"--dry-run", "--no-wait"} {
					out, errs, exit := c.Try("apply", flag, "-f", writeFile(t, test.file))
					isRight := exit == cli.ExitOK && strings.Contains(oneLine(out), test.warning)
					if test.rejected != "" {
						isRight = exit == cli.ExitUsage && strings.Contains(oneLine(errs), test.rejected)
					} else if test.warning == "" {
						isRight = isRight && !strings.Contains(out, "WARNING: web: backend.") && !strings.Contains(out, "WARNING: ingress.")
					}
					if !isRight {
						t.Errorf("apply %s: exit code %d\n%s%s", flag, exit, out, errs)
					}
				}
			})
		})
	}
}

// TestStoredConflictStillLoads checks that a pool which an older version accepted can be scaled and applied, with a warning.
func TestStoredConflictStillLoads(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		p := pipeline{c, t}
		c.Doproxy("scale", "web=1")
		c.ChangePool("web", func(p *inventory.Pool, _ []*inventory.Droplet) {
			p.Backend.Hosts, p.Backend.RedirectHosts = []string{"a.test"}, []string{"a.test"}
		})
		c.Doproxy("scale", "web=2")
		p.expect(cli.ExitOK, "redirect loop", "apply -f", p.file(formerImage, "port:", "hosts: [a.test], redirect_hosts: [a.test], port:"))
	})
}
