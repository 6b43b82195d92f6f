package simulation_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// launched returns the options of a cluster with HTTPS that replaces its three load balancers.
func launched(dropletLimit int) agenttest.Options {
	scopes := slices.Concat(digitalocean.LeastScopes(), digitalocean.LaunchScopes())
	return agenttest.Options{
		Launched: true, ReservedIP: true,
		Cloud: dosim.Options{DropletLimit: dropletLimit, LimitedTokens: map[string][]string{agenttest.Token: scopes}},
		Configure: func(_ string, f *config.File) {
			f.Ingress.HTTPS = &inventory.HTTPS{Names: []string{site}, Directory: "https://authority.example/directory"}
			f.Firewalls = &inventory.FirewallSettings{Managed: new(false)}
			f.LoadBalancers = &inventory.LoadBalancers{Count: 3, ReplaceAfter: inventory.Duration(time.Minute)}
		},
	}
}

// expect runs a command, and checks its exit code and a part of its output.
func expect(c *agenttest.Cluster, exit int, text string, args ...string) {
	c.T().Helper()
	if out, errs, got := c.Try(args...); got != exit || !strings.Contains(out+errs, text) {
		c.T().Fatalf("%v: exit code %d, want %d and %q:\n%s%s", args, got, exit, text, out, errs)
	}
}

// applying returns the command that applies a file.
func applying(c *agenttest.Cluster, text string) []string {
	path := filepath.Join(c.T().TempDir(), "file.yml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.T().Fatal(err)
	}
	return []string{"apply", "--yes", "-f", path}
}

// checkBalancers returns nil once three load balancers serve, and none is changing.
func checkBalancers(c *agenttest.Cluster) error {
	if s := c.State(); s.Nodes.Len() != 3 || len(s.Machines.All()) != 3 || s.Machines.Changing() != "" {
		return fmt.Errorf("%d nodes report: %+v", s.Nodes.Len(), c.Conditions())
	}
	return nil
}

// TestRepairWithoutRoom loses a load balancer while a pool waits for room too.
func TestRepairWithoutRoom(t *testing.T) {
	for name, test := range map[string]struct {
		accountLimit, ownLimit int
		isDeleted              bool
	}{"dead": {5, 9, false}, "deleted later": {5, 9, true}, "limits.droplets": {0, 2, false}} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, launched(test.accountLimit), func(c *agenttest.Cluster) {
				c.Doproxy("scale", "web=2")
				c.Doproxy(applying(c, fmt.Sprintf("limits: {droplets: %d}", test.ownLimit))...)
				dead := c.Holder()
				dead.Destroy()
				time.Sleep(30 * time.Second)
				c.Try("scale", "web=3", "--no-wait")
				if time.Sleep(3 * time.Second); test.isDeleted {
					if err := c.DeleteDroplet(dead.Droplet()); err != nil {
						c.T().Fatal(err)
					}
				}
				c.Await("it is replaced", func() error { return checkBalancers(c) })
				if c.AwaitServing("web", 2); c.State().Machines.ClaimsSlot(time.Now()) {
					c.T().Error("pools still wait for the load balancer")
				}
			})
		})
	}
}

func TestKeptDropletYieldsToALoadBalancer(t *testing.T) {
	agenttest.Run(t, launched(5), func(c *agenttest.Cluster) {
		c.Doproxy(applying(c, "name: web\nmin: 1\ntemplate: {container: {image: 'shop:v1'}}")...)
		c.Doproxy("deploy", "web", "shop:v2")
		if kept := c.State().KeptDroplets(); len(kept) != 1 {
			c.T().Fatalf("kept droplets: %v", kept)
		}
		c.Doproxy(append(applying(c, "load_balancers: {count: 4}"), "--no-wait")...)
		if time.Sleep(4 * time.Minute); c.State().Nodes.Len() != 4 {
			c.T().Errorf("no fourth load balancer: %+v", c.Conditions())
		}
	})
}

func TestNodeReplace(t *testing.T) {
	agenttest.Run(t, launched(0), func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=2")
		first, clients := c.Holder().Name, c.StartClients("web")
		expect(c, 2, "no node specified", "node", "replace")
		expect(c, 3, "typo", "node", "replace", "typo", "--yes")
		expect(c, 0, "get no SSH key", "node", "replace", "--all", "--dry-run")
		expect(c, 0, "No replacement is pending", "node", "replace", "--cancel")
		c.Doproxy("pause")
		expect(c, 4, "paused", "node", "replace", "--all", "--yes")
		expect(c, 0, "cancel the replacement of", "node", "replace", "--cancel")
		c.Doproxy("resume")

		expect(c, 0, "Success: replaced "+first, "node", "replace", first, "--yes")
		c.Doproxy("node", "replace", "--all", "--yes", "--no-wait")
		c.Await("all are replaced, each once", func() error {
			if all := c.State().Machines.All(); all[0].Name != c.NodeName(5) {
				return fmt.Errorf("%+v", all)
			}
			return checkBalancers(c)
		})
		if traffic := clients.Stop(); traffic.Failed > 0 {
			c.T().Errorf("%+v", traffic)
		}

		expect(c, 2, "max_age", applying(c, "load_balancers: {max_age: 30s}")...)
		expect(c, 2, "only to max_age", applying(c, `load_balancers: {maintenance_window: {cron: "0 3 * * *", duration: 1h}}`)...)
		expect(c, 0, "get no SSH key", applying(c, `load_balancers: {max_age: 30d, maintenance_window: {cron: "0 3 * * *", duration: 1h}}`)...)
		c.Doproxy(applying(c, "load_balancers: {count: 3}")...)
		expect(c, 0, "0 3 * * *", "backup", "--allow-incomplete", "-f", "-")
		expect(c, 0, "replaced at any time", applying(c, "load_balancers: {max_age: 30d}")...)
		if c.Doproxy(applying(c, "load_balancers: {max_age: 0s, disabled: true}")...); c.State().Settings.LoadBalancers.MaxAge != nil {
			c.T().Error("max_age: 0s does not turn it off")
		}
		expect(c, 4, "does not manage", "node", "replace", "--all", "--yes")
	})
}

// TestPoolMaxAge begins at midnight. The window opens at half past each hour.
func TestPoolMaxAge(t *testing.T) {
	options := agenttest.Options{Nodes: 1, Configure: func(_ string, f *config.File) {
		f.Pools[0].Policy = inventory.Policy{
			MaxAge:            inventory.Duration(4 * time.Hour),
			MaintenanceWindow: &inventory.MaintenanceWindow{Cron: "30 * * * *", Duration: inventory.Duration(10 * time.Minute)},
		}
	}}
	agenttest.Run(t, options, func(c *agenttest.Cluster) {
		midnight := time.Now().Truncate(24 * time.Hour)
		c.Doproxy("scale", "web=3")
		c.Doproxy("protect", "web-0")
		for _, step := range []struct{ at, want string }{
			{"3h31m", "web-0 web-1 web-2"},    // too young
			{"4h10m", "web-0 web-1 web-2"},    // outside the window
			{"4h39m45s", "web-0 web-2 web-3"}, // the window closes during the first replacement
			{"5h29m30s", "web-0 web-3 web-4"},
			{"6h31m", "web-0 web-3 web-4"},
		} {
			at, _ := time.ParseDuration(step.at)
			c.Skip(time.Until(midnight.Add(at)))
			if time.Sleep(3 * time.Minute); strings.Join(c.Droplets("web"), " ") != step.want {
				c.T().Fatalf("three minutes after %s: %v, want %s", step.at, c.Droplets("web"), step.want)
			}
		}
	})
}
