package launch

import (
	"context"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
)

// checkEtcd is checkStore for a launched etcd. It adds the first stage of etcd's repair to the plan.
func (rec *recovery) checkEtcd(ctx context.Context, p *plan, mayDefer bool) error {
	s := rec.connectAll(ctx, p.keep)
	defer s.close()

	known := rec.folder.read()
	missing := slices.Concat(missingMembers(&known, p.keep), s.unlistedDroplets(ctx, rec.cluster, p.keep))
	if err := rec.account.checkDeleted(ctx, missing); err != nil {
		return err
	}
	repair, machines, err := rec.planEtcd(ctx, s)
	if err != nil {
		return err
	}

	p.etcd = repair
	p.lost = slices.DeleteFunc(slices.Clone(p.keep), func(d cloud.Droplet) bool { return !slices.Contains(repair.Delete, d.Name) })
	p.rebuilds = repair.Action == etcdrepair.Rebuild
	if repair.Action == etcdrepair.Recover {
		p.recoverFrom = repair.Machines
	}
	if repair.Action != etcdrepair.Reject {
		return rec.checkNodeSettings(p, machines)
	}

	if mayDefer { // the firewall may be the cause, and nothing may prevent the change that restores access
		p.isStoreUnchecked = true
		return nil
	}
	if len(s.denied) > 0 {
		return rec.explainDenial(ctx, s.denied, "no droplet was created")
	}
	hasQuorum := slices.ContainsFunc(machines, func(m etcdrepair.Machine) bool { return m.State == etcdrepair.Voting })
	mayBeRebooting := repair.Obstacle == etcdrepair.NoLogin && (hasQuorum || len(s.hosts) == 0)
	if mayBeRebooting && len(p.create) == 0 { // the launch waits for them
		return nil
	}
	return etcdObstacle(repair)
}

// checkNodeSettings requires a file if no machine has a doproxy.yml to copy. The defaults could lack the site's ports.
func (rec *recovery) checkNodeSettings(p *plan, machines []etcdrepair.Machine) error {
	hasAgent := slices.ContainsFunc(machines, func(m etcdrepair.Machine) bool { return m.HasAgent })
	if hasAgent || p.rebuilds || rec.file != "" {
		return nil
	}
	return refused("etcd's data has survived, but no running load balancer has the nodes' settings; nothing was changed",
		"add the file that you launched the cluster with, or an empty one: `doproxy launch --name "+rec.cluster+" FILE`")
}

// etcdObstacle explains a plan that rejects the repair.
func etcdObstacle(p etcdrepair.Plan) error {
	const (
		replaceFix = "if one is lost for good, delete its droplet, and run this command again"
		unchanged  = "; no etcd member was changed"
	)
	at := strings.Join(p.Machines, ", ")
	switch p.Obstacle {
	case etcdrepair.NoLogin:
		return refused("launch needs every load balancer, and cannot log in to "+at+unchanged,
			"wait until it has booted, and check that --admin-from admits this machine", replaceFix)
	case etcdrepair.PoweredOff:
		return refused("launch needs every load balancer, and found "+at+" powered off"+unchanged,
			"power it on, or delete its droplet so that launch replaces it; then run this command again")
	case etcdrepair.CopiesAreOff:
		return refused("no etcd member responds, and the only intact copies of the store may be on "+at+unchanged,
			"power them on", "if they cannot boot, delete their droplets, and run this command again, with --backup FILE if you have one")
	case etcdrepair.NoCopy:
		return refused("etcd's data is missing on "+at+", and no other running load balancer has it"+unchanged,
			"power off or delete all load balancers", allLostFix)
	case etcdrepair.CutOff:
		return refused("etcd runs on "+at+", but has no quorum there"+unchanged,
			"see `journalctl -u doproxy-etcd` there, and let the load balancers reach each other's private addresses on TCP port 2380",
			"to give one up, delete its droplet, and run this command again")
	case etcdrepair.TwoClusters:
		return refused("the members on "+at+" form separate etcd clusters"+unchanged,
			"compare `etcdctl member list` on each, delete the droplets of the cluster that you give up, and run this command again")
	case etcdrepair.ForeignMajority:
		return refused("etcd has no quorum, and most of its members were not installed by launch: "+at+unchanged,
			"start those members again", "otherwise, power off all load balancers; "+allLostFix)
	}
	return refused("etcd has no quorum"+unchanged, "run this command again: it plans the recovery")
}

// startEtcd starts the stopped members that the plan names.
func (rec *recovery) startEtcd(ctx context.Context, p *plan) error {
	s := rec.connectAll(ctx, p.keep)
	defer s.close()
	return rec.startMembers(ctx, s.named(p.etcd.Machines...))
}

func (in *invocation) startMembers(ctx context.Context, hosts []etcdhost.Host) error {
	return onEachHost(hosts, func(_ int, h etcdhost.Host) error {
		in.steps.Set(etcdPlace, "starting the member on "+h.Name)
		return h.Start(ctx)
	})
}

// recoverEtcd is recoverStore for etcd. The plan may have waited for a confirmation, so it must still hold.
func (rec *recovery) recoverEtcd(ctx context.Context, p *plan) (string, error) {
	s := rec.connectAll(ctx, slices.Concat(p.keep, p.lost))
	defer s.close()

	machines, err := s.inspect(ctx)
	if err != nil {
		return "", err
	}
	if now := rec.etcdState(machines, s).Plan(); now.Action != etcdrepair.Recover {
		return "", refused("etcd's members have changed since the plan was made; nothing was deleted")
	}
	return rec.recoverMembers(ctx, s, p.recoverFrom, func() error { return rec.account.deleteLost(ctx, p.lost) })
}

// recoverMembers carries out etcdrepair.Recover, and returns the name of the only member. The others then join as new machines do.
func (in *invocation) recoverMembers(ctx context.Context, s *etcdSurvey, sources []string, deleteLost func() error) (string, error) {
	best, err := findLatestCopy(ctx, s.named(sources...))
	if err != nil {
		return "", err
	}
	if err := deleteLost(); err != nil {
		return "", err
	}

	others := slices.DeleteFunc(slices.Clone(s.hosts), func(h etcdhost.Host) bool { return h == best })
	if err := onEachHost(others, func(_ int, h etcdhost.Host) error { return h.Fence(ctx) }); err != nil {
		return "", err
	}
	if err := best.Recover(ctx); err != nil {
		return "", err
	}
	return best.Name, in.awaitQuorum(ctx, best)
}

// findLatestCopy returns the host whose database is intact and has the highest revision.
func findLatestCopy(ctx context.Context, hosts []etcdhost.Host) (best etcdhost.Host, err error) {
	var latest int64
	for _, h := range hosts {
		revision, err := h.ReadRevision(ctx)
		if err != nil {
			return best, err
		}
		if revision > latest {
			best = h
			latest = revision
		}
	}

	if latest == 0 {
		return best, refused("no running load balancer has an intact copy of etcd's data; nothing was deleted",
			"power on those that are off; if none has the data, power off all", allLostFix)
	}
	return best, nil
}
