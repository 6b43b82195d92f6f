package agent

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/controller/balancers"
	"github.com/doproxy/doproxy/internal/remote/osupdates"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/internal/traffic"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/migrate"
	"github.com/doproxy/doproxy/inventory/raft"
	"github.com/doproxy/doproxy/node"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// Store is a store that the inventory can be in.
type Store interface {
	inventory.Store
	inventory.Leaser
}

// HAProxy is the driver of this node's HAProxy; *haproxy.Sync is one.
type HAProxy interface {
	node.HAProxy
	traffic.HAProxy
	Run(ctx context.Context) error
	Status() haproxy.Status
	Reload(ctx context.Context) error
	Audit(ctx context.Context) ([]haproxy.Drift, error)
}

// Options are what an agent is made of.
type Options struct {
	Config  *config.Config
	Version string
	Logger  *slog.Logger

	// Store holds the inventory.
	Store Store
	// Raft is this node's part of the integrated store; nil if it has none.
	Raft *raft.Node
	// Membership manages the store's members and seals secrets, and Installer sets up new load balancers. If the inventory is in Raft,
	// Run sets them to Raft and SSH. They are nil with etcd: see useEtcd.
	Membership balancers.Store
	Installer  balancers.Installer
	// Stores are those between which the inventory can move, by their names in the
	// configuration; fewer than two: it cannot.
	Stores map[string]migrate.Store
	// API are the listeners of the API, at least one. HTTP is that of /healthz, /readyz
	// and /metrics; nil: they are off. Run closes them.
	API  []net.Listener
	HTTP net.Listener
	// Peer accepts queries from other nodes, which reach it at PeerAddress; nil: none. DialPeer connects to theirs; nil: over the network.
	Peer        net.Listener
	PeerAddress string
	DialPeer    peer.Dialer
	// DialPublic connects to the public address of a node, or to a reserved IP; nil: over the network.
	DialPublic func(ctx context.Context, network, address string) (net.Conn, error)
	// Units queries the status units of container droplets.
	Units container.Client
	// Certificate is what the TLS listeners among them show; nil without such listeners.
	Certificate *authority.NodeCertificate
	// Cloud sends the requests to DigitalOcean's API; nil: over the network.
	Cloud http.RoundTripper
	// Registry sends requests to container registries; nil: over the network.
	Registry http.RoundTripper
	// Webhooks sends events to the receivers of webhooks, and backups to their bucket; nil: over the network.
	Webhooks http.RoundTripper
	// Prometheus sends the autoscaler's queries; nil: over the network.
	Prometheus http.RoundTripper
	// Authority issues the certificates that clients see, and Locator finds out where their names lead; nil: over the network.
	Authority certificates.Authority
	Locator   certificates.Locator
	// Resolver looks up members; nil: the machine's.
	Resolver fleet.Resolver
	// HAProxy makes the driver of this node's HAProxy. The driver calls onStatus when its
	// status has changed and onSample with new figures, from one goroutine.
	HAProxy func(onStatus func(haproxy.Status), onSample func(haproxy.Sample)) (HAProxy, error)
	// HAProxyMetrics returns what HAProxy counts, in Prometheus' text format, to be added to the agent's metrics; nil: nothing is added.
	HAProxyMetrics func(ctx context.Context) (io.ReadCloser, error)
	// IsShuttingDown says, when the agent is to end, whether the machine and its HAProxy end too; nil: they do not.
	IsShuttingDown func(ctx context.Context) bool
	// WatchUpdates reports the updates that the operating system lacks until ctx ends; nil: they are not reported.
	WatchUpdates func(ctx context.Context, report func(osupdates.Status))
	// Now is the wall clock; nil: time.Now.
	Now func() time.Time

	opened []io.Closer // by Open, in order
}

// setDefaults fills in the parts that have a default, and those that the integrated store provides.
func (o *Options) setDefaults() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.DialPublic == nil {
		o.DialPublic = new(net.Dialer).DialContext
	}
	if o.Authority == nil {
		o.Authority = &certificates.ACME{UserAgent: "doproxy/" + o.Version}
	}
	if o.Locator == nil {
		o.Locator = certificates.Network{NameServer: o.Config.NameServer}
	}
	if o.Config.Store == config.StoreRaft {
		o.Membership = o.Raft
		o.Installer = balancers.SSHInstaller{
			Dial: (&net.Dialer{}).DialContext, Join: balancers.JoinWithToken(o.Raft.Token), Files: o.Config.NodeFiles,
		}
	}
}
