package agent_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// writeFile returns the path of a file with this text.
func writeFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// awaitStatus waits until the status says something. Lines of it may be broken anywhere.
func awaitStatus(c *agenttest.Cluster, words string) {
	c.Await("the status says "+words, func() error {
		if status := c.Doproxy("status"); !strings.Contains(strings.Join(strings.Fields(status), " "), words) {
			time.Sleep(time.Second) // a command takes longer than the cluster takes for 20 ms
			return errors.New(status)
		}
		return nil
	})
}

// TestLimits: what the operator set is not exceeded, also by the next leader. The status says which limit holds work up, and a dry run
// says so beforehand, with the cost.
//
//test:tier full (slow)
func TestLimits(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		limit := func(text string) { t.Helper(); c.Doproxy("apply", "-f", writeFile(t, "limits: "+text+"\n")) }
		// isHeld checks that the pool stands still at so many droplets because of a limit.
		isHeld := func(count int, name string) {
			t.Helper()
			awaitStatus(c, "limits."+name)
			c.AwaitServing("web", count)
			time.Sleep(10 * time.Minute)
			c.AwaitServing("web", count)
		}
		c.Doproxy("scale", "web=3")
		limit("{droplets: 5}")
		out := c.Doproxy("scale", "web=8", "--dry-run")
		if !strings.Contains(out, "web-3") || !strings.Contains(out, "limits.droplets") || !strings.Contains(out, "$") {
			t.Errorf("the dry run printed %s", out)
		}
		c.Doproxy("scale", "web=8", "--no-wait")
		isHeld(5, "droplets")
		const price = 0.00893 // of s-1vcpu-1gb, an hour
		limit(fmt.Sprintf("{droplets: 0, cost_hourly: %.5f}", 6.5*price))
		isHeld(6, "cost_hourly")
		limit("{creates_hourly: 7, cost_hourly: 0}")
		isHeld(7, "creates_hourly")
		former := c.Leader()
		former.Crash() // the count is on record: the next leader knows it
		isHeld(7, "creates_hourly")
		former.Start()
		limit("{creates_hourly: 0}")
		c.AwaitServing("web", 8)

		limit("{leave_percent: 25}")
		c.Doproxy("scale", "web=2", "--no-wait")
		c.Await("the pool shrinks, by at most a quarter at once", func() error {
			leaving := 0
			for _, d := range c.State().PoolDroplets("web") {
				if d.Phase.Leaving() {
					leaving++
				}
			}
			if leaving > 2 {
				t.Errorf("%d of 8 leave at once", leaving)
			}
			if n := len(c.Droplets("web")); n != 2 {
				return fmt.Errorf("there are %d", n)
			}
			return nil
		})
	})
}

// TestDefaultLimits: a new cluster has limits that nobody set. One from before there were defaults gets them
// when an agent starts, large enough for what it has, and an operator can have no limit.
func TestDefaultLimits(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		want := func(droplets, creates int, cost inventory.MicroDollars) {
			t.Helper()
			switch got := c.State().Settings.Limits; {
			case got.Droplets == nil || got.CreatesHourly == nil:
				t.Errorf("limits are not set: %+v", got)
			case *got.Droplets != droplets || *got.CreatesHourly != creates || got.CostHourly != cost:
				t.Errorf("limits are %d droplets, %d creates and %s, want %d, %d and %s", *got.Droplets, *got.CreatesHourly, got.CostHourly,
					droplets, creates, cost)
			}
		}
		restart := func() {
			t.Helper()
			c.Nodes[0].Stop()
			c.Nodes[0].Start()
			c.Await("the agent is ready", c.Nodes[0].Ready)
		}
		apply := func(text string) { t.Helper(); c.Doproxy("apply", "-f", writeFile(t, text)) }
		want(inventory.DefaultDroplets, inventory.DefaultCreatesHourly, 0)
		c.Await("an event says which limits were set", func() error {
			for _, event := range c.State().Events {
				if strings.Contains(event.Message, "limits.droplets: not set → 50") {
					return nil
				}
			}
			return fmt.Errorf("the events are %+v", c.State().Events)
		})

		c.Doproxy("pause")
		c.ChangePool("web", func(pool *inventory.Pool, _ []*inventory.Droplet) { pool.Max, pool.Desired = 60, 60 })
		c.PutRecord("settings", `{"limits":{"cost_hourly":3}}`)
		restart()
		want(120, 120, 3_000_000)

		apply("limits: {droplets: 0, cost_hourly: 0}\n")
		want(0, 120, 0)
		restart()
		want(0, 120, 0)
		if status := c.Doproxy("status"); strings.Contains(status, "of 0 droplets") || !strings.Contains(status, "of 120 creates") {
			t.Errorf("the status is\n%s", status)
		}
		apply("limits: {cost_hourly: 2}\n")
		want(0, 120, 2_000_000)
	})
}
