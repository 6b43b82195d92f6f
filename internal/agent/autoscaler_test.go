package agent_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// followLoad has pool web follow its load; a droplet carries 100 requests a second.
func followLoad(mode string) agenttest.Options {
	return agenttest.Options{Configure: func(_ string, f *config.File) {
		f.Pools[0].Min, f.Pools[0].Autoscaling = 2, &inventory.Autoscaling{Mode: inventory.AutoscalingMode(mode), RequestsPerSecond: 100}
	}}
}

// awaitDesired waits until a pool wants a number of droplets that is right, and returns how long that took.
func awaitDesired(c *agenttest.Cluster, what string, isRight func(desired int) bool) time.Duration {
	began := time.Now()
	c.Await(what, func() error {
		if n := c.State().Pools.Get("web").Desired; !isRight(n) {
			return fmt.Errorf("%d droplets are wanted", n)
		}
		return nil
	})
	return time.Since(began)
}

// TestPoolFollowsLoad: three times the load brings more droplets at once, and when it is over they go
// after the window.
//
//test:tier full (slow)
func TestPoolFollowsLoad(t *testing.T) {
	agenttest.Run(t, followLoad("on"), func(c *agenttest.Cluster) {
		c.SetLoad("web", 420, 0)
		awaitDesired(c, "the pool has the size for its load", func(n int) bool { return n == 6 })
		c.AwaitServing("web", 6)
		time.Sleep(10 * time.Minute)
		c.AwaitServing("web", 6)

		c.SetLoad("web", 1260, 0)
		began := time.Now()
		c.Await("more droplets are created", func() error {
			if n := len(c.Droplets("web")); n <= 6 {
				return fmt.Errorf("there are %d", n)
			}
			return nil
		})
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the first is created %s after the step", took)
		}
		time.Sleep(10 * time.Minute)
		high := c.State().Pools.Get("web").Desired
		if c.AwaitServing("web", high); high < 17 || high > 20 {
			t.Errorf("%d droplets serve 1260 requests a second", high)
		}

		clients := c.StartClients("web")
		c.SetLoad("web", 400, 0) // and 10 of the clients
		if took := awaitDesired(c, "fewer droplets are wanted", func(n int) bool { return n < high }); took < 5*time.Minute {
			t.Errorf("the first is removed %s after the load has gone", took)
		}
		c.AwaitServing("web", 6)
		if traffic := clients.Stop(); traffic.Failed > 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
	})
}

// TestLeaderDiesInSurge: the next leader goes on, removes nothing, and creates nothing twice.
//
//test:tier full (slow)
func TestLeaderDiesInSurge(t *testing.T) {
	agenttest.Run(t, followLoad("on"), func(c *agenttest.Cluster) {
		c.SetLoad("web", 420, 0)
		c.AwaitServing("web", 6)
		time.Sleep(10 * time.Minute)

		c.SetLoad("web", 1260, 0)
		awaitDesired(c, "more droplets are wanted", func(n int) bool { return n > 6 })
		crashed, before := c.Leader(), c.State()
		crashed.Crash()
		c.SetLoad("web", 1260*3/2, 0) // its clients come to the other two
		next := c.Leader()
		led := time.Now()
		c.Await("the new leader has decided", func() error {
			if !c.State().Autoscalers.Get("web").Last.Time.After(led) {
				return errors.New("it has not")
			}
			return nil
		})
		if took := time.Since(led); next == crashed || took > 10*time.Second {
			t.Errorf("%s decides %s after it began to lead", next.Name, took)
		}
		least := before.Pools.Get("web").Desired
		for range 300 { // until the new leader's first window is over
			state := c.State()
			if n := state.Pools.Get("web").Desired; n < least {
				t.Fatalf("%d droplets are wanted after %d", n, least)
			}
			if exist := len(c.Droplets("web")); exist > state.Droplets.Len() {
				t.Fatalf("DigitalOcean has %d droplets, and %d are on record", exist, state.Droplets.Len())
			}
			least = max(least, state.Pools.Get("web").Desired)
			time.Sleep(time.Second)
		}
		if least < 17 || least > 24 {
			t.Errorf("%d droplets were wanted for 1260 requests a second", least)
		}
	})
}

// TestAdvise: the size is computed and shown, and nothing changes.
func TestAdvise(t *testing.T) {
	agenttest.Run(t, followLoad("advise"), func(c *agenttest.Cluster) {
		c.AwaitServing("web", 2)
		c.SetLoad("web", 1260, 0)
		time.Sleep(5 * time.Minute)
		c.AwaitServing("web", 2)
		if last := c.State().Autoscalers.Get("web").Last; last.Size != 2 || last.Desired < 17 {
			t.Errorf("%+v", last)
		}
	})
}

// TestAgentAway: the HAProxy of an agent that is away serves on, with a part of the load that nobody sees.
//
//test:tier full (slow)
func TestAgentAway(t *testing.T) {
	agenttest.Run(t, followLoad("on"), func(c *agenttest.Cluster) {
		c.SetLoad("web", 420, 0)
		c.AwaitServing("web", 6)
		time.Sleep(10 * time.Minute)
		away := c.Nodes[0]
		if c.Leader() == away {
			away = c.Nodes[1]
		}
		away.Crash()
		time.Sleep(15 * time.Minute)
		c.AwaitServing("web", 6)
		away.Start()
		time.Sleep(15 * time.Minute)
		c.AwaitServing("web", 6)
		if changes := c.State().Autoscalers.Get("web").Changes; changes[len(changes)-1].Desired != 6 {
			t.Errorf("%+v", changes)
		}
	})
}
