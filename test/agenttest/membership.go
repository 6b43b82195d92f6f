package agenttest

import (
	"context"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// membership models what the integrated store adds to etcd: members and sealed secrets. It has no consensus, so the store stays available
// without a majority. It implements balancers.Store.
type membership struct {
	cluster *Cluster
	store   inventory.Store // the agent's connection, whose faults apply
}

func (m membership) leaderKey(ctx context.Context) (inventory.KV, error) {
	return inventory.Get(ctx, m.store, keys.Leader())
}

// Members reports every member as a voter, which is healthy while its node reports.
func (m membership) Members(ctx context.Context) (all inventory.Membership, err error) {
	leader, err := m.leaderKey(ctx)
	state, machines := m.cluster.LastState(), m.cluster.machines
	machines.mu.Lock()
	defer machines.mu.Unlock()
	all.Tolerates = -len(machines.members)/2 - 1
	for _, n := range machines.members {
		isHealthy := state.Nodes.Get(n.Name) != nil
		all.Members = append(all.Members,
			inventory.StoreMember{ID: n.Name, Node: n.Name, Leader: n.Name == string(leader.Value), Voter: true, Healthy: isHealthy})
		if isHealthy {
			all.Tolerates++
		}
	}
	all.Tolerates = max(0, all.Tolerates)
	return all, err
}

func (m membership) Remove(ctx context.Context, node string, _ bool) error {
	if _, err := m.leaderKey(ctx); err != nil {
		return err
	}
	m.cluster.RemoveMember(node)
	return nil
}

// RemoveMember removes a node from the integrated store, which ends its agent. Its HAProxy keeps serving.
func (c *Cluster) RemoveMember(name string) {
	if n := c.Node(name); n != nil {
		n.expel()
	}
	c.machines.mu.Lock()
	defer c.machines.mu.Unlock()
	c.machines.members = slices.DeleteFunc(slices.Clone(c.machines.members), func(n *Node) bool { return n.Name == name })
}

func (m membership) StepDown(ctx context.Context) error {
	leader, err := m.leaderKey(ctx)
	if err != nil {
		return err
	}
	return m.cluster.Store.Revoke(ctx, leader.Lease)
}

// LoseSecrets makes everything that a launched cluster has sealed unreadable, as the loss of most members does.
func (c *Cluster) LoseSecrets() {
	c.machines.mu.Lock()
	defer c.machines.mu.Unlock()
	c.machines.epoch++
}

func (m membership) epoch() byte {
	m.cluster.machines.mu.Lock()
	defer m.cluster.machines.mu.Unlock()
	return m.cluster.machines.epoch
}

func (m membership) Seal(_ context.Context, secret []byte) ([]byte, error) {
	return append([]byte{m.epoch()}, secret...), nil
}

func (m membership) Unseal(ctx context.Context, sealed []byte) ([]byte, error) {
	if _, err := m.leaderKey(ctx); err != nil {
		return nil, err
	}
	if len(sealed) == 0 || sealed[0] != m.epoch() {
		return nil, inventory.ErrSecretLost
	}
	return slices.Clone(sealed[1:]), nil
}

func (membership) NeedsSealing([]byte) bool { return false }
