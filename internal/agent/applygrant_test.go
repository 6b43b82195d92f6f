package agent_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestDeployWithGrant checks that a CI token can preview a release, apply it and wait for it, but cannot reroute or recreate its pool.
func TestDeployWithGrant(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		file := func(release int, host string) string {
			return writeFile(t, fmt.Sprintf("name: shop\ndesired: 1\nbackend: {port: 8080, hosts: [%s], rise: %d}\n"+
				"template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, tags: [shop], user_data: '#!/bin/sh %[2]d'}\n", host, release))
		}
		c.Doproxy("apply", "-f", file(1, "shop.test"))
		token := filepath.Join(t.TempDir(), "token")
		c.Doproxy("token", "create", "--name", "ci", "--role", "operator", "--pool", "shop", "--allow-apply", "--output-file", token)
		if out := c.Doproxy("token", "list"); !strings.Contains(out, "operator+apply") {
			t.Errorf("the list hides the grant: %s", out)
		}
		c.Doproxy("apply", "--token-file", token, "-f", file(2, "shop.test"), "--dry-run")
		c.Doproxy("apply", "--token-file", token, "-f", file(2, "shop.test"))
		if !slices.Contains(c.Nodes[0].HAProxy.Servers("shop"), "shop-1") {
			t.Error("apply did not wait for the release")
		}
		if _, errs, exit := c.Try("apply", "--token-file", token, "-f", file(3, "other.test")); exit != 8 || !strings.Contains(errs, "backend.hosts") {
			t.Errorf("another host: exit %d: %s", exit, errs)
		}
		c.Doproxy("scale", "shop=0")
		c.Doproxy("pools", "delete", "shop")
		if _, errs, exit := c.Try("apply", "--token-file", token, "-f", file(3, "other.test")); exit != 3 {
			t.Errorf("a deleted pool: exit %d: %s", exit, errs)
		}
	})
}
