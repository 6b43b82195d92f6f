// Package agent puts a node together: the inventory's mirror, HAProxy, the
// node's report, the election and what its winner does, and the API.
//
// Open builds what a node has by its configuration file, and Run runs it. A test
// gives Run parts of its own, so that several agents run in one process.
package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/election"
	electionraft "github.com/doproxy/doproxy/election/raft"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/ingress"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/controller/backup"
	"github.com/doproxy/doproxy/internal/controller/balancers"
	"github.com/doproxy/doproxy/internal/controller/incident"
	"github.com/doproxy/doproxy/internal/controller/uplink"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/remote/osupdates"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/internal/traffic"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/migrate"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/inventory/raft"
	"github.com/doproxy/doproxy/node"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/audit"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/webhook"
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
	// Run sets them to Raft and SSH. They are nil with etcd.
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

// ErrRestart says that the agent ended in order to be started again.
var ErrRestart = errors.New("exiting for a requested restart")

// Run is one agent's life: until ctx ends, or until a part fails that the agent
// cannot be without, or, with ErrRestart, until a request restarts it. HAProxy runs on after it.
func Run(ctx context.Context, o Options) error {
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
		o.Installer = balancers.SSHInstaller{Dial: (&net.Dialer{}).DialContext, JoinToken: o.Raft.Token, Files: o.Config.NodeFiles}
	}
	a, err := newAgent(o)
	if err != nil {
		return err
	}
	parts, err := a.parts()
	if err != nil {
		return err
	}
	asked := ctx
	ctx, end := context.WithCancelCause(context.WithoutCancel(asked))
	defer end(nil)
	defer context.AfterFunc(asked, func() {
		a.handOver(ctx)
		end(context.Cause(asked))
	})()
	err = runParts(ctx, a.logger, append(parts, part{"restart", func(ctx context.Context) error {
		err := a.reporter.AwaitRestart(ctx)
		if err == nil {
			end(ErrRestart)
		}
		return err
	}}))
	if errors.Is(context.Cause(ctx), ErrRestart) {
		return errors.Join(ErrRestart, err)
	}
	return err
}

// handOverWithin bounds how long a machine that shuts down waits for others to take its addresses.
const handOverWithin = 5 * time.Second

// handOver has other nodes take this one's addresses before its HAProxy ends, if the machine shuts down.
func (a *agent) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverWithin)
	defer cancel()
	if a.o.IsShuttingDown == nil || !a.o.IsShuttingDown(ctx) {
		return
	}
	a.logger.Info("the machine is shutting down: moving its addresses to other nodes")
	a.reporter.Leave(ctx)
}

// agent is what the parts of one agent share.
type agent struct {
	o       Options
	cfg     *config.Config
	version string
	logger  *slog.Logger

	store      *inventory.WriteMonitor
	keys       inventory.Keys
	mirror     *mirror.Mirror
	journal    *inventory.Journal
	bootstrap  *bootstrap
	token      *cloudToken
	secrets    *secrets.Keeper
	started    time.Time
	reporter   *node.Reporter
	storeAdmin *storeAdmin // nil without an integrated store
	metrics    *metrics
	budget     cloud.Budget // of calls that this process made
	webhooks   *webhook.Client
	health     incident.Sources
	peers      *peer.Network
	statistics pb.StatisticsServiceServer

	switchover switchover
	readOnly   readOnlyOutage
	// successor mirrors the store that the inventory has moved to. It is nil without a migration.
	successor atomic.Pointer[mirror.Mirror]
	revoked   *revocationList

	uplink *uplink.Monitor
	// nextHandover belongs to the current term.
	nextHandover time.Time

	backups      backup.Options
	auditArchive *backup.AuditArchive
}

