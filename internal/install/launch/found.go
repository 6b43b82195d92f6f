package launch

import (
	"context"
	"net/netip"

	"github.com/doproxy/doproxy/internal/remote/provision"
)

// found has the first machine begin the cluster.
func (l *launcher) found(ctx context.Context, r *provision.Remote) error {
	if err := l.checkClusterToken(); err != nil { // the plan cannot know that a repair on etcd finds no agent
		return err
	}

	var addresses []netip.Addr
	if address := l.folder.read().ReservedIP; address.IsValid() && l.backup == nil { // a backup has the current addresses
		addresses = append(addresses, address)
	}
	shared := *l.shared
	if !l.rebuilds { // a rebuilt cluster gets its setting from the backup
		shared.Settings.Firewalls = l.firewallSettings()
	}
	if l.hasEtcd {
		shared.UseEtcd(l.etcd.settings())
	}
	text, err := shared.YAML(l.template.SSHKeys, addresses...)
	if err != nil {
		return err
	}
	return l.setUpWith(ctx, r, l.token, " --api", text)
}

// setUpWith runs `doproxy setup` with the text of a doproxy.yml, on a machine that needs no join token.
func (l *launcher) setUpWith(ctx context.Context, r *provision.Remote, token, args string, text []byte) error {
	if err := r.SetUpWith(ctx, text, token, args, l.progressOf(r.Name)); err != nil {
		return err
	}
	return l.folder.changeMachine(r.Name, func(m *machineRecord) { m.IsReady = true })
}
