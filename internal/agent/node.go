package agent

import (
	"context"
	"errors"
	"net/url"
	"os"
	"text/template"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/traffic"
	"github.com/doproxy/doproxy/node"
)

// nodeParts are this node's side of the cluster.
type nodeParts struct {
	haproxy   HAProxy
	reporter  *node.Reporter
	balancer  *node.Balancer
	requests  *node.Requests
	registrar *node.Registrar
	local     *node.Local
	traffic   *traffic.Collector
	routes    *node.RouteCheck // nil where HAProxy is none
	// certificates are nil where HAProxy is none.
	certificates *node.Certificates
	yielder      *node.Yielder // nil where HAProxy is none
}

func (a *agent) newNode() (*nodeParts, error) {
	cfg, self := a.cfg.HAProxy, identity(a.cfg, a.version)
	if err := a.joinPeers(&self); err != nil {
		return nil, err
	}
	if cfg.Mode == config.Systemd {
		cfg.Global.SocketUID = os.Geteuid() // HAProxy's master is root, this agent need not be
	}
	if cfg.Global.MemoryMiB == 0 {
		cfg.Global.MemoryMiB = machineMemoryMiB()
	}
	base := haproxy.Config{
		Global: cfg.Global, Binds: cfg.Binds, Timeouts: cfg.Timeouts, Node: self.Name, Region: self.Region, File: cfg.ConfigFile,
		TLSAddresses: cfg.TLSAddresses,
	}
	n := &nodeParts{reporter: node.NewReporter(node.ReporterOptions{
		Self: self, Keys: a.keys, Mirror: a.mirror, Store: a.store, Leaser: a.store, TTL: a.cfg.NodeTTL, CheckTimeout: cfg.Timeouts.Check,
		Journal: a.journal, Logger: a.logger, Now: a.o.Now,
	})}
	sampled := make(chan struct{}, 1)
	onSample := func(s haproxy.Sample) {
		n.reporter.SetSample(s)
		select {
		case sampled <- struct{}{}:
		default:
		}
	}
	var err error
	if n.haproxy, err = a.o.HAProxy(n.reporter.SetStatus, onSample); err != nil {
		return nil, err
	}
	n.traffic = a.newTraffic(n, sampled)
	former, err := node.FindFormer(node.FormerOptions{
		Node: self.Name, Droplets: a.cfg.Inventory, InventoryFile: a.cfg.InventoryFile, SettingsFile: a.cfg.File,
		Base: base, ConfigFile: cfg.ConfigFile, OwnTemplate: cfg.Template != "",
		Mirror: a.mirror, IsPrepared: a.bootstrap.isDone, IsGone: a.isGone, Logger: a.logger, Now: a.o.Now,
	})
	if err != nil {
		return nil, err
	}
	n.balancer = node.NewBalancer(node.BalancerOptions{
		Node: self.Name, Base: base, ConfigFile: cfg.ConfigFile, SavedFile: a.cfg.SavedInventoryFile(), Former: former,
		HAProxy: n.haproxy, Mirror: a.mirror, Reporter: n.reporter, Journal: a.journal, Logger: a.logger, Now: a.o.Now,
	})
	n.requests = node.NewRequests(node.RequestsOptions{
		Node: self.Name, Mirror: a.mirror, Reporter: n.reporter, HAProxy: n.haproxy, Logger: a.logger, Now: a.o.Now,
	})
	if routed, ok := n.haproxy.(node.RoutedHAProxy); ok {
		n.routes = node.NewRouteCheck(node.RouteCheckOptions{
			Node: self.Name, Binds: cfg.Binds, HAProxy: routed, Mirror: a.mirror, Reporter: n.reporter, Logger: a.logger, Now: a.o.Now,
		})
		n.reporter.SetRoutes(n.routes)
	}
	if certified, ok := n.haproxy.(node.CertifiedHAProxy); ok {
		n.certificates = node.NewCertificates(node.CertificatesOptions{
			HAProxy: certified, Mirror: a.mirror, Reporter: n.reporter, Logger: a.logger, Unsealer: a.o.Membership,
		})
	}
	if yielding, ok := n.haproxy.(node.YieldingHAProxy); ok {
		n.yielder = &node.Yielder{Node: self.Name, Mirror: a.mirror, HAProxy: yielding, Logger: a.logger}
	}
	n.registrar = node.NewRegistrar(node.RegistrarOptions{
		Self: self, Keys: a.keys, Mirror: a.mirror, Store: a.store, Journal: a.journal, Reporter: n.reporter, FindRegion: a.findRegion,
		Logger: a.logger, Now: a.o.Now,
	})
	n.local = &node.Local{
		Node: self.Name, Base: base, ConfigFile: cfg.ConfigFile, Template: templateOf(cfg), Mirror: a.mirror, HAProxy: n.haproxy,
	}
	return n, nil
}

// prober returns the sender of probes for rollouts and shifts. It reaches applications over the same network as their status units.
func (a *agent) prober() node.Prober {
	base := haproxy.Config{Region: a.cfg.Advertise.Region, Binds: a.cfg.HAProxy.Binds, Timeouts: a.cfg.HAProxy.Timeouts}
	return node.Prober{Node: a.cfg.Node, Base: base, Dial: a.o.Units.Dial, ReportsClientErrors: true}
}

// identity returns what the configuration says about the node itself.
func identity(cfg *config.Config, version string) node.Identity {
	self := node.Identity{
		Name: cfg.Node, Version: version, Supervisor: cfg.Supervisor, Droplet: cfg.Advertise.Droplet,
		PublicIPv4: cfg.Advertise.PublicIPv4, PublicIPv6: cfg.Advertise.PublicIPv6, PrivateIPv4: cfg.Advertise.PrivateIPv4,
		Region: cfg.Advertise.Region, SSHHostKey: sshHostKey(cfg), NeverLead: cfg.NeverLead, NoCloud: cfg.NoCloud,
		Store: cfg.Store, LaunchedAs: cfg.LaunchedEtcd(),
	}
	for _, bind := range cfg.HAProxy.Binds {
		scheme := "http"
		if bind.Certificate != "" {
			scheme = "https"
		}
		self.URLs = append(self.URLs, (&url.URL{Scheme: scheme, Host: bind.Address}).String())
	}
	return self
}

// templateOf returns what reads the template of HAProxy's configuration.
func templateOf(cfg config.HAProxy) func() (*template.Template, error) {
	if cfg.Template != "" {
		return haproxy.TemplateFile(cfg.Template)
	}
	return func() (*template.Template, error) { return haproxy.ParseTemplate(haproxy.DefaultTemplate()) }
}

// isGone says whether DigitalOcean knows no such droplet. No answer is no.
func (a *agent) isGone(ctx context.Context, id int64) bool {
	_, err := a.getDroplet(ctx, id)
	return errors.Is(err, cloud.ErrNotFound)
}

// findRegion returns where DigitalOcean has this node's droplet.
func (a *agent) findRegion(ctx context.Context) (string, error) {
	d, err := a.getDroplet(ctx, a.cfg.Advertise.Droplet)
	return d.Region, err
}

// getDroplet asks DigitalOcean for a droplet, which need not be one of the cluster's.
func (a *agent) getDroplet(ctx context.Context, id int64) (cloud.Droplet, error) {
	meta := a.mirror.State().Meta
	if meta == nil {
		return cloud.Droplet{}, node.ErrNoCluster
	}
	api, err := a.digitalOcean(meta.UID)
	if err != nil {
		return cloud.Droplet{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, maxRetry)
	defer cancel()
	return api.Get(ctx, id)
}
