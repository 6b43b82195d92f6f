package agent_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const secondToken, thirdToken = "dop_v1_2222222222222222222222222222222222222222222222222222222222222222", "third-token"

// rotationOptions has valid tokens, and for each scope one that lacks it.
func rotationOptions() agenttest.Options {
	all := digitalocean.LeastScopes()
	tokens := map[string][]string{agenttest.Token: all, secondToken: all, thirdToken: all}
	for i, scope := range all {
		tokens["no-"+strings.ReplaceAll(scope, ":", "-")] = slices.Delete(slices.Clone(all), i, i+1)
	}
	return agenttest.Options{Nodes: 3, ReservedIP: true, Cloud: dosim.Options{LimitedTokens: tokens}}
}

func rotateToken(t *testing.T, c *agenttest.Cluster, token string, wantExit int, want string, flags ...string) {
	t.Helper()
	out, errs, exit := c.TryInTerminal(token+"\n", append([]string{"cluster", "rotate-token"}, flags...)...)
	if exit != wantExit || !strings.Contains(out+errs, want) || token != "" && strings.Contains(out+errs, token) {
		t.Errorf("token %q: want exit %d and %q, got %d:\n%s%s", token, wantExit, want, exit, out, errs)
	}
}

func awaitToken(c *agenttest.Cluster, token string) {
	c.Await("all nodes use the token", func() error {
		for _, n := range c.Nodes {
			if report := c.State().Nodes.Get(n.Name); report == nil || report.CloudFingerprint != inventory.CloudFingerprint(token) {
				return fmt.Errorf("%s does not", n.Name)
			}
		}
		return nil
	})
}

//test:tier full (slow)
func TestRotateToken(t *testing.T) {
	agenttest.Run(t, rotationOptions(), func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		c.RevokeToken(agenttest.Token)
		c.Doproxy("scale", "web=2", "--no-wait")
		c.Skip(10 * time.Minute)
		rotateToken(t, c, secondToken, 0, "You can revoke the old one")
		rotated := c.Elapsed()
		c.AwaitServing("web", 2)
		if took := c.Elapsed() - rotated; took > 2*time.Minute {
			t.Errorf("scaling took %v after the expired token was replaced", took)
		}
		rotateToken(t, c, secondToken, 0, `"changed": false`, "-o", "json")

		down := c.Nodes[2]
		down.Crash()
		rotateToken(t, c, thirdToken, 0, down.Name+" is down")
		c.RevokeToken(secondToken)
		down.Start()
		awaitToken(c, thirdToken)

		c.DeleteRecords("cloud-token") // as after a rebuild
		for _, n := range c.Nodes {
			n.Stop()
			n.Start()
		}
		awaitToken(c, thirdToken)
		c.Doproxy("scale", "web=3")
	})
}

func TestRolloutStatusWaitsForRotatedToken(t *testing.T) {
	o := rotationOptions()
	o.Nodes, o.ReservedIP = 1, false
	runDeployTest(t, o, func(d deployTest) {
		d.Doproxy("apply", "-f", d.file("shop:v1"))
		d.RevokeToken(agenttest.Token)
		release := writeFile(t, "name: web\nmin: 2\ntemplate: {container: {image: shop:v2}}\n")
		d.expect(cli.ExitRefused, "doproxy cluster rotate-token", "apply", "-f", release)

		rotateToken(t, d.Cluster, secondToken, 0, "You can revoke the old one")
		d.expect(0, "rolled out", "rollout", "status", "web", "--follow")
	})
}

func TestRotateTokenEndsBackoffOfRejectedCreates(t *testing.T) {
	o := rotationOptions()
	o.Nodes, o.ReservedIP = 1, false
	o.Configure = func(_ string, f *config.File) { f.Token = "no-droplet-create" }
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1", "--no-wait")
		c.Skip(10 * time.Minute)
		if got := c.State().Pools.Get("web").RefusedField; got != inventory.TokenField {
			t.Fatalf("before the rotation: got the rejected field %q, want %q", got, inventory.TokenField)
		}

		rotateToken(t, c, secondToken, 0, "You can revoke the old one")
		if got := c.State().Pools.Get("web").Reason; got != "" {
			t.Errorf("after the rotation: got the reason %q, want none", got)
		}
		c.AwaitServing("web", 1)
	})
}

func TestRotateTokenChecks(t *testing.T) {
	agenttest.Run(t, rotationOptions(), func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		for token, want := range map[string]string{
			"": "no token", "two words": "not a DigitalOcean token", "unknown-token": "rejected by DigitalOcean", "no-vpc-read": "vpc:read",
			"no-droplet-create": "droplet:create", "no-droplet-delete": "droplet:delete", "no-reserved_ip-update": "reserved_ip:update",
		} {
			rotateToken(t, c, token, cli.ExitUsage, want)
		}
		rotateToken(t, c, "no-domain-update", 0, "passed all checks", "--dry-run") // the cluster does not use DNS
		if c.State().CloudToken != nil || len(c.ExistingDroplets()) != 4 {
			t.Errorf("the checks changed something: %v, %v", c.State().CloudToken, c.ExistingDroplets())
		}
	})
}

func TestRotateTokenOfAnotherAccount(t *testing.T) {
	o := rotationOptions()
	o.Nodes, o.ReservedIP = 1, false
	o.Configure = func(_ string, f *config.File) { f.Advertise.Droplet = 42 } // which the simulated account does not have
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		awaitToken(c, agenttest.Token)
		rotateToken(t, c, secondToken, cli.ExitUsage, "another DigitalOcean account")
	})
}

func TestRotateTokenWithDifferentTokens(t *testing.T) {
	o, configured := rotationOptions(), 0
	o.Configure = func(_ string, f *config.File) {
		if configured++; configured == 3 {
			f.Token = thirdToken
		}
	}
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		rotateToken(t, c, secondToken, cli.ExitFailed, c.Nodes[2].Name+" did not switch")
		rotateToken(t, c, secondToken, 0, "You can revoke the old one", "--server", c.Nodes[2].APIAddress())
	})
}

func TestRotateToOAuthToken(t *testing.T) {
	const oauthToken = "doo_v1_4444"
	o := rotationOptions()
	o.Nodes = 1
	o.ReservedIP = false
	o.Cloud.LimitedTokens[oauthToken] = digitalocean.LeastScopes()
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		checkProblem := func(want bool) {
			t.Helper()
			time.Sleep(time.Minute)
			status, _, _ := c.TryInTerminal("", "status")
			if got := strings.Contains(status, "OAuth token"); got != want {
				t.Errorf("status names the token: got %t, want %t:\n%s", got, want, status)
			}
		}

		rotateToken(t, c, oauthToken, cli.ExitUsage, "https://cloud.digitalocean.com/account/api/tokens")
		rotateToken(t, c, oauthToken, cli.ExitUsage, "--allow-oauth-token", "--dry-run")
		checkProblem(false)

		rotateToken(t, c, oauthToken, 0, "You can revoke the old one", "--allow-oauth-token")
		checkProblem(true)
		c.Doproxy("scale", "web=1")

		rotateToken(t, c, secondToken, 0, "You can revoke the old one")
		checkProblem(false)
	})
}
