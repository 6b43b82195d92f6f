package agent_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// setApps ends or begins the applications of droplets.
func setApps(t *testing.T, c *agenttest.Cluster, isUp bool, names ...string) {
	t.Helper()
	set := c.Cloud.KillApp
	if isUp {
		set = c.Cloud.ReviveApp
	}
	for _, name := range names {
		if d := c.State().Droplets.Get(name); d == nil {
			t.Fatalf("%s is gone", name)
		} else if err := set(context.Background(), int(d.ID)); err != nil {
			t.Fatal(err)
		}
	}
}

// names of the droplets on record, in order.
func namesOf(droplets []*inventory.Droplet) (names []string) {
	for _, d := range droplets {
		names = append(names, d.Name)
	}
	return names
}

// awaitGone waits until droplets are deleted.
func awaitGone(c *agenttest.Cluster, names ...string) {
	c.Await(fmt.Sprint(names, " are replaced"), func() error {
		for _, name := range names {
			if slices.Contains(c.Droplets("web"), name) {
				return errors.New(name + " is there")
			}
		}
		return nil
	})
}

// TestReloadDuringHealing: after a reload no HAProxy knows for a while which servers are down. What was begun for those goes on, and
// nothing is bought twice.
//
//test:tier full (slow)
func TestReloadDuringHealing(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "4")
		c.AwaitServing("web", 4)
		before := namesOf(c.State().SortedDroplets())
		hung := dosim.DropletChange{Slow: new(dosim.Duration(10 * time.Second))} // a check takes its whole timeout
		if _, err := c.Cloud.SetDroplet(context.Background(), int(c.State().Droplets.Get(before[1]).ID), hung); err != nil {
			t.Fatal(err)
		}
		c.Await("another droplet is made", func() error {
			if c.State().Droplets.Len() == 4 {
				return errors.New("there is none")
			}
			return nil
		})
		for range 20 {
			c.Doproxy("reload", "--all")
			time.Sleep(5 * time.Second)
		}
		awaitGone(c, before[1])
		c.AwaitServing("web", 4)
		if next := c.State().Pools.Get("web").NextOrdinal; next != 5 {
			t.Errorf("%d droplets were made, want 5: %v", next, c.Droplets("web"))
		}
	})
}

// TestDeadDropletsAreNoCapacity: when all droplets of a pool are down, new ones that work prove that it is not the application, and the
// others are replaced.
//
//test:tier full (slow)
func TestDeadDropletsAreNoCapacity(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "4")
		c.AwaitServing("web", 4)
		old := namesOf(c.State().SortedDroplets())
		setApps(t, c, false, old...)
		time.Sleep(10 * time.Minute)
		if all := c.Droplets("web"); !slices.Equal(all, old) {
			t.Fatalf("the application fails everywhere, and there are %v", all)
		}
		c.Doproxy("scale", "web=6")
		awaitGone(c, old...)
		c.AwaitServing("web", 6)
		for _, d := range c.State().SortedDroplets() {
			if d.Phase == inventory.Serving && !d.UnhealthySince.IsZero() {
				t.Errorf("%s is down", d.Name)
			}
		}
	})
}

// TestFlappingDropletIsReplaced: a droplet that comes up for a moment and goes down again is replaced like one that is down for long. If most
// of the pool do that, it is the application.
//
//test:tier full (slow)
func TestFlappingDropletIsReplaced(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "4")
		c.AwaitServing("web", 4)
		old := namesOf(c.State().SortedDroplets())
		flap := func(times int, names ...string) {
			for range times {
				for i, name := range names { // never more than half at once
					if c.State().Droplets.Get(name) != nil {
						setApps(t, c, i%2 != 0, name)
					}
				}
				time.Sleep(42 * time.Second)
				for i, name := range names {
					if c.State().Droplets.Get(name) != nil {
						setApps(t, c, i%2 == 0, name)
					}
				}
				time.Sleep(20 * time.Second)
			}
		}
		flap(10, old...)
		if all := c.Droplets("web"); !slices.Equal(all, old) {
			t.Fatalf("all droplets go down and come up again, and there are %v", all)
		}
		setApps(t, c, true, old...)
		time.Sleep(10 * time.Minute)
		flap(5, old[0])
		if all := c.Droplets("web"); slices.Contains(all, old[0]) {
			t.Errorf("%s goes down and comes up again, and there are %v", old[0], all)
		}
		c.AwaitServing("web", 4)
		if next := c.State().Pools.Get("web").NextOrdinal; next != 5 {
			t.Errorf("%d droplets were made, want 5", next)
		}
	})
}
