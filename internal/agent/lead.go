package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/election"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/fleet/autoscaler"
	"github.com/doproxy/doproxy/fleet/autoscaler/prometheus"
	"github.com/doproxy/doproxy/fleet/preflight"
	"github.com/doproxy/doproxy/ingress"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/controller/backup"
	"github.com/doproxy/doproxy/internal/controller/failover"
	"github.com/doproxy/doproxy/internal/controller/firewall"
	"github.com/doproxy/doproxy/internal/controller/firstrelease"
	"github.com/doproxy/doproxy/internal/controller/hangcheck"
	"github.com/doproxy/doproxy/internal/controller/hostcheck"
	"github.com/doproxy/doproxy/internal/controller/incident"
	"github.com/doproxy/doproxy/internal/controller/jobs"
	"github.com/doproxy/doproxy/internal/controller/probes"
	"github.com/doproxy/doproxy/internal/controller/project"
	"github.com/doproxy/doproxy/internal/controller/pullcheck"
	"github.com/doproxy/doproxy/internal/controller/release"
	"github.com/doproxy/doproxy/internal/controller/releasetag"
	"github.com/doproxy/doproxy/internal/controller/shift"
	"github.com/doproxy/doproxy/internal/controller/worker"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/node"
	"github.com/doproxy/doproxy/restart"
	"github.com/doproxy/doproxy/webhook"
)

// campaign runs for the leadership while the store holds records that this agent
// may act upon: one of an older version must not keep a newer one from leading, and
// nobody leads a cluster that has not begun.
func (a *agent) campaign(ctx context.Context, elector *election.Elector) error {
	wake, cancel := a.mirror.Subscribe()
	defer cancel()
	for ctx.Err() == nil {
		if s := a.mirror.State(); inventory.Untrusted(s.Err) || s.Meta == nil {
			if err := a.abstainWhileUntrusted(ctx, wake); err != nil {
				return err
			}
			continue
		}
		if err := a.campaignWhileTrusted(ctx, elector); err != nil && ctx.Err() == nil && !errors.Is(err, context.Canceled) {
			return err
		}
	}
	return ctx.Err()
}

// abstainWhileUntrusted returns when wake says that something changed.
func (a *agent) abstainWhileUntrusted(ctx context.Context, wake <-chan struct{}) error {
	abstainCtx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		defer stop()
		select {
		case <-wake:
		case <-abstainCtx.Done():
		}
	}()
	if s := a.mirror.State(); errors.Is(s.Err, inventory.ErrMoved) || s.Meta == nil {
		// So it is for every node: to hand the store's lead on would have it go round.
		<-abstainCtx.Done()
		return ctx.Err()
	}
	if err := a.abstain(abstainCtx); err != nil && abstainCtx.Err() == nil {
		return err
	}
	return ctx.Err()
}

func (a *agent) campaignWhileTrusted(ctx context.Context, elector *election.Elector) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	wake, cancel := a.mirror.Subscribe()
	defer cancel()
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-wake:
			}
			if inventory.Untrusted(a.mirror.State().Err) {
				stop()
			}
		}
	}()
	return elector.Run(ctx, a.leadWhileAble)
}

// leadWhileAble leads until the term ends, or another node is better able to call DigitalOcean.
func (a *agent) leadWhileAble(ctx context.Context, term election.Term) error {
	var handover sync.WaitGroup
	defer handover.Wait()
	ctx, resign := context.WithCancelCause(ctx)
	defer resign(nil)
	handover.Go(func() { a.handOverWithoutAPI(ctx, resign) })

	err := a.lead(ctx, term)
	if errors.Is(context.Cause(ctx), errNoAPI) {
		return errNoAPI
	}
	return err
}