// newAgent gives the mirror the inventory of the last run, so that this node serves
// before, and without, the store.
func newAgent(o Options) (*agent, error) {
	keys := inventory.KeysOf(o.Config.Cluster)
	store := inventory.NewWriteMonitor(o.Store, o.Store, keys, o.Logger)
	a := &agent{
		o: o, cfg: o.Config, version: o.Version, logger: o.Logger,
		store: store, keys: keys, metrics: newMetrics(), started: timing.Stamp(o.Now()),
		mirror:   mirror.New(store, keys, o.Logger),
		journal:  inventory.NewJournal(store, store, keys, o.Logger),
		webhooks: webhook.NewClient(o.Config.Cluster, "doproxy/"+o.Version, o.Webhooks),
	}
	saved, err := inventory.LoadState(savedPath(o.Config))
	if err := checkClusterName(o.Config, err == nil); err != nil {
		return nil, err
	}
	switch {
	case err == nil:
		a.mirror.Preset(saved)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%w: move the file away to start from the store alone", err)
	}
	a.revoked = loadRevocations(a.cfg.StateDir, a.logger)
	a.token = &cloudToken{mirror: a.mirror, token: savedToken(a.cfg)}
	a.secrets = secrets.NewKeeper(a.keys, a.o.Membership, a.token.current)
	a.bootstrap = &bootstrap{
		cfg: a.cfg, store: store, keys: keys, mirror: a.mirror, journal: a.journal, cloud: a.digitalOcean, logger: a.logger, now: o.Now,
		known: a.mirror.State(), retry: make(chan struct{}, 1),
	}
	if o.Raft != nil {
		a.storeAdmin = &storeAdmin{
			store: o.Raft, cfg: a.cfg, mirror: a.mirror, bootstrap: a.bootstrap, account: account{a.digitalOcean}, logger: a.logger,
		}
	}
	return a, nil
}

// savedPath is the file of the node's last inventory.
func savedPath(cfg *config.Config) string { return filepath.Join(cfg.StateDir, "inventory.json") }

// parts builds the agent's parts, in the order in which they start.
func (a *agent) parts() ([]part, error) {
	n, err := a.newNode()
	if err != nil {
		return nil, err
	}
	a.reporter = n.reporter
	a.uplink = a.newUplink(n)
	a.reporter.SetCloudFingerprint(inventory.CloudFingerprint(savedToken(a.cfg)))
	elector, err := a.newElector()
	if err != nil {
		return nil, err
	}
	trail := a.newTrail(n.reporter)
	api, err := a.newServer(n.local, trail)
	if err != nil {
		return nil, err
	}
	a.metrics.register(a.mirror, a.store, n.haproxy, api.StandingConditions)
	a.health = incident.Sources{Problems: api.Problems, Conditions: api.StandingConditions, StoreProblem: a.storeProblem}
	a.bootstrap.pools = api
	a.wireBackups(api)
	browsers := a.newPage(api)
	return []part{
		{"mirror", a.mirror.Run},
		{"writes", a.store.Run},
		{"store", a.beginStore},
		{"switchover", a.watchSwitchover},
		{"read-only store", a.watchReadOnly},
		{"successor", a.watchSuccessor},
		{"haproxy", after(n.balancer.Ready(), n.haproxy.Run)},
		{"balancer", n.balancer.Run},
		{"requests", after(n.balancer.Ready(), n.requests.Run)},
		{"routes", after(n.balancer.Ready(), n.routes.Run)},
		{"site certificates", after(n.balancer.Ready(), n.certificates.Run)},
		{"yield", after(n.balancer.Ready(), n.yielder.Run)},
		{"traffic", n.traffic.Run},
		{"peers", a.servePeers},
		{"watchdog", a.newWatchdog(n.haproxy).Run},
		{"uplink", a.watchUplink},
		{"restarting peers", a.newRestartWatch(n).Run},
		{"incidents", a.newLedger().Run},
		{"journal", a.journal.Run},
		{"revocations", a.keepRevocations},
		{"bootstrap", a.bootstrap.run},
		{"configuration", func(ctx context.Context) error { return a.watchConfig(ctx, n.reporter) }},
		{"program", func(ctx context.Context) error { return a.watchProgram(ctx, n.reporter) }},
		{"OS updates", a.watchUpdates},
		{"DigitalOcean token", a.watchToken},
		{"membership", n.registrar.Run},
		{"report", n.reporter.Run},
		{"audit log", trail.Run},
		{"http", func(ctx context.Context) error { return a.serveHTTP(ctx, n.haproxy, api, browsers) }},
		{"page", browsers.Run},
		{"election", func(ctx context.Context) error { return a.runForLeader(ctx, elector) }},
		{"abstention", a.yieldOtherStore},
		{"expiry", func(ctx context.Context) error { return a.watchExpiry(ctx, n.reporter) }},
		{"etcd", func(ctx context.Context) error { return a.watchEtcd(ctx, n.reporter) }},
		{"size", a.keepSizeRecorded},
		{"voters", a.watchVoters},
		{"certificates", func(ctx context.Context) error { return api.KeepCertificates(ctx, a.hosts()) }},
		{"results", api.RecordResults},
		{"api", func(ctx context.Context) error { return api.Serve(ctx, a.o.API...) }},
		{"readiness", notifyReady},
	}, nil
}

