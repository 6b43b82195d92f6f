package agent_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

const outageStarted, outageResolved = "incident.started outage/pool/web", "incident.resolved outage/pool/web"

// trickle sends n requests to pool web, through each node in turn.
func (c *onCall) trickle(n int, every time.Duration) {
	for i := range n {
		_ = c.Request(c.Entry(i), "web")
		time.Sleep(every)
	}
}

func (c *onCall) expectPagesNow(want ...string) {
	c.t.Helper()
	if got := c.take("pager"); !slices.Equal(got, want) {
		c.t.Errorf("pages: got %q, want %q", got, want)
	}
}

func (c *onCall) expectCommand(command string, succeeds bool, want string) {
	c.t.Helper()
	if out, errs, exit := c.Try(strings.Fields(command)...); (exit == 0) != succeeds || !strings.Contains(out+errs, want) {
		c.t.Errorf("%s: exit %d, want %q in:\n%s%s", command, exit, want, out, errs)
	}
}

//test:tier full (slow)
func TestVerdictOfQuietSite(t *testing.T) {
	for _, test := range []struct{ nodes, requests, seconds int }{{1, 12, 4}, {3, 15, 4}, {1, 5, 60}, {3, 6, 60}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			runOnCall(t, agenttest.Options{Nodes: test.nodes}, func(c *onCall) {
				c.behave(dosim.Behaviour{ErrorRate: 1}, c.Droplets("web")...)
				c.trickle(test.requests, time.Duration(test.seconds)*time.Second)
				c.expectPagesNow(outageStarted)
				c.behave(dosim.Behaviour{}, c.Droplets("web")...)
				c.trickle(15, time.Second)
				c.expectPages(outageResolved)
				c.behave(dosim.Behaviour{ErrorRate: 1}, c.Droplets("web")...)
				c.trickle(1, time.Second)
				c.expectPages()
			})
		})
	}
}

//test:tier full (slow)
func TestVerdictOfCrashLoop(t *testing.T) {
	for _, test := range []struct{ down, up time.Duration }{{14 * time.Second, 12 * time.Second}, {32 * time.Second, 38 * time.Second}} {
		t.Run(test.down.String(), func(t *testing.T) {
			runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
				for range 4 {
					c.Nodes[0].HAProxy.CutAll(true)
					time.Sleep(test.down)
					c.Nodes[0].HAProxy.CutAll(false)
					time.Sleep(test.up)
				}
				c.expectPagesNow(outageStarted)
				c.expectPages(outageResolved)
				c.expectCommand("events", true, "no request has confirmed")
			})
		})
	}
}

func TestVerdictWithoutTrafficIsNoRecovery(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		c.behave(dosim.Behaviour{ErrorRate: 1}, c.Droplets("web")...)
		clients := c.StartClients("web")
		c.expectPages(outageStarted)
		clients.Stop()
		c.expectPages()
		c.crashLeader()
		c.expectPages()
		c.behave(dosim.Behaviour{}, c.Droplets("web")...)
		c.trickle(1, time.Second)
		c.expectPages(outageResolved)
	})
}

func TestVerdictOfStatusAfterTrafficStops(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 3}, func(c *onCall) {
		c.behave(dosim.Behaviour{ErrorRate: 1}, c.Droplets("web")...)
		for range 10 {
			_ = c.Request(c.Entry(0), "web")
		}
		c.expectPages()
		c.expectVerdict("warning", "pool.recovery_unknown web")
		c.behave(dosim.Behaviour{}, c.Droplets("web")...)
		_ = c.Request(c.Entry(1), "web")
		time.Sleep(time.Minute)
		c.expectVerdict("healthy", "")
	})
}

//test:tier full (slow)
func TestMoveWithoutTraffic(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		c.applyBlueGreen()
		c.behave(dosim.Behaviour{ErrorRate: 1}, c.Droplets("green")...)
		c.expectCommand("traffic blue green=100", false, "probes failed")
		c.behave(dosim.Behaviour{}, c.Droplets("green")...)
		c.expectCommand("traffic blue green=100", true, "unverified")
	})
}

//test:tier full (slow)
func TestMoveBackToDeadPool(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		c.Doproxy("apply", "--yes", "-f", c.file(strings.Replace(blueGreen, "min: 1", "min: 0", 1)))
		c.Doproxy("scale", "blue=1")
		c.Doproxy("scale", "green=1")
		defer c.StartClients("green").Stop()
		c.Doproxy("traffic", "blue", "green=100", "--no-wait")
		c.Doproxy("scale", "blue=0", "--no-wait")
		c.behave(dosim.Behaviour{ErrorRate: 0.15}, c.Droplets("green")...)
		c.expectCommand("traffic blue green=100", false, "but pool blue has no healthy droplet")
		c.expectPages("incident.started outage/pool/green")
		c.expectGreenWeight(100)
		c.expectAction("traffic.reverted traffic.reverted/blue")
		c.expectCommand("traffic blue --rollback", false, "has no healthy droplet")
		c.Doproxy("scale", "blue=1")
		c.expectCommand("traffic blue --rollback", true, "blue 100%, green 0%")
	})
}

func TestMoveIntoMaintenance(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		c.applyBlueGreen()
		c.Doproxy("traffic", "blue", "green=50", "--no-wait")
		c.Doproxy("apply", "--yes", "-f", c.file(strings.Replace(blueGreen, "target_only", "maintenance: {enabled: true}, target_only", 1)))
		time.Sleep(5 * time.Second)
		c.expectCommand("traffic blue", true, "green 0%; rolled back: pool green is in maintenance")
		c.expectCommand("traffic blue green=100", false, "is in maintenance")
	})
}

//test:tier full (slow)
func TestMoveByEditedSplit(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		text := strings.Replace(blueGreen, "min: 1", "min: 0", 1)
		c.Doproxy("apply", "--yes", "-f", c.file(blueGreen))
		for range 2 {
			file := c.file(strings.Replace(text, "pool: green", "pool: green, weight: 100", 1))
			c.expectCommand("apply --yes -f "+file, true, "traffic stays with blue 100%")
			c.expectVerdict("warning", "traffic.held blue")
			c.expectGreenWeight(0)
		}
		c.Doproxy("scale", "green=1")
		c.expectVerdict("healthy", "")
		c.expectGreenWeight(100)
		c.Doproxy("scale", "blue=0")
		file := c.file(strings.Replace(text, ", split: [{pool: green}]", "", 1))
		c.expectCommand("apply --dry-run -f "+file, false, "it would fail: pool blue has no healthy droplet")
	})
}

func TestMoveByScaleIn(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		defer c.StartClients("web").Stop()
		oldest := c.Droplets("web")[0]
		c.behave(dosim.Behaviour{ErrorRate: 1}, oldest)
		time.Sleep(15 * time.Second)
		c.Doproxy("scale", "web=1")
		if slices.Contains(c.Droplets("web"), oldest) {
			t.Error("the scale-in kept only the droplet that fails every request")
		}
	})
}
