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
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/controller/backup"
	"github.com/doproxy/doproxy/internal/controller/incident"
	"github.com/doproxy/doproxy/internal/controller/uplink"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/node"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/webhook"
)

// ErrRestart says that the agent ended in order to be started again.
var ErrRestart = errors.New("exiting for a requested restart")

// Run is one agent's life: until ctx ends, or until a part fails that the agent
// cannot be without, or, with ErrRestart, until a request restarts it. HAProxy runs on after it.
func Run(ctx context.Context, o Options) error {
	o.setDefaults()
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
	saved, err := inventory.LoadState(o.Config.SavedInventoryFile())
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
		{"request source", func(ctx context.Context) error { return n.reporter.WatchRequestSource(ctx, n.haproxy) }},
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
		{"etcd members", a.followEtcdMembers},
		{"size", a.keepSizeRecorded},
		{"voters", a.watchVoters},
		{"certificates", func(ctx context.Context) error { return api.KeepCertificates(ctx, a.hosts()) }},
		{"results", api.RecordResults},
		{"api", func(ctx context.Context) error { return api.Serve(ctx, a.o.API...) }},
		{"readiness", notifyReady},
	}, nil
}

// beginStore begins the integrated store of a node that is to have one of its own.
func (a *agent) beginStore(ctx context.Context) error {
	if a.storeAdmin == nil {
		return nil
	}
	return a.storeAdmin.beginOwn(ctx)
}
