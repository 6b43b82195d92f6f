package launch

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// discover reconstructs the record of a cluster that was launched from another machine. That needs an SSH key and the published host keys
// of the running load balancers or, if none runs, a backup. The record is saved only once the plan is accepted.
func (pl *planner) discover(ctx context.Context, q *request, s *observed) error {
	r := record{UID: s.markedUID(q.name), IsDiscovered: true, SSHKeys: q.sshKeys, Machines: map[string]*machineRecord{}}
	if pl.folder.isKnown() || r.UID == "" {
		return nil
	}
	droplets := slices.DeleteFunc(slices.Clone(s.tagged), func(d cloud.Droplet) bool { return !provision.IsMachine(q.name, d.Name) })
	running := slices.DeleteFunc(slices.Clone(droplets), isOff)
	hasLogin := len(q.sshKeys) > 0 || pl.folder.hasLoginKey()
	if len(running) > 0 && !hasLogin {
		return nil
	}
	if unpublished := slices.DeleteFunc(slices.Clone(running), isPublished); len(unpublished) > 0 {
		if _, hasEtcd := s.tags[etcdMarker(q.name, r.UID)]; hasEtcd && len(unpublished) < len(running) {
			return pl.explainForeignMachines(unpublished, len(running))
		}
		return nil
	}
	for _, d := range running {
		r.Machines[d.Name] = publishedMachine(d)
	}
	if len(r.Machines) == 0 && pl.backup == nil {
		return nil
	}
	pooled, err := pl.account.Tagged(ctx, cloud.ClusterTag(r.UID))
	if err != nil {
		return err
	}
	for _, ip := range s.markedAddresses(q.name) {
		r.ReservedIP, r.Region = ip.Address, ip.Region
	}
	if pl.backup != nil && pl.backup.settings.LoadBalancers != nil {
		r.Region = cmp.Or(r.Region, pl.backup.settings.LoadBalancers.Region)
	}
	for _, d := range slices.Concat(droplets, pooled) {
		if r.Region = cmp.Or(r.Region, d.Region); d.Region == r.Region {
			r.VPC = cmp.Or(r.VPC, d.VPC)
		}
	}
	pl.folder.record = r
	return pl.chooseTemplate(q)
}

func isPublished(d cloud.Droplet) bool { return provision.HostKeyOf(d) != "" }

// checkOwnMachines rejects load balancers whose host keys only another workstation has, because its launch did not finish.
func (pl *planner) checkOwnMachines(p *plan) error {
	if pl.stored != nil { // the leader finishes its own
		return nil
	}
	running := slices.DeleteFunc(slices.Clone(p.keep), isOff)
	foreign := slices.DeleteFunc(slices.Clone(running), func(d cloud.Droplet) bool {
		m := pl.folder.machine(d.Name)
		isUnconfirmed := m.Droplet == 0 && m.FirstKey != "" // the response to its create was lost
		return m.Droplet == d.ID || isUnconfirmed
	})
	if len(foreign) == 0 {
		return nil
	}
	return pl.explainForeignMachines(foreign, len(running))
}

// explainForeignMachines returns the error about those of the running load balancers that another workstation has created.
func (pl *planner) explainForeignMachines(foreign []cloud.Droplet, running int) error {
	list := strings.Join(names(foreign), ", ")
	f := refused("another workstation began to set up "+list+", and only that one has the SSH host key; nothing was changed",
		"run `doproxy launch --name "+pl.cluster+"` there to resume, or copy that workstation's directory of the cluster to "+pl.folder.path)
	if len(foreign) < running { // otherwise they may have the only copies of the store
		f.Fix = append(f.Fix, "if that is not possible, delete the droplet "+list+", and run this command again")
	}
	return f
}

// publishedMachine returns the record of a load balancer whose tags have its host key.
func publishedMachine(d cloud.Droplet) *machineRecord {
	return &machineRecord{Requested: d.Created, Droplet: d.ID, Address: d.PublicIPv4.String(), HostKey: provision.HostKeyOf(d), IsReady: true}
}

// publishHostKeys tags the load balancers that launch created as the leader tags its own, so that other machines can authenticate them.
func (a *resources) publishHostKeys(ctx context.Context) error {
	tagged, err := a.syncMachines(ctx)
	for _, d := range tagged {
		if m := a.folder.machine(d.Name); err == nil && m.Droplet == d.ID && m.IsReady && provision.HostKeyOf(d) == "" {
			err = a.repeat(ctx, func() error { return a.TagDroplet(ctx, d.ID, provision.HostKeyTag(a.cluster, m.HostKey)) })
		}
	}
	return err
}