func (a *agent) newElector() (*election.Elector, error) {
	candidate := election.Options{
		Store: a.store, Leaser: a.store, Keys: a.keys, ID: a.cfg.Node, TTL: a.cfg.LeaseTTL,
		Logger: a.logger, OnChange: a.metrics.setLeading, Delay: a.delayCampaign,
	}
	if a.cfg.Store == config.StoreRaft {
		candidate.Mandate = electionraft.Mandate(a.o.Raft)
	}
	return election.New(candidate)
}

// beginStore begins the integrated store of a node that is to have one of its own.
func (a *agent) beginStore(ctx context.Context) error {
	if a.storeAdmin == nil {
		return nil
	}
	return a.storeAdmin.beginOwn(ctx)
}

// runForLeader campaigns, unless this node must not lead.
func (a *agent) runForLeader(ctx context.Context, elector *election.Elector) error {
	if a.cfg.NeverLead {
		return a.abstain(ctx)
	}
	return a.campaign(ctx, elector)
}

// abstain has the store choose another leader for as long as ctx lasts.
func (a *agent) abstain(ctx context.Context) error {
	if a.cfg.Store != config.StoreRaft {
		<-ctx.Done()
		return ctx.Err()
	}
	return electionraft.Abstain(ctx, a.o.Raft)
}

// yieldOtherStore keeps this node from leading an integrated store that it does not use
// yet: an agent that does is to lead it.
func (a *agent) yieldOtherStore(ctx context.Context) error {
	if a.o.Raft == nil || a.cfg.Store == config.StoreRaft {
		return nil
	}
	return electionraft.Abstain(ctx, a.o.Raft)
}

// newTrail returns this node's audit trail.
func (a *agent) newTrail(reporter *node.Reporter) *audit.Trail {
	c := a.cfg.Audit
	trail := audit.New(audit.Options{
		Node: a.cfg.Node, Path: c.File, MaxSize: int64(c.MaxSizeMiB) << 20, Files: c.Files, Syslog: c.Syslog,
		Store: a.store, Keys: a.keys, Journal: a.journal, Logger: a.logger, Registerer: a.metrics.registry,
		Droplet:       a.cfg.Advertise.Droplet,
		IsNewMember:   a.o.Raft != nil && a.cfg.Store == config.StoreRaft && a.o.Raft.IsVacant(),
		SetConditions: func(all ...inventory.Condition) { reporter.SetConditions(node.SourceAuditTrail, all...) },
	})
	if a.o.Raft != nil {
		a.o.Raft.OnAccess(func(attempt raft.AccessAttempt) { trail.Record(accessEntry(attempt)) })
	}
	return trail
}