// lead runs the controllers for one term, on DigitalOcean, for the cluster whose uid the
// inventory has when the term begins.
func (a *agent) lead(ctx context.Context, term election.Term) error {
	state, err := a.mirror.WaitRevision(ctx, term.Created)
	if err != nil {
		return err
	}
	if state.Meta == nil {
		return fmt.Errorf("cannot lead: %w", node.ErrNoCluster)
	}
	cloud, err := a.digitalOcean(state.Meta.UID)
	if err != nil {
		return err
	}
	if r := state.Report; r != nil {
		a.budget.RestoreLimit(r.Usage.APILimit, r.Usage.APIRemaining, r.Usage.APIReset, time.Now())
	}
	keyed := defaultKeyCloud{cloud, newKeyCache(cloud), a.mirror, a.logger}
	creator := containerCloud{firewalledCloud{keyed, a.mirror, state.Meta.UID}, a.mirror, a.secrets}
	pools := fleet.Options{
		Keys: a.keys, UID: state.Meta.UID, Batches: cloud, KeptTags: cloud, Sizes: cloud, SSHKeys: cloud,
		Cloud:    releasetag.Cloud{Droplets: creator, UID: state.Meta.UID},
		Floor:    func() map[string]int64 { return a.mirror.State().Floor },
		Settings: a.cfg.Fleet, Probe: a.prober().Probe, ProbeChange: a.prober().Probe, ReadLog: release.LogReader(a.o.Units),
		Probes: new(probes.Scheduler),
	}
	if a.cfg.NoCloud {
		pools.Cloud, pools.Sizes, pools.SSHKeys = absentCloud{cloud, a.mirror}, nil, nil
	}
	droplets, err := fleet.New(pools)
	if err != nil {
		return err
	}
	entry, err := ingress.New(ingress.Options{Keys: a.keys, UID: state.Meta.UID, Reserved: cloud, DNS: cloud, Unreported: a.unreported()})
	if err != nil {
		return err
	}
	var scopes sync.WaitGroup
	defer scopes.Wait()
	scopesCtx, stop := context.WithCancel(ctx)
	defer stop()
	defer a.metrics.autoscaler.Reset()
	sizes, err := autoscaler.New(autoscaler.Options{
		Keys: a.keys, Droplets: cloud, Metrics: a.metrics.autoscaler,
		Prometheus: prometheus.Client{Transport: a.o.Prometheus, Credentials: a.cfg.MetricsCredentials},
	})
	if err != nil {
		return err
	}
	templates, err := preflight.New(cloud)
	if err != nil {
		return err
	}
	sites, err := certificates.New(certificates.Options{
		Keys: a.keys, UID: state.Meta.UID, Sealer: a.o.Membership, Texts: cloud,
		Authority: a.o.Authority, Locator: a.o.Locator, Directory: a.defaultAuthority(),
	})
	if err != nil {
		return err
	}
	members := restart.Options{Keys: a.keys}
	if a.o.Membership != nil {
		members.Members = a.o.Membership.Members
	}
	restarts, err := restart.New(members)
	if err != nil {
		return err
	}
	webhooks, err := webhook.New(webhook.Options{Keys: a.keys, Store: a.store, Sender: a})
	if err != nil {
		return err
	}
	account, err := digitalocean.NewAccount(a.cloudOptions("")) // its scopes are optional, so watchScopes does not see its calls
	if err != nil {
		return err
	}
	controllers := []control.Controller{
		droplets, entry, sizes, templates, sites, restarts, webhooks, a.balancers(cloud),
		a.secrets.Controller(), worker.New(a.keys, a.o.Units), jobs.New(a.keys, a.o.Units), backup.New(a.backups),
		incident.NewTracker(a.keys, a.health), incident.NewHeartbeat(a.health, a.webhooks.Ping),
		project.New(account), shift.New(a.keys, pools.Probes, pools.Probe), release.New(a.keys, a.o.Units),
		fleet.NewMembersWithResolver(a.keys, account, a.o.Resolver), pullcheck.New(a.secrets, a.o.Registry),
		firstrelease.New(a.keys, pools.Probes, pools.ProbeChange),
		hangcheck.New(pools.Probes, pools.Probe), hostcheck.New(a.keys, a.prober().ProbeHost),
	}
	if !a.cfg.NoCloud { // these call DigitalOcean regardless of the configuration
		scopes.Go(func() { a.watchScopes(scopesCtx, cloud) })
		controllers = append(controllers, failover.New(cloud, members.Members), releasetag.NewSweeper(account), firewall.New(a.keys, account))
	}
	return control.Run(ctx, term, term.Created, control.Options{
		Node: a.cfg.Node, Keys: a.keys, Mirror: a.mirror, Budget: &a.budget, Journal: a.journal,
		Logger: a.logger, Metrics: a.metrics.control, Wall: a.o.Now,
	}, controllers...)
}

// defaultAuthority returns the directory of the authority that issues certificates if the settings name none. With a simulated
// DigitalOcean there is none: nobody's names lead there, and Let's Encrypt is no test server.
func (a *agent) defaultAuthority() string {
	if a.o.Cloud != nil || a.cfg.DigitalOcean.URL != config.DigitalOceanURL {
		return ""
	}
	return inventory.LetsEncrypt
}

// digitalOcean is the API for a cluster, by its uid.
func (a *agent) digitalOcean(uid string) (*digitalocean.Client, error) {
	return digitalocean.New(a.cloudOptions(uid))
}

func (a *agent) cloudOptions(uid string) digitalocean.Options {
	return digitalocean.Options{
		Token: a.token.Get, BaseURL: a.cfg.DigitalOcean.URL, Allow: a.cfg.DigitalOcean.Allow,
		Cluster: uid, UserAgent: "doproxy/" + a.version, Budget: &a.budget, Transport: a.o.Cloud,
		UserData: userDataReader(a.cfg), OnRequest: a.metrics.observeRequest, OnStall: a.noteStalledCall,
	}
}
