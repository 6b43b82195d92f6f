package agenttest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/controller/balancers"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// installTime is how long the installation of a load balancer takes.
const installTime = 20 * time.Second

// machines are the load balancers that exist now. Any goroutine may use them.
type machines struct {
	mu      sync.Mutex
	current []*Node   // never changed in place
	count   int       // of all nodes so far
	foreign []int     // see Disown
	epoch   byte      // see LoseSecrets
	members []*Node   // of the integrated store; never changed in place
	skipEnd time.Time // see Skip
}

// CurrentNodes returns the load balancers that exist now. Any goroutine may call it, and none may change the result.
func (c *Cluster) CurrentNodes() []*Node {
	c.machines.mu.Lock()
	defer c.machines.mu.Unlock()
	return c.machines.current
}

// Node returns the existing load balancer with a name, or nil.
func (c *Cluster) Node(name string) *Node {
	for _, n := range c.CurrentNodes() {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// NodeName returns the name of the load balancer with an ordinal.
func (c *Cluster) NodeName(ordinal int) string {
	if c.options.Launched {
		return provision.MachineName(c.options.LaunchName, ordinal)
	}
	return fmt.Sprintf("lb-%d", ordinal)
}

// Droplet returns the ID of the node's droplet.
func (n *Node) Droplet() int { return n.droplet }

func (m *machines) add(n *Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current, m.members = append(slices.Clip(m.current), n), append(slices.Clip(m.members), n)
}

func (m *machines) nextIndex() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count++
	return m.count - 1
}

// SetUpNode installs doproxy on a booted droplet and starts its agent. change edits its doproxy.yml, and may be nil.
func (c *Cluster) SetUpNode(name string, b Binary, change func(*config.File)) error {
	droplets := c.sim.Droplets()
	i := slices.IndexFunc(droplets, func(d dosim.DropletView) bool { return d.Name == name && d.Status == "active" })
	if i < 0 {
		return fmt.Errorf("%s is unreachable", name)
	}
	address := netip.MustParseAddr(droplets[i].Address)
	if err := c.Cloud.Host(c.ctx, droplets[i].ID, address); err != nil {
		return err
	}
	n := newNode(c, name)
	n.droplet, n.address = droplets[i].ID, address
	n.Install(b)
	n.configure(change)
	n.Start()
	if c.options.OnJoin != nil {
		c.options.OnJoin(n)
	}
	c.machines.add(n)
	return nil
}

// Destroy ends the machine permanently, but does not delete its droplet. Any goroutine may call it. Later starts have no effect.
func (n *Node) Destroy() {
	m := n.cluster.machines
	m.mu.Lock()
	m.current = slices.DeleteFunc(slices.Clone(m.current), func(other *Node) bool { return other == n })
	m.mu.Unlock()
	n.HAProxy.SetRunning(false)
	n.endMachine()
	n.expel()
}

// expel ends the agent permanently, without a last write to the store.
func (n *Node) expel() {
	n.supervisor.mu.Lock()
	defer n.supervisor.mu.Unlock()
	if n.supervisor.store != nil {
		n.supervisor.store.Partition()
	}
	n.endLife()
}

// IsExpelled reports whether the node was destroyed or removed from the store.
func (n *Node) IsExpelled() bool { return n.life.Err() != nil }

// destroyDeleted destroys each node whose droplet is deleted, until the cluster ends.
func (c *Cluster) destroyDeleted() {
	for {
		c.machines.mu.Lock()
		pause := max(2*time.Second, time.Until(c.machines.skipEnd))
		c.machines.mu.Unlock()
		select {
		case <-c.ctx.Done():
			return
		case <-time.After(pause):
		}
		nodes, droplets := c.CurrentNodes(), c.sim.Droplets()
		for _, n := range nodes {
			if !slices.ContainsFunc(droplets, func(d dosim.DropletView) bool { return d.ID == n.droplet && !d.Deleting }) {
				n.Destroy()
			}
		}
	}
}

// dialNode connects to a port of a load balancer. A running HAProxy accepts connections on port 80, and closes them.
func (c *Cluster) dialNode(ctx context.Context, network, address string) (net.Conn, error) {
	for _, n := range c.CurrentNodes() {
		if address == n.address.String()+":80" && n.HAProxy.IsRunning() {
			client, server := net.Pipe()
			return client, server.Close()
		}
	}
	return c.network.Dial(ctx, network, address)
}

// installer replaces SSH for the leader. It implements balancers.Installer.
type installer struct{ leader *Node }

func (i installer) connect(ctx context.Context, takes time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(takes):
	}
	if fault := i.leader.cluster.options.SSHFault; fault != nil {
		return fault()
	}
	return nil
}

func (installer) Check() error { return nil }

func (i installer) PrepareHostKey(ctx context.Context, t balancers.Target) (string, error) {
	return t.Bootstrap.Host.Public, i.connect(ctx, time.Second)
}

func (i installer) Install(ctx context.Context, t balancers.Target, _ []netip.Addr) error {
	c := i.leader.cluster
	if err := i.connect(ctx, installTime); err != nil || c.Node(t.Name) != nil {
		return err
	}
	_, running := i.leader.Binaries()
	return c.SetUpNode(t.Name, running, nil)
}

func (i installer) Revoke(ctx context.Context, t balancers.Target) error {
	if i.leader.cluster.Node(t.Name) == nil {
		return errors.New("connection refused")
	}
	return i.connect(ctx, time.Second)
}
