package launch

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

const etcdPlace = "etcd"

// etcdCluster is the etcd on a cluster's load balancers. Each step reads its state from the machines, so an interrupted run can resume.
type etcdCluster struct {
	*invocation
	hosts []etcdhost.Host // all load balancers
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

// reconcile installs etcd and makes its members match the hosts. With mayBootstrap, it starts from nothing unless an agent was set up.
func (c *etcdCluster) reconcile(ctx context.Context, mayBootstrap bool) error {
	if err := c.install(ctx); err != nil {
		return err
	}

	hasAgent := slices.ContainsFunc(c.hosts, func(h etcdhost.Host) bool { return !isUnconfigured(ctx, h.Remote) })
	change := c.repair
	if mayBootstrap && !hasAgent {
		change = c.bootstrap
	}
	if err := change(ctx); err != nil {
		return err
	}
	return c.onEachHost(func(_ int, h etcdhost.Host) error { return c.awaitQuorum(ctx, h) })
}

// onEachHost calls do concurrently.
func (c *etcdCluster) onEachHost(do func(int, etcdhost.Host) error) error {
	errs := make([]error, len(c.hosts))
	var all sync.WaitGroup
	for i, h := range c.hosts {
		all.Go(func() { errs[i] = do(i, h) })
	}
	all.Wait()
	return errors.Join(errs...)
}

func (c *etcdCluster) install(ctx context.Context) error {
	c.steps.Set(etcdPlace, "installing")
	versions := make([]string, len(c.hosts))
	if err := c.onEachHost(func(i int, h etcdhost.Host) (err error) {
		if err := checkProgramKnowsEtcd(ctx, h.Remote); err != nil {
			return err
		}
		versions[i], err = h.Install(ctx)
		return err
	}); err != nil {
		return err
	}
	return checkEtcdVersions(c.hosts, versions)
}

func checkProgramKnowsEtcd(ctx context.Context, r *provision.Remote) error {
	help, err := r.Run(ctx, "/usr/bin/doproxy launch --help || true", nil, nil)
	if err == nil && !strings.Contains(help, "--store") {
		return refused("the version of doproxy on "+r.Name+" is too old for --store etcd", "omit --program")
	}
	return err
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

	if err := c.onEachHost(func(_ int, h etcdhost.Host) error { return h.Configure(ctx, b) }); err != nil {
		return err
	}
	return c.onEachHost(func(_ int, h etcdhost.Host) error { return h.Start(ctx) })
}

// repair removes the lost members first, because etcd accepts no new member while one is down.
func (c *etcdCluster) repair(ctx context.Context) error {
	withData, err := c.startMembers(ctx)
	if err != nil {
		return err
	}
	via, err := c.findQuorum(ctx, withData)
	if err != nil {
		return err
	}
	members, err := via.ListMembers(ctx)
	if err != nil {
		return err
	}

	lost, joining := compareEtcdMembers(c.cluster, members, c.hosts, withData)
	for _, m := range lost {
		c.steps.Set(etcdPlace, fmt.Sprintf("removing the lost member %x", m.ID))
		if err := c.insist(ctx, func() error { return via.RemoveMember(ctx, m.ID) }); err != nil {
			return err
		}
	}
	for _, h := range joining {
		if err := c.addMember(ctx, via, h); err != nil {
			return err
		}
	}
	return nil
}

// startMembers starts the members that have data, and returns their hosts.
func (c *etcdCluster) startMembers(ctx context.Context) (withData []etcdhost.Host, err error) {
	for _, h := range c.hosts {
		hasData, err := h.HasData(ctx)
		if err != nil {
			return nil, err
		}
		if !hasData {
			continue
		}
		if err := h.Start(ctx); err != nil {
			return nil, err
		}
		withData = append(withData, h)
	}
	return withData, nil
}

// findQuorum returns a host whose member list is current.
func (c *etcdCluster) findQuorum(ctx context.Context, hosts []etcdhost.Host) (found etcdhost.Host, err error) {
	err = c.insist(ctx, func() error {
		for _, found = range hosts {
			if found.CheckQuorum(ctx) == nil {
				return nil
			}
		}
		return refused("etcd has no quorum; no member was changed", "see `doproxy help docs/etcd.md#restore-the-quorum`")
	})
	return found, err
}

// compareEtcdMembers returns the members to remove and the hosts to add. A host without data cannot continue as a listed member, even if it
// has inherited that one's address. A member that an operator has added under another name stays.
func compareEtcdMembers(cluster string, members []etcdhost.Member, hosts, withData []etcdhost.Host) ([]etcdhost.Member, []etcdhost.Host) {
	lost := slices.DeleteFunc(slices.Clone(members), func(m etcdhost.Member) bool {
		isForeign := m.Name != "" && !provision.IsMachine(cluster, m.Name)
		return isForeign || slices.ContainsFunc(withData, func(h etcdhost.Host) bool { return h.Matches(m) })
	})
	joining := slices.DeleteFunc(slices.Clone(hosts), func(h etcdhost.Host) bool {
		return slices.Contains(withData, h) && slices.ContainsFunc(members, h.Matches)
	})
	return lost, joining
}

// addMember starts the member before it adds it. In the other order, an interruption could leave one of two voters, and so no quorum.
func (c *etcdCluster) addMember(ctx context.Context, via, h etcdhost.Host) error {
	ca, err := via.ReadCA(ctx)
	if err != nil {
		return err
	}
	members, err := via.ListMembers(ctx)
	if err != nil {
		return err
	}
	if err := h.Configure(ctx, etcdhost.Bootstrap{CA: ca, Members: append(members, h.Member())}); err != nil {
		return err
	}
	if err := h.Start(ctx); err != nil {
		return err
	}

	c.steps.Set(etcdPlace, "adding a member on "+h.Name)
	if err := c.insist(ctx, func() error { return via.AddMember(ctx, h) }); err != nil {
		return err
	}
	return c.awaitQuorum(ctx, h)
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
func (t timing) insist(ctx context.Context, call func() error) error {
	return t.retry(ctx, func(error) bool { return true }, call)
}
