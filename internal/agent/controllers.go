package agent

import (
	"cmp"
	"context"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/fleet/autoscaler"
	"github.com/doproxy/doproxy/fleet/autoscaler/prometheus"
	"github.com/doproxy/doproxy/fleet/preflight"
	"github.com/doproxy/doproxy/ingress"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/controller/backup"
	"github.com/doproxy/doproxy/internal/controller/failover"
	"github.com/doproxy/doproxy/internal/controller/firewall"
	"github.com/doproxy/doproxy/internal/controller/hangcheck"
	"github.com/doproxy/doproxy/internal/controller/hostcheck"
	"github.com/doproxy/doproxy/internal/controller/incident"
	"github.com/doproxy/doproxy/internal/controller/jobs"
	"github.com/doproxy/doproxy/internal/controller/probes"
	"github.com/doproxy/doproxy/internal/controller/project"
	"github.com/doproxy/doproxy/internal/controller/pullcheck"
	"github.com/doproxy/doproxy/internal/controller/release"
	"github.com/doproxy/doproxy/internal/controller/releasetag"
	"github.com/doproxy/doproxy/internal/controller/trials"
	"github.com/doproxy/doproxy/internal/controller/worker"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/restart"
	"github.com/doproxy/doproxy/webhook"
)

// leader holds what the controllers of one term share.
type leader struct {
	agent   *agent
	uid     string
	client  *digitalocean.Client
	account *digitalocean.Account // its scopes are optional, so watchScopes does not see its calls
	probes  *probes.Scheduler
	members func(context.Context) (inventory.Membership, error) // of the store; nil with etcd
	resign  context.CancelCauseFunc                             // ends the term
}

func (a *agent) newLeader(uid string) (*leader, error) {
	client, err := a.digitalOcean(uid)
	if err != nil {
		return nil, err
	}
	account, err := digitalocean.NewAccount(a.cloudOptions(""))
	if err != nil {
		return nil, err
	}

	l := &leader{agent: a, uid: uid, client: client, account: account, probes: new(probes.Scheduler)}
	if a.o.Membership != nil {
		l.members = a.o.Membership.Members
	}
	return l, nil
}

// controllers returns every controller that a leader runs.
func (l *leader) controllers() ([]control.Controller, error) {
	a, prober := l.agent, l.agent.prober()

	var all controllerList
	all.add(fleet.New(l.fleetOptions()))
	all.add(ingress.New(ingress.Options{
		Keys: a.keys, UID: l.uid, Reserved: l.client, DNS: l.client, Unreported: a.unreported(), ServesClients: a.uplink.ServesClients,
	}))
	all.add(autoscaler.New(l.autoscalerOptions()))
	all.add(preflight.New(l.client))
	all.add(certificates.New(l.certificateOptions()))
	all.add(restart.New(restart.Options{Keys: a.keys, Members: l.members}))
	all.add(webhook.New(webhook.Options{Keys: a.keys, Store: a.store, Sender: a}))
	if all.err != nil {
		return nil, all.err
	}

	all.controllers = append(all.controllers,
		a.balancers(l.client, l.resign),
		a.secrets.Controller(),
		worker.New(a.keys, a.o.Units),
		jobs.New(a.keys, a.o.Units),
		backup.New(a.backups),
		incident.NewTracker(a.keys, a.health),
		incident.NewHeartbeat(a.health, a.webhooks.Ping),
		project.New(l.account),
		release.New(a.keys, a.o.Units),
		fleet.NewMembersWithResolver(a.keys, l.account, a.o.Resolver),
		pullcheck.New(a.secrets, a.o.Registry),
		trials.New(a.keys, l.probes, prober.Probe),
		hangcheck.New(l.probes, prober.Probe),
		hostcheck.New(a.keys, prober.ProbeHost),
	)
	if a.cfg.NoCloud {
		return all.controllers, nil
	}

	// These call DigitalOcean regardless of the configuration.
	return append(all.controllers,
		failover.New(l.client, l.members),
		releasetag.NewSweeper(l.account),
		firewall.New(a.keys, l.account),
	), nil
}

// controllerList collects the results of constructors that can fail.
type controllerList struct {
	controllers []control.Controller
	err         error // the first
}

func (list *controllerList) add(c control.Controller, err error) {
	list.controllers = append(list.controllers, c)
	list.err = cmp.Or(list.err, err)
}

func (l *leader) fleetOptions() fleet.Options {
	a, prober := l.agent, l.agent.prober()
	o := fleet.Options{
		Keys: a.keys, UID: l.uid, Settings: a.cfg.Fleet,
		Cloud: l.createPipeline(), Batches: l.client, KeptTags: l.client, Sizes: l.client, SSHKeys: l.client,
		Probes: l.probes, Probe: prober.Probe, ProbeChange: prober.Probe, ReadLog: release.LogReader(a.o.Units),
		Floor: func() map[string]int64 { return a.mirror.State().Floor },
	}
	if a.cfg.NoCloud {
		o.Cloud = absentCloud{Droplets: l.client, mirror: a.mirror}
		o.Sizes = nil
		o.SSHKeys = nil
	}
	return o
}

// createPipeline returns DigitalOcean's droplets behind the steps that complete a create request. Each adds something that is not part of
// the stored template, and so replaces no droplet when it changes. A request passes them from the last to the first.
func (l *leader) createPipeline() cloud.Droplets {
	a := l.agent
	withSSHKeys := defaultKeyCloud{Client: l.client, keys: newKeyCache(l.client), mirror: a.mirror, logger: a.logger}
	withFirewallTag := firewalledCloud{Droplets: withSSHKeys, mirror: a.mirror, uid: l.uid}
	withUserData := containerCloud{Droplets: withFirewallTag, mirror: a.mirror, secrets: a.secrets}
	withReleaseTag := releasetag.Cloud{Droplets: withUserData, UID: l.uid}
	return withReleaseTag
}

func (l *leader) autoscalerOptions() autoscaler.Options {
	a := l.agent
	return autoscaler.Options{
		Keys: a.keys, Droplets: l.client, Metrics: a.metrics.autoscaler,
		Prometheus: prometheus.Client{Transport: a.o.Prometheus, Credentials: a.cfg.MetricsCredentials},
	}
}

func (l *leader) certificateOptions() certificates.Options {
	a := l.agent
	return certificates.Options{
		Keys: a.keys, UID: l.uid, Sealer: a.o.Membership, Texts: l.client,
		Authority: a.o.Authority, Locator: a.o.Locator, Directory: a.defaultAuthority(),
	}
}

// defaultAuthority returns the ACME directory to use if the settings name none. With a simulated DigitalOcean there is none, because no
// public DNS name points at the cluster, and tests must not call Let's Encrypt.
func (a *agent) defaultAuthority() string {
	if a.o.Cloud != nil || a.cfg.DigitalOcean.URL != config.DigitalOceanURL {
		return ""
	}
	return inventory.LetsEncrypt
}
