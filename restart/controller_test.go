package restart

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// cluster has three agents that restart when their member's record says so, in simulated time. Each campaigns while it runs.
type cluster struct {
	*controltest.Cluster
	stores map[string]*inventorytest.Memory // each agent's connection
	stuck  string                           // the node whose agent does not come back

	mu        sync.Mutex
	restarted []string // in order
	away      int
}

// count notes that an agent has ended, or is back.
func (c *cluster) count(away int, restarted ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.away += away; c.away > 1 {
		panic("two agents are away")
	}
	c.restarted = append(c.restarted, restarted...)
}

func (c *cluster) order() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.restarted)
}

func run(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Cluster: controltest.NewCluster(t), stores: map[string]*inventorytest.Memory{}}
		defer c.Stop()
		names := []string{"lb-1", "lb-2", "lb-3"}
		for _, name := range names {
			c.Put(c.Keys.Member(name), inventory.Member{Name: name, Joined: time.Now()})
			c.stores[name] = c.Store.Connect()
		}
		c.Until(time.Minute, "the members are known", func() bool { return c.State().Members.Len() == 3 })
		for _, name := range names {
			c.Go(func(ctx context.Context) {
				for ctx.Err() == nil && c.live(ctx, name) {
				}
			})
		}
		c.Until(time.Minute, "all agents report, and one leads", func() bool { return c.State().Nodes.Len() == 3 && c.State().Leader.Name != "" })
		test(c)
	})
}

// live is the life of one agent. It says whether another one follows.
func (c *cluster) live(ctx context.Context, name string) bool {
	started := time.Now().UTC()
	c.Put(c.Keys.Node(name), inventory.Node{Name: name, HAProxy: "running", Started: started, Supervisor: "systemd",
		Version: started.Format(time.TimeOnly)})
	resign := c.Lead(name, c.stores[name], func() (control.Controller, error) {
		return New(Options{Keys: c.Keys, Members: func(context.Context) (inventory.Membership, error) {
			// A member needs a while until it has all.
			healthy := time.Since(started) > time.Second
			return inventory.Membership{Members: []inventory.StoreMember{{Node: name, Healthy: healthy}}}, nil
		}})
	})
	defer resign()
	for !c.State().Members.Get(name).Restart.Equal(started) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(10 * time.Millisecond):
		}
	}
	resign()
	c.count(1, name)
	c.Delete(c.Keys.Node(name))
	if name == c.stuck {
		return false
	}
	time.Sleep(3 * time.Second)
	c.count(-1)
	return true
}

// request puts a rolling restart of all agents on record.
func (c *cluster) request() {
	c.Update(func(st *inventory.State) (inventory.Guard, inventory.Op) {
		r := &inventory.RollingRestart{Requested: time.Now(), Patience: inventory.Duration(time.Minute)}
		for _, n := range st.SortedNodes() {
			r.Steps = append(r.Steps, inventory.RestartStep{Node: n.Name, Agent: n.Started, Version: n.Version})
		}
		return inventory.Put(c.Keys, r)
	})
}

func (c *cluster) awaitEnd() *inventory.RollingRestart {
	c.Until(5*time.Minute, "the work has ended", func() bool { return c.State().Restart != nil && !c.State().Restart.IsUnderWay() })
	return c.State().Restart
}

// The leader restarts last, and the next one sees to the end.
func TestRestartAll(t *testing.T) {
	run(t, func(c *cluster) {
		first := c.State().Leader.Name
		c.request()
		r := c.awaitEnd()
		if r.Error != "" || r.Current() != nil || len(c.order()) != 3 || c.order()[2] != first || c.State().Leader.Name == first {
			t.Errorf("%s led and %s does; %v restarted: %+v", first, c.State().Leader.Name, c.order(), r)
		}
	})
}

// A leader that is cut off in the middle is followed by one that goes on.
func TestLeaderIsCutOff(t *testing.T) {
	run(t, func(c *cluster) {
		c.request()
		c.Until(time.Minute, "the first agent is away", func() bool { return len(c.order()) == 1 })
		first := c.State().Leader.Name
		c.stores[first].Partition()
		c.Until(time.Minute, "another one leads", func() bool { return c.State().Leader.Name != first && c.State().Leader.Name != "" })
		c.stores[first].Heal()
		if r := c.awaitEnd(); r.Error != "" || r.Current() != nil || len(c.order()) != 3 {
			t.Errorf("%v restarted: %+v", c.order(), r)
		}
	})
}

// The others are left alone if a node does not come back.
func TestNodeStaysAway(t *testing.T) {
	run(t, func(c *cluster) {
		c.stuck = slices.DeleteFunc([]string{"lb-1", "lb-2"}, func(name string) bool { return name == c.State().Leader.Name })[0]
		c.request()
		r := c.awaitEnd()
		if !strings.Contains(r.Error, "it is not ready 1m0s after its restart: its agent is unresponsive") || !slices.Contains(c.order(), c.stuck) {
			t.Errorf("%s stays away; %v restarted: %+v", c.stuck, c.order(), r)
		}
		c.Until(time.Minute, "a condition says so", func() bool {
			return slices.ContainsFunc(c.Report().Conditions, func(c inventory.Condition) bool { return c.Type == condition.NodeAbsent })
		})
		c.Put(c.Keys.Node(c.stuck), inventory.Node{Name: c.stuck, HAProxy: "running", Started: time.Now()})
		c.Until(time.Minute, "the condition has gone", func() bool { return len(c.Report().Conditions) == 0 })
		if len(c.order()) == 3 {
			t.Error("the others restarted all the same")
		}
	})
}
