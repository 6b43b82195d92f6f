package agent_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestOutlierIsEjected: a droplet that passes its health check and answers errors gets no requests for a while, longer
// each time, if most nodes find so. A new leader goes on with that.
//
//test:tier full (slow)
func TestOutlierIsEjected(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "6")
		c.AwaitServing("web", 6)
		bad := c.State().SortedDroplets()[2].Name
		setErrorShare := func(share float64, nodes []*agenttest.Node) {
			for _, n := range nodes {
				n.HAProxy.SetErrorShare(bad, share)
			}
		}
		clients := c.StartClients("web")
		setErrorShare(0, c.Nodes)
		setErrorShare(0.4, c.Nodes[:1])
		time.Sleep(time.Minute)
		if d := c.State().Droplets.Get(bad); d.Ejection != nil {
			t.Fatalf("one node of three has it ejected: %+v", d.Ejection)
		}

		setErrorShare(0.4, c.Nodes)
		getsRequests := func(want bool) time.Duration {
			t.Helper()
			began := time.Now()
			c.Await("every node has ejected it, or readmitted it", func() error {
				for _, n := range c.Nodes {
					if slices.Contains(n.HAProxy.Servers("web"), bad) != want {
						return errors.New(n.Name + " has not")
					}
				}
				return nil
			})
			return time.Since(began)
		}
		if took := getsRequests(false); took > 15*time.Second {
			t.Errorf("it was ejected after %s", took)
		}
		if took := getsRequests(true); took < 29*time.Second || took > 31*time.Second {
			t.Errorf("the first ejection lasted %s", took)
		}
		getsRequests(false)
		crashed := c.Leader()
		crashed.Crash()
		setErrorShare(0, c.Nodes)
		time.Sleep(10 * time.Second)
		crashed.Start()
		if took := getsRequests(true); took < 45*time.Second || took > 55*time.Second {
			t.Errorf("the second ejection lasted 10s and %s", took)
		}
		time.Sleep(12 * time.Minute)
		if d := c.State().Droplets.Get(bad); d.Ejection != nil {
			t.Errorf("it has answered well since, and has %+v", d.Ejection)
		}
		if traffic := clients.Stop(); traffic.Failed > 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
		c.AwaitServing("web", 6)
	})
}
