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

// TestSamplesOfPools: the nodes report what clients ask of a pool while its size follows its load,
// and nothing of other pools.
func TestSamplesOfPools(t *testing.T) {
	configure := func(_ string, f *config.File) {
		f.Pools[0].Autoscaling = &inventory.Autoscaling{Mode: "advise", RequestsPerSecond: 100}
	}
	agenttest.Run(t, agenttest.Options{Configure: configure}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "2")
		c.AwaitServing("web", 2)
		c.SetLoad("web", 300, 12)
		clients := c.StartClients("web")
		time.Sleep(70 * time.Second)
		first := sumSamples(t, c)
		if first.Rate10 < 305 || first.Rate10 > 315 || first.Rate60 < 305 || first.Rate60 > 315 || first.InFlight < 12 {
			t.Errorf("with 310 requests a second, 12 of them in flight: %+v", first)
		}
		time.Sleep(10 * time.Second)
		if grown := sumSamples(t, c).Requests - first.Requests; grown < 2400 || grown > 3800 {
			t.Errorf("%d requests in 10 s of 310 a second", grown)
		}
		clients.Stop()

		epoch := c.State().Samples.Get("lb-1").Pools["web"].Epoch
		c.Nodes[0].Stop()
		c.Nodes[0].Start()
		c.Await("the totals of a new agent begin anew", func() error {
			if s := c.State().Samples.Get("lb-1"); s == nil || s.Pools["web"].Epoch == epoch {
				return errors.New("they do not")
			}
			return nil
		})

		c.Await("nobody reports samples of a pool that does not need them", func() error {
			state := c.State()
			web := *state.Pools.Get("web")
			if web.Autoscaling.Mode != inventory.AutoscalingOff {
				off := *web.Autoscaling
				off.Mode = inventory.AutoscalingOff
				web.Autoscaling = &off
				var txn inventory.Txn
				txn.Add(inventory.Put(inventory.KeysOf("test"), &web))
				if _, err := c.Store.Commit(t.Context(), txn); err != nil {
					return err
				}
			}
			if n := state.Samples.Len(); n > 0 {
				return fmt.Errorf("%d nodes do", n)
			}
			return nil
		})
	})
}

// sumSamples returns what the last samples of all nodes say of pool web together.
func sumSamples(t *testing.T, c *agenttest.Cluster) (sum inventory.PoolSample) {
	t.Helper()
	state := c.State()
	if state.Samples.Len() != len(c.Nodes) {
		t.Fatalf("%d nodes have samples", state.Samples.Len())
	}
	for name, s := range state.Samples.All() {
		web := s.Pools["web"]
		if age := time.Since(web.Time); age > 3*time.Second {
			t.Errorf("the sample of %s is %s old", name, age)
		}
		sum.Requests += web.Requests
		sum.Rate10 += web.Rate10
		sum.Rate60 += web.Rate60
		sum.InFlight += web.InFlight
	}
	return sum
}
