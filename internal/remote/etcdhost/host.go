// Package etcdhost installs and operates the etcd member of a launched load balancer over SSH.
package etcdhost

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/doproxy/doproxy/deploy"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

const (
	clientPort = 2379
	peerPort   = 2380

	dataDir  = "/var/lib/doproxy-etcd/data"
	database = dataDir + "/member/snap/db"

	// uninterrupted begins a script that runs to its end even if the connection closes.
	uninterrupted = "trap '' HUP PIPE; set -e\n"
)

// Host is a load balancer that has an etcd member, or is about to get one.
type Host struct {
	*provision.Remote
	Private netip.Addr
}

// ClientURL returns the endpoint for the agents.
func (h Host) ClientURL() string {
	return "https://" + netip.AddrPortFrom(h.Private, clientPort).String()
}

// PeerURL returns the URL for other members, which identifies this one.
func (h Host) PeerURL() string { return "https://" + netip.AddrPortFrom(h.Private, peerPort).String() }

func (h Host) run(ctx context.Context, doing, script string, input []byte) (string, error) {
	out, err := h.Run(ctx, script, bytes.NewReader(input), nil)
	if err != nil {
		return "", fmt.Errorf("%s: %s: %w", h.Name, doing, err)
	}
	return out, nil
}

// installScript masks Debian's unit, which the package would start without TLS, and restart at each upgrade.
const installScript = `set -e
script=$(cat)
if [ ! -e ` + envFile + ` ]; then
	systemctl mask --quiet etcd.service
	sh -c "$script" sh etcd-server etcd-client
fi
etcd --version`

var minorVersion = regexp.MustCompile(`etcd Version: (\d+\.\d+)`)

// Install installs the distribution's etcd without starting it, and returns its minor version, such as 3.5.
func (h Host) Install(ctx context.Context) (string, error) {
	script, err := deploy.Files.ReadFile("install-packages")
	if err != nil {
		return "", err
	}
	out, err := h.run(ctx, "installing etcd", installScript, script)
	if err != nil {
		return "", err
	}

	found := minorVersion.FindStringSubmatch(out)
	if found == nil {
		return "", fmt.Errorf("%s: `etcd --version` printed %q", h.Name, out)
	}
	return found[1], nil
}

// HasData reports whether the member has ever been part of a cluster.
func (h Host) HasData(ctx context.Context) (bool, error) {
	out, err := h.run(ctx, "looking for etcd's data", "if [ -d "+dataDir+"/member/wal ]; then echo yes; fi", nil)
	return strings.TrimSpace(out) == "yes", err
}

// CheckQuorum makes a linearizable read. A member without a quorum still lists the members and reports its status.
func (h Host) CheckQuorum(ctx context.Context) error {
	_, err := h.run(ctx, "its etcd member is down or has no quorum", etcdctl+" --command-timeout 3s get health", nil)
	return err
}

// Start starts the member unless it runs, and does not wait for a quorum.
func (h Host) Start(ctx context.Context) error {
	_, err := h.run(ctx, "starting etcd", "systemctl start doproxy-etcd", nil)
	return err
}

// Stop stops the member if it has been installed.
func (h Host) Stop(ctx context.Context) error {
	_, err := h.run(ctx, "stopping etcd", "[ ! -e "+unitFile+" ] || { systemctl daemon-reload && systemctl stop doproxy-etcd; }", nil)
	return err
}

// whileStopped begins a script that needs the database, which a running member locks.
const whileStopped = uninterrupted + "trap 'systemctl start doproxy-etcd' EXIT; systemctl stop doproxy-etcd\n"

// ReadRevision restarts a member that has no quorum, and returns the revision of its database, or 0 if it has none.
func (h Host) ReadRevision(ctx context.Context) (int64, error) {
	const script = whileStopped + "if [ -e " + database + " ]; then etcdutl snapshot status -w json " + database + "; else echo {}; fi"
	out, err := h.run(ctx, "reading etcd's database", script, nil)
	if err != nil {
		return 0, err
	}

	var status struct{ Revision int64 }
	err = json.Unmarshal([]byte(out), &status)
	return status.Revision, err
}

// recoverScript restores the member's own database as a snapshot. The new cluster ID locks out the old members. The higher revision makes
// the agents read everything again, because they may have seen changes that this member lacks.
const recoverScript = whileStopped + `. ` + envFile + `
data=` + dataDir + `
rm -rf $data.new $data.former
etcdutl snapshot restore ` + database + ` --skip-hash-check --bump-revision 1000000000 --mark-compacted --data-dir $data.new \
	--name $ETCD_NAME --initial-advertise-peer-urls $ETCD_INITIAL_ADVERTISE_PEER_URLS \
	--initial-cluster $ETCD_NAME=$ETCD_INITIAL_ADVERTISE_PEER_URLS --initial-cluster-token $(cat /proc/sys/kernel/random/uuid)
chown -R etcd: $data.new
mv $data $data.former
mv $data.new $data`

// Recover makes this member the only one of a new etcd cluster, with the data that it has.
func (h Host) Recover(ctx context.Context) error {
	_, err := h.run(ctx, "restoring etcd's database", recoverScript, nil)
	return err
}
