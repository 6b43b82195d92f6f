package agent_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/test/agenttest"
)

const apiPool = `name: api
min: 1
backend: {hosts: [api.test], port: 8080}
template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}
`

func wantHolder(t *testing.T, c *agenttest.Cluster, want *agenttest.Node, isSame bool) {
	t.Helper()
	time.Sleep(45 * time.Second)
	if got := c.Holder(); (got == want) != isSame {
		t.Errorf("%s holds the address, want it on %s: %t\n%s", got.Name, want.Name, isSame, c.Doproxy("status"))
	}
}

func TestAddressLeavesNodeThatCannotLoadRoutes(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=2")
		full := c.Holder()
		full.HAProxy.RefuseChanges(errors.New("no space left on device"))
		c.Doproxy("apply", "--no-wait", "-f", writeFile(t, strings.Replace(apiPool, "min: 1", "min: 0", 1)))
		wantHolder(t, c, full, false)
	})
}

func TestAddressStaysWhileNoNodeCanLoadRoutes(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=2")
		holder := c.Holder()
		for _, n := range c.Nodes {
			n.HAProxy.RefuseChanges(errors.New("no space left on device"))
		}
		c.Doproxy("apply", "--no-wait", "-f", writeFile(t, strings.Replace(apiPool, "min: 1", "min: 0", 1)))
		wantHolder(t, c, holder, true)
	})
}

func TestAddressLeavesNodeThatMissesOnePool(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 2, ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		c.Doproxy("apply", "-f", writeFile(t, apiPool))
		defer c.StartClients("api").Stop()
		defer c.StartClients("web").Stop()
		cut := c.Holder()
		cut.HAProxy.Cut("api-0", true)
		wantHolder(t, c, cut, false)
		if status, want := c.Doproxy("status"), cut.Name+" cannot reach any server of pool api"; !strings.Contains(status, want) {
			t.Errorf("got the status %s, want %q", status, want)
		}

		better := c.Holder()
		if _, errs, exit := c.Try("node", "drain", better.Name, "--no-wait"); exit != cli.ExitRefused {
			t.Errorf("a drain of the only node that reaches api: got exit code %d, want %d\n%s", exit, cli.ExitRefused, errs)
		}

		better.HAProxy.Cut("web-0", true) // now a move would take as much as it gives
		wantHolder(t, c, better, true)
	})
}
