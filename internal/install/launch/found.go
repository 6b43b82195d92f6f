package launch

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/netip"

	"github.com/doproxy/doproxy/internal/remote/provision"
)

// found has the first machine begin the cluster.
func (l *launcher) found(ctx context.Context, r *provision.Remote) error {
	if err := l.checkClusterToken(); err != nil { // the plan cannot know that a repair on etcd finds no agent
		return err
	}

	var addresses []netip.Addr
	if address := l.folder.read().ReservedIP; address.IsValid() {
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

// setUpWith is setUp with the text of a doproxy.yml.
func (l *launcher) setUpWith(ctx context.Context, r *provision.Remote, token, args string, text []byte) error {
	file := "/run/doproxy-launch-" + rand.Text() // of this run alone: what another one left behind may still be at work
	if _, err := r.Run(ctx, "umask 077 && cat >"+file, bytes.NewReader(text), nil); err != nil {
		return fmt.Errorf("copying the configuration: %w", err)
	}
	return l.setUp(ctx, r, token, args+" "+file+"; code=$?; rm -f "+file+"; exit $code")
}
