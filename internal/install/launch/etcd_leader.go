package launch

import (
	"context"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// On etcd, launch leaves the load balancers to the leader where that can do all the work. Otherwise it does the work itself, and holds a
// lock that keeps the leader waiting.

// canLeaderWork reports whether the leader can bring the load balancers to their settings. s is the member's status, or nil if
// there is no member.
func (pl *planner) canLeaderWork(ctx context.Context, member *provision.Remote, s *pb.GetStatusResponse, tagged []cloud.Droplet) bool {
	host := etcdhost.Host{Remote: member}
	if s.GetLeader() == "" || s.GetStoreError() != "" || !host.SharesCA(ctx) {
		return false
	}
	c, err := host.OpenCluster(ctx)
	if err != nil {
		return false
	}
	defer c.Close()

	found, err := c.Survey(ctx)
	if err != nil {
		return false
	}
	st, err := readInventory(ctx, c, s.GetCluster())
	if err != nil || launchedetcd.OutdatedNode(st) != "" {
		return false
	}
	var existing plan
	existing.sortDroplets(pl.cluster, new(pl.folder.read()), tagged)
	return st.Machines.Changing() != "" || needsNoRepair(st, found.Members, slices.DeleteFunc(existing.keep, isOff))
}

// needsNoRepair reports whether each running load balancer has a working agent and member, and the leader can replace the others.
func needsNoRepair(st *inventory.State, members etcdrepair.Quorum, running []cloud.Droplet) bool {
	if hasUnstarted := slices.ContainsFunc(members, func(m etcdrepair.ListedMember) bool { return m.Name == "" }); hasUnstarted {
		return false
	}
	for _, d := range running {
		isItsMember := func(m etcdrepair.ListedMember) bool { return m.Name == d.Name && m.Responds }
		if st.Nodes.Get(d.Name) == nil || !slices.ContainsFunc(members, isItsMember) {
			return false
		}
	}

	var lost []string
	for m := range st.Members.Values() {
		if !slices.Contains(names(running), m.Name) {
			lost = append(lost, m.Name)
		}
	}
	return members.PlanAddition(etcdrepair.Machine{}, lost).Action == etcdrepair.Reconcile
}

// readInventory returns the state of the inventory with a name.
func readInventory(ctx context.Context, c *etcdhost.Cluster, name string) (*inventory.State, error) {
	keys := inventory.KeysOf(name)
	listing, err := c.List(ctx, keys.Prefix())
	if err != nil {
		return nil, err
	}
	update, err := inventory.NewState().AfterListing(keys, listing)
	return update.State, err
}

// hasOutdatedNode reports whether an agent is too old to follow a change of etcd's members.
func (c *etcdCluster) hasOutdatedNode(ctx context.Context, member *provision.Remote) (isOutdated bool, err error) {
	err = c.insist(ctx, func() error {
		st, err := readInventory(ctx, c.members, statusOf(ctx, member).GetCluster())
		isOutdated = err == nil && launchedetcd.OutdatedNode(st) != ""
		return err
	})
	return isOutdated, err
}

// lockMembers keeps the leader from changing members until unlockMembers. The context that it returns ends if the lock is lost.
func (c *etcdCluster) lockMembers(ctx context.Context, via etcdhost.Host) (locked context.Context, err error) {
	if c.lock != nil && c.lock.Context().Err() == nil {
		return c.lock.Context(), nil
	}
	c.unlockMembers(ctx)
	if c.members, err = via.OpenCluster(ctx); err != nil {
		return nil, err
	}
	c.members.Insist = c.insist

	if err := c.insist(ctx, func() (err error) {
		if c.lock, err = c.members.LockMembers(ctx, launchedetcd.Command(c.cluster)); err != nil {
			c.steps.Set(etcdPlace, "waiting: "+err.Error())
		}
		return err
	}); err != nil {
		return nil, err
	}
	return c.lock.Context(), nil
}

// unlockMembers lets the leader continue. c may be nil.
func (c *etcdCluster) unlockMembers(ctx context.Context) {
	if c == nil || c.members == nil {
		return
	}
	if c.lock != nil {
		_ = c.lock.Release(context.WithoutCancel(ctx)) // otherwise it expires
	}
	_ = c.members.Close()
	c.lock = nil
	c.members = nil
}

// writeEtcdSettings is writeSettings for a cluster whose version may reject automatic replacement.
func (l *launcher) writeEtcdSettings(ctx context.Context, member *provision.Remote, settings *inventory.LoadBalancers) error {
	isOutdated, err := l.etcd.hasOutdatedNode(ctx, member)
	if err != nil {
		return err
	}
	settings.Disabled = settings.Disabled || isOutdated
	return l.writeSettings(ctx, member, settings)
}
