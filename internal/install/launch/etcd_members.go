package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/inventory"
)

const etcdPlace = "etcd"

// etcdCluster is the etcd on a cluster's load balancers. Each step reads its state from the machines, so an interrupted run can resume.
type etcdCluster struct {
	*invocation
	hosts    []etcdhost.Host // all load balancers
	hasAgent bool            // any of them was set up before this run

	// Both are set by lockMembers.
	members *etcdhost.Cluster
	lock    *inventory.Lease
}

// prepareEtcd gives every load balancer a working etcd member, if the cluster has that store.
func (l *launcher) prepareEtcd(ctx context.Context, all *remotes) error {
	if !l.hasEtcd {
		return nil
	}
	if len(all.errs) > 0 { // the member of an unreachable machine must not be taken for a lost one
		return errors.Join(all.errs...)
	}
	droplets, err := l.account.syncMachines(ctx)
	if err != nil {
		return err
	}

	l.etcd = &etcdCluster{invocation: l.invocation}
	for _, r := range all.ready {
		address, err := memberAddress(droplets, l.folder.machine(r.Name).Droplet)
		if err != nil {
			return fmt.Errorf("%s: %w", r.Name, err)
		}
		l.etcd.hosts = append(l.etcd.hosts, etcdhost.Host{Remote: r, Private: address})
	}

	if err := l.etcd.reconcile(ctx, l.isNew || l.rebuilds); err != nil {
		l.steps.Failed(etcdPlace, explain(err))
		return err
	}
	l.steps.Done(etcdPlace, fmt.Sprintf("%s, of which %d may fail", counted(len(all.ready), "member"), (len(all.ready)-1)/2))
	return nil
}

// memberAddress returns the private address of a droplet, or the reason why it has none that can be used.
func memberAddress(droplets []cloud.Droplet, id int64) (netip.Addr, error) {
	i := slices.IndexFunc(droplets, func(d cloud.Droplet) bool { return d.ID == id })
	if i >= 0 && droplets[i].PrivateIPv4.IsValid() {
		return droplets[i].PrivateIPv4, nil
	}
	if i >= 0 && droplets[i].Problem != "" {
		return netip.Addr{}, fmt.Errorf("no usable address for its etcd member: %s", droplets[i].Problem)
	}
	return netip.Addr{}, errors.New("DigitalOcean lists no private address for its etcd member")
}

// reconcile installs etcd and makes its members match the hosts. A store that is new may also be formed or recovered without a plan.
func (c *etcdCluster) reconcile(ctx context.Context, isNewStore bool) error {
	if err := c.install(ctx); err != nil {
		return err
	}

	c.hasAgent = slices.ContainsFunc(c.hosts, func(h etcdhost.Host) bool { return !isUnconfigured(ctx, h.Remote) })
	var err error
	if isNewStore && !c.hasAgent {
		err = c.bootstrap(ctx)
	} else {
		err = c.repair(ctx, isNewStore)
	}
	if err != nil {
		return err
	}

	if err := onEachHost(c.hosts, func(_ int, h etcdhost.Host) error {
		if err := c.awaitQuorum(ctx, h); err != nil {
			return err
		}
		return errors.Join(h.EndBootstrap(ctx), h.ShareCA(ctx))
	}); err != nil {
		return err
	}
	_, err = c.lockMembers(ctx, c.hosts[0])
	return err
}

// onEachHost calls do concurrently.
func onEachHost(hosts []etcdhost.Host, do func(int, etcdhost.Host) error) error {
	errs := make([]error, len(hosts))
	var all sync.WaitGroup
	for i, h := range hosts {
		all.Go(func() { errs[i] = do(i, h) })
	}
	all.Wait()
	return errors.Join(errs...)
}

func (c *etcdCluster) install(ctx context.Context) error {
	c.steps.Set(etcdPlace, "installing")
	versions := make([]string, len(c.hosts))
	if err := onEachHost(c.hosts, func(i int, h etcdhost.Host) (err error) {
		versions[i], err = h.Install(ctx)
		return err
	}); err != nil {
		return err
	}
	return checkEtcdVersions(c.hosts, versions)
}

