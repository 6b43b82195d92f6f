package config

import (
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/fleet/autoscaler/prometheus"
	"github.com/doproxy/doproxy/internal/model/loopback"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

func (r *resolver) config() *Config {
	r.checkDeclared()
	f := resolved(r, *r.file)
	c := &Config{
		Cluster: f.Cluster, Node: r.node(), NeverLead: f.NeverLead, NoCloud: f.NoCloud, StateDir: f.StateDir, UserDataDir: f.UserDataDir,
		LeaseTTL: f.LeaseTTL, NodeTTL: f.NodeTTL, Advertise: f.Advertise, Fleet: r.fleet(),
	}
	if name, ok := r.env(SupervisorVariable); ok {
		c.Supervisor = name
	}
	c.Token, c.TokenFrom = r.token()
	c.DigitalOcean = r.digitalOcean()
	c.Store, c.Etcd, c.Raft = r.store()
	c.API = r.api()
	c.Audit = resolved(r, f.Audit)
	c.Audit.File = or(c.Audit.File, filepath.Join(c.StateDir, "audit.log"))
	c.HAProxy = r.haproxy(c.StateDir)
	r.checkRoles(&c.API, c.HAProxy.User)
	c.MetricsCredentials = r.metricsCredentials()
	c.NameServer = r.nameServer()
	c.Pools = r.pools()
	c.Settings = r.settings()
	c.InventoryFile, c.Inventory = r.oldInventory()
	return c
}

// node is the node's name.
func (r *resolver) node() string {
	if r.file.Node != "" {
		return r.file.Node
	}
	host, err := r.hostname()
	name, _, _ := strings.Cut(strings.ToLower(host), ".")
	if err != nil || inventory.ValidName(name) != nil {
		r.addf("node", "is not set, and the hostname %s is not a valid node name: set node to 1 to 40 characters (a-z, 0-9, inner hyphens)",
			show(host))
	}
	return name
}

func (r *resolver) metricsCredentials() prometheus.Credentials {
	const key = "metrics_credentials_file"
	name := r.file.MetricsCredentialsFile
	if name == "" {
		return nil
	}
	text, ok := r.secretText(key, name)
	if !ok {
		return nil
	}
	known, err := prometheus.ParseCredentials(text)
	if err != nil {
		r.addf(key, "%s: %v", show(r.path(name)), err)
	}
	return known
}

// nameServer returns the address of the DNS server to ask, with its port.
func (r *resolver) nameServer() string {
	name := r.file.NameServer
	if name == "" {
		return ""
	}
	if a, err := netip.ParseAddr(name); err == nil {
		return netip.AddrPortFrom(a, 53).String()
	}
	if _, err := netip.ParseAddrPort(name); err != nil {
		r.addf("name_server", "%s is not a DNS server address: use a value such as 1.1.1.1 or 10.0.0.2:5353", show(name))
	}
	return name
}

// token is the first of DOPROXY_TOKEN, the file's, and DIGITALOCEAN_TOKEN:
// that variable is many programs', so one left over in the environment must
// not replace what the file says.
func (r *resolver) token() (Secret, string) {
	f := r.file
	if f.NoCloud {
		if err := f.CheckNoCloud(); err != nil {
			r.addf("no_cloud", "%v", err)
		}
		return "", ""
	}
	if f.Token != "" {
		if !tokenPattern.MatchString(f.Token.Reveal()) {
			r.addf("token", "the value is not a DigitalOcean token: paste one from %s", tokensPage)
		}
		if info, err := r.stat(r.problems.file); err == nil && info.Mode().Perm()&0o004 != 0 {
			r.warnf("token", "the file can be read by every user of this machine: run chmod o= %s, or move the token to a token_file",
				r.problems.file)
		}
		if f.TokenFile != "" {
			r.addf("token_file", "%s conflicts with token: set only one", show(f.TokenFile))
		}
	}
	if t, ok := r.variable("DOPROXY_TOKEN"); ok {
		return t, "environment variable DOPROXY_TOKEN"
	}
	if f.TokenFile != "" {
		t, ok := r.secretFile("token_file", f.TokenFile)
		t = Secret(secret.TokenIn([]byte(t.Reveal())))
		if ok && !tokenPattern.MatchString(t.Reveal()) {
			r.addf("token_file", "%s does not contain a DigitalOcean token: paste one from %s", show(r.path(f.TokenFile)), tokensPage)
		}
		return t, "token_file " + r.path(f.TokenFile)
	}
	if f.Token != "" || r.has("token") || r.has("token_file") {
		return f.Token, "token"
	}
	if t, ok := r.variable("DIGITALOCEAN_TOKEN"); ok {
		return t, "environment variable DIGITALOCEAN_TOKEN"
	}
	if !f.NeverLead && !r.isMeant("token") && !r.isMeant("token_file") {
		r.addAt(0, "", "there is no DigitalOcean token: set token_file (or token, or the environment variable DIGITALOCEAN_TOKEN), or set "+
			"no_cloud to run without DigitalOcean, or never_lead if other nodes have a token")
	}
	return "", ""
}

const tokensPage = "https://cloud.digitalocean.com/account/api/tokens"

// variable is a token from the environment; an empty one is none.
func (r *resolver) variable(name string) (Secret, bool) {
	v, ok := r.env(name)
	if !ok || v == "" {
		return "", false
	}
	if strings.HasPrefix(v, "doproxy_") {
		r.addAt(0, "", "the environment variable "+name+" contains a doproxy API token: set it to a DigitalOcean token; the CLI reads API "+
			"tokens from DOPROXY_API_TOKEN")
	} else if !tokenPattern.MatchString(v) {
		r.addAt(0, "", "the environment variable "+name+" does not contain a DigitalOcean token: set it to one, or unset it")
	}
	return Secret(v), true
}

func (r *resolver) digitalOcean() DigitalOcean {
	const key = "digitalocean.url"
	d := resolved(r, r.file.DigitalOcean)
	u := r.url(key, d.URL, DigitalOceanURL)
	if u == nil {
		return d
	}
	if u.Scheme == "http" && !loopback.IsHost(u.Hostname()) {
		r.warnf(key, "%s sends the token unencrypted: use https", show(d.URL))
	}
	d.URL = strings.TrimSuffix(u.String(), "/") + "/"
	d.Allow = nil
	for _, network := range r.file.DigitalOcean.Allow {
		d.Allow = append(d.Allow, network.Masked())
	}
	return d
}

// url checks an http or https URL; nil after an error.
func (r *resolver) url(key, raw, example string) *url.URL {
	u, err := url.Parse(raw)
	switch {
	case err == nil && u.User != nil:
		r.addf(key, "the URL contains a user name or password: remove them")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.RawQuery != "" || u.Fragment != "":
		r.addf(key, "%s is not a valid URL for this key: use one such as %s", show(raw), example)
	default:
		return u
	}
	return nil
}

// pair checks that a certificate and its key come together.
func (r *resolver) pair(certKey, cert, keyKey, key string) {
	if cert != "" && key == "" {
		r.addf(certKey, "%s has no key: set %s", show(cert), keyKey)
	}
	if cert == "" && key != "" {
		r.addf(keyKey, "%s has no certificate: set %s", show(key), certKey)
	}
}

func (r *resolver) fleet() fleet.Settings {
	f := r.file.Fleet.WithDefaults()
	atLeast := func(key string, value time.Duration, otherKey string, other time.Duration) {
		if value < other {
			r.addf(key, "%s is less than %s (%s): use at least that value", api.FormatDuration(value), otherKey, api.FormatDuration(other))
		}
	}
	atLeast("fleet.poll_interval_idle", f.PollIdle, "fleet.poll_interval", f.PollBusy)
	atLeast("fleet.backoff_max", f.RetryMax, "fleet.backoff_min", f.RetryMin)
	return f
}
