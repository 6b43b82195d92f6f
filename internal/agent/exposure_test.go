package agent_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/test/agenttest"
)

// applyBackends returns the arguments that apply empty pools, given as "NAME BACKEND".
func applyBackends(t *testing.T, settings string, pools ...string) []string {
	text := settings + "\npools:\n"
	for _, pool := range pools {
		name, backend, _ := strings.Cut(pool, " ")
		text += "- {name: " + name + ", min: 0, max: 1, desired: 0, backend: {" + backend + "},\n" +
			"   template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}}\n"
	}
	file := filepath.Join(t.TempDir(), "pools.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"apply", "--no-wait", "-f", file}
}

func TestCommandsAskBeforeExposing(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		locked := `access: [{basic_auth: {a: "$2y$05$` + strings.Repeat("a", 53) + `"}}]`
		c.Doproxy(applyBackends(t, "ingress: {trusted_proxies: [192.0.2.99]}",
			"app hosts: [a.test], "+locked, "shop hosts: [b.test]", "admin hosts: [b.test], paths: [/café], "+locked,
			"blue hosts: [c.test], split: [{pool: green, weight: 100}]", "green target_only: true, "+locked)...)
		backup := filepath.Join(t.TempDir(), "backup.yml")
		c.Doproxy("backup", "--allow-incomplete", "-f", backup)
		c.Doproxy(applyBackends(t, "", "shop hosts: [b.test], "+locked)...)
		for _, step := range []struct {
			url  string
			args []string
		}{
			{"b.test/", []string{"restore", "--no-wait", "-f", backup}},
			{"a.test/api", applyBackends(t, "", "api hosts: [a.test], paths: [/api]")},
			{"b.test/café", []string{"pools", "delete", "admin"}},
			{"c.test/", []string{"traffic", "blue", "green=50", "--force", "--no-wait"}},
		} {
			warning := step.url + " will be public"
			out, errs, exit := c.TryInTerminal("n\n", step.args...)
			if exit == 0 || !strings.Contains(errs, "[y/N]") || strings.Count(out+errs, warning) != 1 {
				t.Errorf("%v, declined: exit %d\n%s%s", step.args, exit, out, errs)
			}
			step.args = append(step.args, "--yes")
			if step.args[1] != "delete" {
				expectOutput(t, c, step.args, cli.ExitRefused, warning, removeFlag)
				step.args = append(step.args, removeFlag)
			}
			// The warning returns only if the declined commands changed nothing.
			if out, errs, exit := c.Try(step.args...); exit != 0 || !strings.Contains(out+errs, warning) {
				t.Errorf("%v: exit %d\n%s%s", step.args, exit, out, errs)
			}
		}
		if out, errs, exit := c.TryInTerminal("n\n", "pools", "delete", "api"); exit != 0 {
			t.Errorf("a change that restores the protection: exit %d\n%s%s", exit, out, errs)
		}
		time.Sleep(5 * time.Second) // simulated; events are written in the background
		if events := c.Doproxy("events", "--type", "pool.exposed"); strings.Count(events, "made public") != 4 {
			t.Errorf("events:\n%s", events)
		}
	})
}

func TestApplyWarnsOfIneffectiveAccessRules(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		const office = "allow: [10.0.0.0/8]"
		for _, test := range []struct{ wrong, right, want string }{
			{"hosts: [a.test], access: [{path: /api/admin, " + office + "}]", "hosts: [a.test], access: [{path: /admin, " + office + "}]", "pool api serves"},
			{"hosts: [b.test], access: [{deny: [0.0.0.0/0]}]", `hosts: [b.test], access: [{deny: [0.0.0.0/0]}, {deny: ["::/0"]}]`, `add "::/0"`},
			{"hosts: [b.test], access: [{" + office + "}, {path: /hook, allow: [0.0.0.0/0]}]", "hosts: [b.test], access: [{" + office + ", except: [/hook]}]", "is still protected"},
		} {
			for backend, warns := range map[string]bool{test.wrong: true, test.right: false} {
				args := applyBackends(t, "firewalls: {managed: true}", "api hosts: [a.test], paths: [/api]", "app "+backend)
				if out := c.Doproxy(append(args, "--dry-run")...); strings.Contains(out, test.want) != warns {
					t.Errorf("%s: warning %q: %v, but got:\n%s", backend, test.want, warns, out)
				}
			}
		}
	})
}