// checkEtcdVersions rejects hosts with different minor versions, and versions that cannot recover a lost quorum.
func checkEtcdVersions(hosts []etcdhost.Host, versions []string) error {
	for i, version := range versions {
		if version != versions[0] {
			return refused(fmt.Sprintf("%s has etcd %s, but %s has %s; no member was changed", hosts[i].Name, version, hosts[0].Name, versions[0]),
				"delete the new droplet, and choose the --image of the others")
		}
		if version == "3.3" || version == "3.4" {
			return refused(fmt.Sprintf("%s has etcd %s, and launch needs 3.5 or later", hosts[i].Name, version),
				"delete the load balancers' droplets, and use --image "+defaultImage)
		}
	}
	return nil
}

func (c *etcdCluster) bootstrap(ctx context.Context) error {
	c.steps.Set(etcdPlace, "forming the cluster")
	ca, err := etcdhost.NewCA(c.cluster)
	if err != nil {
		return err
	}
	b := etcdhost.Bootstrap{CA: ca, IsNew: true}
	for _, h := range c.hosts {
		b.Members = append(b.Members, h.Member())
	}

	if err := onEachHost(c.hosts, func(_ int, h etcdhost.Host) error { return h.Configure(ctx, b) }); err != nil {
		return err
	}
	return onEachHost(c.hosts, func(_ int, h etcdhost.Host) error { return h.Start(ctx) })
}

// maxRepairStages allows for a start, a recovery, the lock and the final stage.
const maxRepairStages = 4

// repair carries out the stages of a repair, now that all machines run.
func (c *etcdCluster) repair(ctx context.Context, mayRecover bool) error {
	s := &etcdSurvey{hosts: c.hosts}
	for range maxRepairStages {
		c.steps.Set(etcdPlace, "checking the members")
		p, _, err := c.planEtcd(ctx, s)
		if err != nil {
			return err
		}

		switch {
		case p.Action == etcdrepair.Reconcile && c.lock == nil: // the leader may change members until then, so the plan is made again
			_, err = c.lockMembers(ctx, s.named(p.Via)[0])
		case p.Action == etcdrepair.Reconcile:
			return c.replaceMembers(ctx, s, p)
		case p.Action == etcdrepair.Start:
			err = c.startMembers(ctx, s.named(p.Machines...))
		case p.Action == etcdrepair.Recover && mayRecover:
			_, err = c.recoverMembers(ctx, s, p.Machines, func() error { return nil })
		default:
			err = etcdObstacle(p)
		}
		if err != nil {
			return err
		}
	}
	return refused("an etcd member does not stay started", "see `systemctl status doproxy-etcd` on the load balancers")
}

// replaceMembers carries out etcdrepair.Reconcile.
func (c *etcdCluster) replaceMembers(ctx context.Context, s *etcdSurvey, p etcdrepair.Plan) error {
	via := s.named(p.Via)[0]
	for _, m := range p.Remove {
		c.steps.Set(etcdPlace, "removing the lost member "+cmp.Or(m.Name, strconv.FormatUint(m.ID, 16)))
		if err := c.members.Remove(c.lock.Context(), m); err != nil {
			return cmp.Or(context.Cause(c.lock.Context()), err)
		}
	}
	for _, h := range s.named(p.Machines...) {
		locked, err := c.lockMembers(ctx, via) // a single member has no quorum until the second one has started, which can cost the lock
		if err != nil {
			return err
		}
		c.steps.Set(etcdPlace, "adding a member on "+h.Name)
		if err := c.members.Add(locked, h); err != nil {
			return cmp.Or(context.Cause(locked), err)
		}
		if err := c.awaitQuorum(ctx, h); err != nil {
			return err
		}
	}
	return nil
}

func (in *invocation) awaitQuorum(ctx context.Context, h etcdhost.Host) error {
	err := in.insist(ctx, func() error { return h.CheckQuorum(ctx) })
	if err == nil || ctx.Err() != nil {
		return err
	}
	f := failure(err)
	f.Fix = append(f.Fix, "see `journalctl -u doproxy-etcd` on "+h.Name+"; to replace that machine, delete its droplet")
	return f
}

// insist retries after any error. etcd rejects changes during an election, and until all members have been connected for five seconds.
func (in *invocation) insist(ctx context.Context, call func() error) error {
	return in.retry(ctx, func(error) bool { return true }, call)
}
