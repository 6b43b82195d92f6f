package balancers

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
)

const (
	// leaderHolder names the leader in the lock on etcd's members.
	leaderHolder = "the leader"
	// etcdPatience is how long a call to etcd is repeated before its step fails.
	etcdPatience = 20 * time.Second
)

// Etcd is the Store of a cluster whose etcd launch has installed. Its sealer does nothing, because one member's disk has all of etcd.
type Etcd struct {
	inventory.PlainSealer

	Client *etcd.Store
	// LaunchedAs is the cluster's name.
	LaunchedAs string
	// Resign ends this node's term.
	Resign func()
	// NodeConfig returns the doproxy.yml and the DigitalOcean token of a new node.
	NodeConfig func(endpoints []string) (text []byte, token string, err error)
}

// Members implements Store. While launch changes the members, it returns an etcd.MembersLockedError.
func (e *Etcd) Members(ctx context.Context) (all inventory.Membership, err error) {
	holder, err := e.Client.MembersLockHolder(ctx)
	if err != nil {
		return all, err
	}
	if holder != "" && holder != leaderHolder {
		return all, &etcd.MembersLockedError{Holder: holder}
	}

	found, err := e.Client.Survey(ctx)
	for _, m := range found.Members {
		all.Members = append(all.Members, inventory.StoreMember{Node: m.Name, Voter: !m.IsLearner, Healthy: m.Responds})
	}
	return all, err
}

// StepDown implements Store.
func (e *Etcd) StepDown(context.Context) error {
	e.Resign()
	return nil
}

// Remove implements Store. It never forces a removal.
func (e *Etcd) Remove(ctx context.Context, node string, _ bool) error {
	return e.change(ctx, nil, func(q etcdrepair.Quorum) etcdrepair.Plan { return q.PlanRemoval(node) })
}

// CheckAddition is for Options.CheckAddition.
func (e *Etcd) CheckAddition(ctx context.Context, down []string) (Obstacle, error) {
	found, err := e.Client.Survey(ctx)
	if err != nil {
		return Obstacle{}, err
	}
	return e.obstacleIn(found.Members.PlanAddition(etcdrepair.Machine{}, down)), nil
}

// CheckCA returns why this node cannot sign a new member's certificates.
func (e *Etcd) CheckCA() error {
	if _, err := etcdhost.LocalPeer(context.Background()); err != nil {
		return fmt.Errorf("%w (%s corrects that)", err, launchedetcd.Command(e.LaunchedAs))
	}
	return nil
}

// Join is for SSHInstaller.Join. It installs etcd before it changes any member.
func (e *Etcd) Join(ctx context.Context, r *provision.Remote, t Target, reserved []netip.Addr) error {
	h := etcdhost.Host{Remote: r, Private: t.Address}
	version, err := h.Install(ctx)
	if err != nil {
		return err
	}
	found, err := e.Client.Survey(ctx)
	if err != nil {
		return err
	}
	if !strings.HasPrefix(found.Version, version+".") {
		return fmt.Errorf("its image has etcd %s, but the members have %s: set load_balancers.image to theirs", version, found.Version)
	}

	added := etcdrepair.Machine{Name: h.Name, PeerURL: h.PeerURL()}
	if err := e.change(ctx, &h, func(q etcdrepair.Quorum) etcdrepair.Plan { return q.PlanAddition(added, t.Lost) }); err != nil {
		return err
	}

	endpoints, err := e.Client.FollowMembers(ctx)
	if err != nil {
		return err
	}
	text, token, err := e.NodeConfig(slices.Compact(slices.Sorted(slices.Values(append(endpoints, h.ClientURL())))))
	if err != nil {
		return err
	}
	return r.SetUpWith(ctx, text, token, provision.ReservedFlags(reserved), func(string) {})
}

// change plans and makes one change while it holds the lock. added is nil for a removal.
func (e *Etcd) change(ctx context.Context, added *etcdhost.Host, plan func(etcdrepair.Quorum) etcdrepair.Plan) error {
	lock, err := e.Client.LockMembers(ctx, leaderHolder)
	if err != nil {
		return err
	}
	defer lock.Release(ctx) //nolint:errcheck // otherwise it expires

	found, err := e.Client.Survey(lock.Context())
	if err != nil {
		return err
	}
	p := plan(found.Members)
	if o := e.obstacleIn(p); o.Why != "" {
		return errors.New(o.Why + "; " + o.Fix)
	}
	return e.reconcile(lock.Context(), p, added)
}

// reconcile carries out etcdrepair.Reconcile.
func (e *Etcd) reconcile(ctx context.Context, p etcdrepair.Plan, added *etcdhost.Host) error {
	c := &etcdhost.Cluster{Store: e.Client, Peer: etcdhost.LocalPeer, Insist: insist}
	for _, m := range p.Remove {
		if err := c.Remove(ctx, m); err != nil {
			return err
		}
	}
	if len(p.Machines) == 0 {
		return nil
	}

	if err := c.Add(ctx, *added); err != nil {
		return err
	}
	return insist(ctx, func() error { return added.CheckQuorum(ctx) })
}

// obstacleIn explains a plan that rejects a change. It returns zero for any other.
func (e *Etcd) obstacleIn(p etcdrepair.Plan) Obstacle {
	switch {
	case p.Action == etcdrepair.Reconcile:
		return Obstacle{}
	case p.Obstacle == etcdrepair.MemberCount:
		return Obstacle{
			Why: fmt.Sprintf("the leader changes only an etcd of %d to %d members", etcdrepair.MinMembers, etcdrepair.MaxMembers),
			Fix: launchedetcd.GrowFix(e.LaunchedAs),
		}
	}
	return Obstacle{Why: "etcd does not respond on " + strings.Join(p.Machines, ", "), Fix: launchedetcd.RepairFix(e.LaunchedAs)}
}

// insist implements etcdhost.Cluster.Insist.
func insist(ctx context.Context, call func() error) error {
	deadline := time.Now().Add(etcdPatience)
	for {
		err := call()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if timing.Sleep(ctx, time.Second/2) != nil {
			return err
		}
	}
}
