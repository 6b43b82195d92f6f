package launch

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	nodeConfig = "/etc/doproxy/doproxy.yml"
	// restartMark exists while an agent has not read its new endpoints, so that an interrupted run still restarts it.
	restartMark = "/run/doproxy-launch-restart"
)

// settings returns the etcd section of the nodes' doproxy.yml.
func (c *etcdCluster) settings() config.Etcd {
	e := config.Etcd{LaunchedAs: c.cluster, CAFile: etcdhost.CAFile, CertFile: etcdhost.CertFile, KeyFile: etcdhost.KeyFile}
	for _, h := range c.hosts {
		e.Endpoints = append(e.Endpoints, h.ClientURL())
	}
	slices.Sort(e.Endpoints)
	return e
}

// resumeOnEtcd sets up the first agent of a cluster whose data has outlived all its agents, on a machine that had only joined etcd.
func (l *launcher) resumeOnEtcd(ctx context.Context, all *remotes) (*provision.Remote, error) {
	first := all.ready[0]
	l.shared = l.shared.WithoutCluster() // the store has the pools and settings
	if err := l.found(ctx, first); err != nil {
		l.steps.Failed(first.Name, explain(err))
		return nil, fmt.Errorf("%s: %w", first.Name, err)
	}

	s := statusOf(ctx, first)
	if s.GetUid() != l.folder.read().UID {
		return nil, fmt.Errorf("%s is set up but does not report its cluster", first.Name)
	}
	all.statuses[first.Name] = s
	return first, nil
}

// forgetLostNodes deletes the records of the load balancers whose droplets are gone. A successor would inherit a drain with the name.
func (l *launcher) forgetLostNodes(ctx context.Context, member *provision.Remote) error {
	if !l.hasEtcd {
		return nil
	}
	hasAgent := map[string]bool{}
	for _, h := range l.etcd.hosts {
		hasAgent[h.Name] = !isUnconfigured(ctx, h.Remote)
	}

	return l.insist(ctx, func() error { // a new etcd leader renews the lease of a lost node too
		for _, n := range statusOf(ctx, member).GetNodes() {
			name := path.Base(n.GetName())
			if !provision.IsMachine(l.cluster, name) || hasAgent[name] {
				continue
			}
			if _, err := call(ctx, member, (*client.Client).DeleteNode, &pb.DeleteNodeRequest{Name: n.GetName()}, client.Changing); err != nil {
				return fmt.Errorf("deleting the record of the lost %s: %w", name, err)
			}
		}
		return nil
	})
}

// joinOnEtcd sets up a machine with a member's node settings and DigitalOcean token, as `setup --join` does on Raft.
func (l *launcher) joinOnEtcd(ctx context.Context, r, member *provision.Remote) error {
	f, token, err := readNodeSettings(ctx, member)
	if err != nil {
		return err
	}
	shared := f.Shared()
	shared.Etcd = l.etcd.settings()
	text, err := shared.YAML()
	if err != nil {
		return err
	}

	settings := api.SettingsFromProto(cmp.Or(statusOf(ctx, member).GetSettings(), &pb.Settings{}))
	args := provision.ReservedFlags(settings.Ingress.ReservedIPs)
	if l.folder.machine(r.Name).IsReady && !isUnconfigured(ctx, r) { // only its agent is down, and its own settings stay
		return r.SetUpWithToken(ctx, token, args, l.progressOf(r.Name))
	}
	return l.setUpWith(ctx, r, token, args, text)
}

// readNodeSettings returns a node's doproxy.yml and its current DigitalOcean token, which may have fewer scopes than that of launch.
func readNodeSettings(ctx context.Context, r *provision.Remote) (*config.File, string, error) {
	text, err := r.ReadFile(ctx, nodeConfig)
	if err != nil {
		return nil, "", err
	}
	f, err := config.Decode(r.Name+":"+nodeConfig, text)
	if err != nil {
		return nil, "", err
	}

	configured, err := r.ReadFile(ctx, f.TokenFile)
	if err != nil {
		return nil, "", err
	}
	rotation, err := r.ReadFile(ctx, agent.RotatedTokenPath(cmp.Or(f.StateDir, "/var/lib/doproxy")))
	chain := inventory.CloudToken{Rotations: [][]byte{rotation}}
	return f, chain.Resolve(cmp.Or(f.Token.Reveal(), secret.TokenIn(configured))), err
}

// updateEndpoints gives each agent the current members, one agent at a time, unless the agents learn them from etcd.
func (l *launcher) updateEndpoints(ctx context.Context, member *provision.Remote) error {
	if !l.hasEtcd {
		return nil
	}
	if isOutdated, err := l.etcd.hasOutdatedNode(ctx, member); err != nil || !isOutdated {
		return err
	}

	for _, h := range l.etcd.hosts {
		err := writeEndpoints(ctx, h.Remote, l.etcd.settings().Endpoints)
		if err == nil {
			err = l.restartIfMarked(ctx, h.Remote)
		}
		if err != nil {
			l.steps.Failed(h.Name, explain(err))
			return fmt.Errorf("%s: updating etcd.endpoints: %w", h.Name, err)
		}
	}
	return nil
}

// replaceConfig replaces doproxy.yml if the given number of bytes has arrived, and the agent would start with them.
const replaceConfig = `set -e
file=` + nodeConfig + `
trap 'rm -f $file.new' EXIT
cp -p $file $file.new
cat >$file.new
[ $(wc -c <$file.new) = %d ]
doproxy agent --check --config $file.new
echo yes >` + restartMark + `
mv $file.new $file`

func writeEndpoints(ctx context.Context, r *provision.Remote, endpoints []string) error {
	before, err := r.ReadFile(ctx, nodeConfig)
	if err != nil {
		return err
	}
	after, err := config.WithEtcdEndpoints(before, endpoints)
	if err != nil || bytes.Equal(before, after) {
		return err
	}
	_, err = r.Run(ctx, fmt.Sprintf(replaceConfig, len(after)), bytes.NewReader(after), nil)
	return err
}

// restartIfMarked uses a rolling restart, which waits for the agent, and never overlaps with another one or with an upgrade.
func (l *launcher) restartIfMarked(ctx context.Context, r *provision.Remote) error {
	mark, err := r.ReadFile(ctx, restartMark)
	if err != nil || len(mark) == 0 {
		return err
	}

	l.steps.Set(r.Name, "restarting its agent with the new etcd endpoints")
	if err := l.insist(ctx, func() error {
		_, err := r.Run(ctx, "doproxy --context local node restart --yes "+r.Name+" && rm -f "+restartMark, nil, nil)
		return err
	}); err != nil {
		return err
	}
	l.steps.Done(r.Name, "serves")
	return nil
}
