package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// A managed cluster has the setting load_balancers, and its leader creates the nodes. launch then creates none: it restores the quorum if
// necessary, passes its flags on, and waits.

// readSettings finds out whether the cluster is managed. If so, its settings replace the recorded ones as the defaults of the flags.
func (pl *planner) readSettings(ctx context.Context, q *request, account *observed) {
	known, tagged := pl.folder.read(), account.tagged
	if known.IsRebuilding || len(tagged) == 0 {
		return
	}
	var stored *inventory.LoadBalancers
	member, s := pl.ssh.anyMember(ctx, tagged)
	if member != nil {
		defer member.Close()
		if account.firewall(q.name) == nil && s.GetSettings().GetFirewalls().GetManaged() {
			pl.addPoolPorts(s.GetPools(), account.firewalls)
		}
		stored = api.SettingsFromProto(cmp.Or(s.GetSettings(), &pb.Settings{})).LoadBalancers
	} else if known.IsManaged {
		stored = known.LoadBalancers
	}
	if stored == nil && !pl.hasEtcd {
		return
	}
	if isLeftToLeader := stored.IsEnabled() && (!pl.hasEtcd || pl.canLeaderWork(ctx, member, s, tagged)); !isLeftToLeader {
		pl.followSettings(q, stored, s, tagged)
		return
	}
	w, t := pl.spec, &pl.template
	w.stored, w.flags = stored, inventory.LoadBalancers{Count: q.nodes, Size: q.size, Image: q.image}
	if !slices.Equal(q.sshKeys, known.SSHKeys) {
		w.flags.SSHKeys = q.sshKeys
	}
	next := w.flags.Or(stored)
	w.nodes, t.Size, t.Image = next.Count, cmp.Or(next.Size, t.Size), cmp.Or(next.Image, t.Image)
}

// settingsChanges describes what the flags change in a managed cluster, or returns "".
func (w *spec) settingsChanges() string {
	before, after := &inventory.Settings{LoadBalancers: w.stored}, &inventory.Settings{LoadBalancers: w.flags.Or(w.stored)}
	return api.DescribeChanges(api.SettingsChanges(nil, before, after))
}

// writeSettings stores the fields of load_balancers that are set. The others keep their values.
func (l *launcher) writeSettings(ctx context.Context, member *provision.Remote, settings *inventory.LoadBalancers) error {
	fields := api.SettingsToProto(nil, &inventory.Settings{LoadBalancers: settings}, true).GetLoadBalancers()
	stored, err := updateSetting(ctx, member, "load_balancers", &pb.Settings{LoadBalancers: fields})
	if err != nil {
		return fmt.Errorf("setting load_balancers: %w", err)
	}
	return l.folder.change(func(r *record) { r.LoadBalancers, r.IsManaged = api.SettingsFromProto(stored).LoadBalancers, true })
}

// isHandedOver reports whether an earlier run has stored load_balancers.
func (l *launcher) isHandedOver() bool {
	known := l.folder.read()
	return known.LoadBalancers == nil || known.IsManaged && !l.rebuilds
}

// handOver makes a new or rebuilt cluster a managed one. It comes after the joins, so that launch and the leader never both create nodes.
func (l *launcher) handOver(ctx context.Context, member *provision.Remote) error {
	if l.isHandedOver() {
		return nil
	}
	known, t := l.folder.read(), &l.template
	settings := *known.LoadBalancers
	settings.Count, settings.Region, settings.Size, settings.Image = known.Nodes, t.Region, t.Size, t.Image
	settings.SSHKeys = l.keysToStore()
	if l.hasEtcd {
		return l.writeEtcdSettings(ctx, member, &settings)
	}
	return l.writeSettings(ctx, member, &settings)
}

