package agent_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestCutOffNode: one of two load balancers loses its private network.
func TestCutOffNode(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 2, ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=2")
		cut := c.Holder()
		cut.HAProxy.CutAll(true)
		time.Sleep(30 * time.Second)
		if err := c.Request(c.Holder(), "web"); err != nil {
			t.Errorf("after half a minute: %v", err)
		}
		condition := cut.Name + " cannot reach any droplet"
		if status := c.Doproxy("status", "-o", "table"); !strings.Contains(status, condition) {
			t.Errorf("the status lacks %q:\n%s", condition, status)
		}
		_, errs, exit := c.Try("failover", c.ReservedIP.String(), "--to", cut.Name, "--timeout", "1m")
		if exit != cli.ExitRefused || !strings.Contains(errs, condition) {
			t.Errorf("a failover to it: exit code %d\n%s", exit, errs)
		}

		c.Doproxy("scale", "web=3", "--no-wait")
		time.Sleep(time.Minute)
		if serving := c.Holder().HAProxy.Servers("web"); len(serving) != 3 {
			t.Errorf("a minute after a third droplet was asked for, %q serve", serving)
		}

		cut.HAProxy.CutAll(false)
		c.AwaitServing("web", 3)
		time.Sleep(10 * time.Second)
		c.Doproxy("failover", c.ReservedIP.String(), "--to", cut.Name)
	})
}

// TestSuccessWaitsForEveryNode: a pool's first droplets serve once two of three nodes agree, but the third still responds with 503.
func TestSuccessWaitsForEveryNode(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 3}, func(c *agenttest.Cluster) {
		slow := c.Nodes[2]
		slow.HAProxy.CutAll(true)
		go func() {
			for i := 0; i < 600 && c.Request(c.Nodes[0], "web") != nil; i++ {
				time.Sleep(time.Second)
			}
			slow.HAProxy.CutAll(false)
		}()
		c.Doproxy("scale", "web=1")
		if err := c.Request(slow, "web"); err != nil {
			t.Errorf("scale has succeeded: %v", err)
		}
		time.Sleep(time.Minute) // for the goroutine
	})
}
