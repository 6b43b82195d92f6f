package launch

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// etcdSurvey is what the load balancers of a launched etcd show.
type etcdSurvey struct {
	// hosts are those that launch has logged in to. others cannot be inspected, so their state is fixed.
	hosts  []etcdhost.Host
	others []etcdrepair.Machine
	denied []string // those of the others that reject the SSH key

	hasBackup bool
}

// connectAll logs in to the load balancers that may run a member. The caller closes the survey.
func (rec *recovery) connectAll(ctx context.Context, droplets []cloud.Droplet) *etcdSurvey {
	remotes := make([]*provision.Remote, len(droplets))
	errs := make([]error, len(droplets))
	var all sync.WaitGroup
	for i, d := range droplets {
		if m := rec.folder.machine(d.Name); stateWithoutLogin(d, m) == etcdrepair.Unreachable && m.Address != "" {
			all.Go(func() {
				remotes[i], errs[i] = provision.Connect(ctx, rec.ssh.dial, d.Name, m.Address, rec.ssh.login, m.HostKey)
			})
		}
	}
	all.Wait()

	s := &etcdSurvey{hasBackup: rec.hasBackup}
	for i, d := range droplets {
		h := etcdhost.Host{Remote: remotes[i], Private: d.PrivateIPv4}
		if h.Remote != nil {
			s.hosts = append(s.hosts, h)
			continue
		}
		state := stateWithoutLogin(d, rec.folder.machine(d.Name))
		s.others = append(s.others, etcdrepair.Machine{Name: d.Name, PeerURL: h.PeerURL(), State: state})
		if provision.IsLoginDenied(errs[i]) {
			s.denied = append(s.denied, d.Name)
		}
	}
	return s
}

// stateWithoutLogin returns what DigitalOcean and the record say of a machine.
func stateWithoutLogin(d cloud.Droplet, m machineRecord) etcdrepair.State {
	if isOff(d) {
		return etcdrepair.Off
	}
	if isNeverEntered := m.FirstKey != "" && !m.IsReady; isNeverEntered {
		return etcdrepair.WithoutData
	}
	return etcdrepair.Unreachable
}

func (s *etcdSurvey) close() {
	for _, h := range s.hosts {
		h.Close()
	}
}

// named returns the hosts that a plan names.
func (s *etcdSurvey) named(names ...string) []etcdhost.Host {
	return slices.DeleteFunc(slices.Clone(s.hosts), func(h etcdhost.Host) bool { return !slices.Contains(names, h.Name) })
}

// inspect returns the current state of all machines.
func (s *etcdSurvey) inspect(ctx context.Context) ([]etcdrepair.Machine, error) {
	found := make([]etcdrepair.Machine, len(s.hosts))
	err := onEachHost(s.hosts, func(i int, h etcdhost.Host) (err error) {
		found[i], err = h.Inspect(ctx)
		found[i].HasAgent = !isUnconfigured(ctx, h.Remote)
		return err
	})
	return slices.Concat(found, s.others), err
}

// unlistedDroplets returns the droplets of the nodes that the agents know, and that are not among the cluster's droplets.
func (s *etcdSurvey) unlistedDroplets(ctx context.Context, cluster string, droplets []cloud.Droplet) (unlisted []int64) {
	for _, h := range s.hosts {
		for _, node := range statusOf(ctx, h.Remote).GetNodes() {
			id := node.GetDropletId()
			isBalancer := id != 0 && provision.IsMachine(cluster, path.Base(node.GetName()))
			if isBalancer && !slices.Contains(ids(droplets), id) {
				unlisted = append(unlisted, id)
			}
		}
	}
	return unlisted
}

func (in *invocation) etcdState(machines []etcdrepair.Machine, s *etcdSurvey) etcdrepair.Cluster {
	isOwnName := func(name string) bool { return provision.IsMachine(in.cluster, name) }
	return etcdrepair.Cluster{Machines: machines, IsOwnName: isOwnName, HasBackup: s.hasBackup}
}

// planEtcd returns the next stage of the repair, and the machines' states. It gives members that may be starting some time.
func (in *invocation) planEtcd(ctx context.Context, s *etcdSurvey) (etcdrepair.Plan, []etcdrepair.Machine, error) {
	deadline := time.Now().Add(in.settle / 4)
	for isFirst := true; ; isFirst = false {
		machines, err := s.inspect(ctx)
		if err != nil {
			return etcdrepair.Plan{}, nil, err
		}
		p := in.etcdState(machines, s).Plan()
		if !p.IsTentative || time.Now().After(deadline) {
			return p, machines, nil
		}

		if isFirst {
			in.announce(etcdPlace, fmt.Sprintf("waiting up to %v for etcd's members to vote (%s)", in.settle/4, describeMembers(machines)))
		}
		if err := in.pause(ctx); err != nil {
			return etcdrepair.Plan{}, nil, err
		}
	}
}

// describeMembers names the state of each machine that does not vote.
func describeMembers(machines []etcdrepair.Machine) string {
	var parts []string
	for _, m := range machines {
		if m.State != etcdrepair.Voting {
			parts = append(parts, m.Name+": "+string(m.State))
		}
	}
	return strings.Join(parts, ", ")
}