// storeLoginKey gives a cluster that an older version has launched the key for its future load balancers, as a new cluster has it.
func (l *launcher) storeLoginKey(ctx context.Context, member *provision.Remote) error {
	s := statusOf(ctx, member)
	hasKey := len(s.GetSettings().GetLoadBalancers().GetSshKeys())+len(s.GetSettings().GetDefaults().GetSshKeys()) > 0
	if s == nil || hasKey || l.folder.read().IsDiscovered { // a granted key must stay revocable
		return nil
	}
	_, err := updateSetting(ctx, member, "defaults.ssh_keys", &pb.Settings{Defaults: &pb.Defaults{SshKeys: l.template.SSHKeys}})
	switch {
	case err == nil:
		l.steps.Done("SSH key", "stored in defaults.ssh_keys, for new droplets")
	case client.ReasonOf(err) != api.ReasonVersionSkew:
		return fmt.Errorf("setting defaults.ssh_keys: %w", err)
	}
	return nil
}

// carryOutManaged is the rest of carryOut for a managed cluster.
func (l *launcher) carryOutManaged(ctx context.Context) (out *outcome, err error) {
	err = l.withMember(ctx, func(member *provision.Remote) error {
		if err := l.rejoinAll(ctx, member); err != nil {
			return err
		}
		if l.settingsChanges() != "" {
			if err := l.writeSettings(ctx, member, &l.flags); err != nil {
				return err
			}
		}
		return l.local.keepAccess(ctx, member, l.rebuilds) // already now, to look into whatever blocks the leader
	})
	if err == nil {
		err = l.awaitLeader(ctx)
	}
	if err != nil {
		return nil, err
	}
	err = l.withMember(ctx, func(member *provision.Remote) (err error) {
		if err = l.local.keepAccess(ctx, member, l.rebuilds); err == nil {
			out, err = l.finish(ctx, member)
		}
		return err
	})
	return out, err
}

// rejoinAll brings back the survivors that a recovery has left out.
func (l *launcher) rejoinAll(ctx context.Context, member *provision.Remote) error {
	for _, name := range l.machineNames() {
		if !l.folder.machine(name).MustRejoin {
			continue
		}
		r, err := l.ssh.connectMachine(ctx, name)
		if err == nil {
			err = l.join(ctx, r, member)
			r.Close()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		l.steps.Done(name, "serves")
	}
	return nil
}

// withMember calls use with a connection to a current member of the cluster.
func (l *launcher) withMember(ctx context.Context, use func(*provision.Remote) error) error {
	for deadline := time.Now().Add(l.reach); time.Now().Before(deadline); {
		tagged, err := l.account.syncMachines(ctx)
		if err != nil {
			return err
		}
		for _, d := range slices.Backward(tagged) { // the newest is the least likely to be replaced
			member, _ := l.ssh.anyMember(ctx, []cloud.Droplet{d})
			if member == nil {
				continue
			}
			if hasLeader(ctx, member) && !l.folder.machine(d.Name).MustRejoin {
				err := use(member)
				member.Close()
				return err
			}
			member.Close()
		}
		if err := l.pause(ctx); err != nil {
			return err
		}
	}
	return refused("no reachable load balancer has a leader", silentFix, noLeaderFix)
}

// awaitLeader follows the leader until the load balancers match the settings. The node that it asks may be replaced meanwhile.
func (l *launcher) awaitLeader(ctx context.Context) error {
	const place = "load balancers"
	for isConfirmed := false; ; {
		var hasSucceeded bool
		err := l.withMember(ctx, func(member *provision.Remote) (err error) {
			hasSucceeded, err = followOperation(ctx, member, "settings.load_balancers", l.progressOf(place))
			return err
		})
		if lost, ok := errors.AsType[*client.Error](err); err != nil && (!ok || lost.Code() != codes.Unavailable) {
			l.steps.Failed(place, explain(err))
			return err
		}
		if _, err := l.account.syncMachines(ctx); err != nil {
			return err
		}
		// A node that has just been deleted counts as serving until its report expires.
		if hasSucceeded && (isConfirmed || len(l.machineNames()) >= l.nodes) {
			l.steps.Done(place, strings.Join(l.machineNames(), ", "))
			return nil
		}
		isConfirmed = hasSucceeded
		if err := sleep(ctx, 10*l.poll); err != nil {
			return err
		}
	}
}