// accessEntry is what the audit trail has of somebody who wants to be a member of the store.
func accessEntry(a raft.AccessAttempt) audit.Entry {
	e := audit.Entry{Address: a.Address, Method: "Store.Connect", Target: "members/" + a.Member, Outcome: audit.OutcomeOK}
	switch {
	case a.IsJoin:
		e.Method = "Store.Join"
	case a.IsConfiguration:
		e.Method, e.Target = "Store.GetConfiguration", ""
	}
	if a.Err != nil {
		e.Outcome, e.Error = "PERMISSION_DENIED", a.Err.Error()
	}
	return e
}

func (a *agent) newServer(local server.Local, trail *audit.Trail) (*server.Server, error) {
	service := server.Options{
		Cluster: a.cfg.Cluster, Node: a.cfg.Node, Store: a.store, Leaser: a.store, Keys: a.keys,
		Mirror: a.mirror, Journal: a.journal, Local: local, Logger: a.logger, Target: ingress.Target,
		StoreName: a.cfg.Store, Conditions: a.conditions, Webhooks: a, Trail: trail, Quotas: a.metrics.quotas,
		Roles: a.cfg.API.Roles, Worker: a.cfg.HAProxy.Global.User, Statistics: a.statistics, Registry: a.o.Registry,
		PageURL: a.pageURL(), Certificate: a.o.Certificate, OnAuthorities: a.reporter.SetAuthorities, Sealer: a.o.Membership,
		Secrets: a.secrets, Units: a.o.Units, CredentialState: a.credentialState,
		VerifyConditions: condition.With(condition.FailsVerify),
	}
	if len(a.cfg.Token) > 0 {
		service.Account, service.Preflight = account{a.digitalOcean}, a.preflight
		service.CloudTokens = a
	}
	if a.storeAdmin != nil {
		service.StoreAdmin = a.storeAdmin
	}
	if store := a.etcdStore(); store != nil && a.cfg.Store == config.StoreEtcd {
		service.EtcdStatus = store.Status
	}
	if len(a.o.Stores) > 1 {
		service.Migrator = &migrator{keys: a.keys, stores: a.o.Stores}
	}
	return server.New(service)
}

// conditions returns what this node knows, and the leader may not.
func (a *agent) conditions() []inventory.Condition {
	return append(a.storeConditions(), a.accessConditions()...)
}

// accessConditions reports client certificates that may do everything because they are older than roles.
func (a *agent) accessConditions() []inventory.Condition {
	state, security := a.mirror.State(), a.cfg.API.TLS
	if security == nil || security.ClientCAFile == "" || !a.cfg.API.Roles.LackCertificates(state) {
		return nil
	}
	return []inventory.Condition{{
		Key: string(condition.AccessCertificatesWithoutRoles) + "/" + a.cfg.Node, Type: condition.AccessCertificatesWithoutRoles,
		Node: a.cfg.Node, Since: a.started,
		Message: "every client certificate from the CA in " + security.ClientCAFile + " has full access, because no certificate roles " +
			"are configured",
		Fix: "assign roles in api.roles of doproxy.yml, such as `certificate:alice: operator`, or `certificate:*: admin` for all",
	}}
}

// storeConditions returns what this node cannot write into the store: that the store
// takes no changes. While it cannot be read either, that is what a status says instead.
func (a *agent) storeConditions() []inventory.Condition {
	since, err := a.store.Failure()
	if err == nil || a.mirror.State().Err != nil {
		return nil
	}
	return []inventory.Condition{{
		Key: string(condition.StoreReadOnly), Type: condition.StoreReadOnly, Node: a.cfg.Node, Since: timing.Stamp(since),
		Message: fmt.Sprintf("the store is read-only: changes are rejected, scaling is suspended, the nodes' reports are stale, "+
			"and reserved IPs and DNS records cannot fail over: %v", err),
		Fix: "see `doproxy help docs/troubleshooting.md#the-store-is-read-only`",
	}}
}
