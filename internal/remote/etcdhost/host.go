// Package etcdhost installs and operates the etcd member of a launched load balancer over SSH.
package etcdhost

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"regexp"

	"github.com/doproxy/doproxy/deploy"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

const (
	clientPort = 2379
	peerPort   = 2380

	loopbackURL = "https://127.0.0.1:2379"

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
// A new droplet changes its machine ID after journald has started, which hides the journal until journald restarts. Installing the packages
// waits for that change, and the member starts later.
const installScript = `set -e
script=$(cat)
if [ ! -e ` + envFile + ` ]; then
	systemctl mask --quiet etcd.service
	sh -c "$script" sh etcd-server etcd-client
	systemctl restart systemd-journald || true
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

// quorumCheck makes a linearizable read. A member without a quorum still reports its status.
const quorumCheck = etcdctl + " --command-timeout 3s get health"

// CheckQuorum fails unless the member runs and has a quorum.
func (h Host) CheckQuorum(ctx context.Context) error {
	_, err := h.run(ctx, "its etcd member is down or has no quorum", quorumCheck, nil)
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

// EndBootstrap keeps a founding member from founding the cluster again if it loses its data. Most such members would form an empty store.
func (h Host) EndBootstrap(ctx context.Context) error {
	const setting = "ETCD_INITIAL_CLUSTER_STATE="
	_, err := h.run(ctx, "configuring etcd", "sed -i 's/^"+setting+"new$/"+setting+"existing/' "+envFile+" && sync "+envFile, nil)
	return err
}
