package config

import (
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Shared is what a doproxy.yml says of a cluster whose nodes are other machines than this one.
type Shared struct {
	// DigitalOcean says how the API is reached, from here too.
	DigitalOcean DigitalOcean
	// Store is the store that the file names, or empty.
	Store string
	// Pools are those to begin with.
	Pools []Pool
	// Sources has what the file sets of each pool.
	Sources Sources
	// Settings are those to begin with; zero is what the file leaves out.
	Settings inventory.Settings
	// Warnings are for the operator to read; nothing is broken.
	Warnings []string

	hasSettings bool
	path        string
	legacy      File // only the keys of the script of 2015 that an import needs
	rest        File // without pools and settings
	script      *ScriptHAProxy
	scriptErr   error
}

// LoadShared reads a doproxy.yml of another machine's cluster, and the files that its pools and settings name. What is one machine's own
// alone, such as its name and addresses, and the token do not count. An empty path is an empty file.
func LoadShared(path string) (*Shared, error) {
	if path == "" {
		return &Shared{}, nil
	}
	data, err := readBounded(path)
	if err != nil {
		return nil, &Error{File: path, Message: "cannot be read: " + err.Error()}
	}
	p := newProblems(path)
	f, _, isMapping := decodeFile(p, data)
	if err := p.err(); err != nil {
		return nil, err
	}
	if !isMapping {
		return &Shared{}, nil
	}
	for _, own := range f.ownFiles() {
		if own.value != "" {
			p.addf(own.key, "the file %s does not exist on new load balancers: omit the key, and set it on each node afterwards", show(own.value))
		}
	}
	if f.Store != StoreRaft && p.has("etcd") {
		p.addf("etcd", "launch installs its own etcd: omit this key, and add --store etcd. "+
			"For an existing etcd, see `doproxy help docs/etcd.md#use-your-own-etcd`")
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	s := &Shared{DigitalOcean: f.DigitalOcean, Store: f.Store, path: path}
	s.legacy = File{InventoryFile: f.InventoryFile, DropletOptions: f.DropletOptions}
	if slices.ContainsFunc(clusterKeys, p.has) {
		s.Sources = Sources{}
		d, err := parseWithSources(path, data, workstation(), s.Sources)
		if err != nil {
			return nil, err
		}
		s.Pools, s.Warnings = d.Pools, d.Warnings
		if d.Settings != nil {
			s.Settings, s.hasSettings = *d.Settings, true
		}
	}
	s.rest = f.Shared()
	if s.script, s.scriptErr = f.ReadScriptHAProxy(filepath.Dir(path)); s.script != nil {
		s.rest.HAProxy.Timeouts = s.rest.HAProxy.Timeouts.Or(s.script.Timeouts)
	}
	if f.Store == StoreEtcd { // see UseEtcd
		s.rest.Store = ""
	}
	s.rest.NoCloud = false // launched nodes get a token
	return s, nil
}

// readBounded reads a file or a pipe, but only enough to see that it exceeds MaxFile.
func readBounded(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, MaxFile+1))
}

// ownFiles are the keys that name files which a node cannot do without.
func (f *File) ownFiles() []struct{ key, value string } {
	var api TLS
	if f.API.TLS != nil {
		api = *f.API.TLS
	}
	return []struct{ key, value string }{
		{"haproxy.certificate", f.HAProxy.Certificate}, {"haproxy.template", f.HAProxy.Template},
		{"metrics_credentials_file", f.MetricsCredentialsFile},
		{"api.tls.cert_file", api.CertFile}, {"api.tls.key_file", api.KeyFile}, {"api.tls.client_ca_file", api.ClientCAFile},
	}
}

// UseEtcd makes etcd the only store in the result of YAML.
func (s *Shared) UseEtcd(e Etcd) {
	s.rest.Store = StoreEtcd
	s.rest.Etcd = e
	s.rest.Raft = Raft{}
}

// HasSettings says whether the file has limits or an ingress.
func (s *Shared) HasSettings() bool { return s.hasSettings }

// WithoutCluster returns the file without its pools and settings, except for the reserved IPs.
func (s *Shared) WithoutCluster() *Shared {
	bare := &Shared{DigitalOcean: s.DigitalOcean, rest: s.rest}
	bare.Settings.Ingress.ReservedIPs = s.Settings.Ingress.ReservedIPs
	return bare
}

// YAML writes the file for the first node. It pins reservedIPs, and sshKeys become the default for pools unless the file sets one.
func (s *Shared) YAML(sshKeys []string, reservedIPs ...netip.Addr) ([]byte, error) {
	var settings *inventory.Settings
	if s.hasSettings || len(reservedIPs)+len(sshKeys)+len(s.Settings.Ingress.ReservedIPs) > 0 {
		settings = new(s.Settings)
		settings.LoadBalancers = nil // launch sets it once all nodes have joined
		settings.Ingress = settings.Ingress.WithPinnedIPs(reservedIPs...)
		if len(sshKeys) > 0 {
			settings.Defaults = settings.Defaults.Or(&inventory.Defaults{SSHKeys: sshKeys})
		}
	}
	cluster, err := FormatDocument(s.poolsWithSizes(), settings, "")
	if err != nil {
		return nil, err
	}
	own, err := s.rest.YAML()
	if err != nil {
		return nil, err
	}
	const none = "{}\n"
	out := comment("Settings shared by all nodes of this cluster. Written by `doproxy launch`.")
	for _, part := range [][]byte{own, cluster} {
		if string(part) != none {
			out = append(out, part...)
		}
	}
	return out, nil
}

// poolsWithSizes writes out the size of each pool that is meant to start empty. The formatted file has neither a min of 0 nor the script's
// keys, so the first node would reject such a pool.
func (s *Shared) poolsWithSizes() []Pool {
	pools := slices.Clone(s.Pools)
	for i := range pools {
		if p := &pools[i]; p.Desired == 0 && s.Sources.AllowsEmpty(p.Name) {
			p.DesiredSet = true
		}
	}
	return pools
}

// Ports returns the TCP ports at which clients come, sorted: those of haproxy.bind and haproxy.bind_tls, and of pools that have their own.
func (s *Shared) Ports() []int {
	binds := slices.Concat(s.rest.HAProxy.Bind, s.rest.HAProxy.BindTLS)
	if s.rest.HAProxy.Bind == nil {
		binds = append(binds, ":80")
	}
	if s.rest.HAProxy.BindTLS == nil {
		binds = append(binds, ":443")
	}
	var ports []int
	for _, bind := range binds {
		if port, err := strconv.Atoi(bind[strings.LastIndex(bind, ":")+1:]); err == nil {
			ports = append(ports, port)
		}
	}
	for i := range s.Pools {
		if port := int(s.Pools[i].Backend.TCPPort); port > 0 {
			ports = append(ports, port)
		}
	}
	return lists.Set(ports)
}

// Template returns what all pools have in common of region and VPC, as far as they do.
func (s *Shared) Template() (t inventory.Template) {
	pools := slices.DeleteFunc(slices.Clone(s.Pools), func(p Pool) bool {
		followsNodes := p.Template.Region == "" && p.Template.VPC == "" && len(p.Template.Variants) == 0
		return p.Members != nil || followsNodes
	})
	for i := range pools {
		region, vpc := pools[i].Template.Region, pools[i].Template.VPC
		if i == 0 {
			t.Region, t.VPC = region, vpc
		}
		if region != t.Region {
			return inventory.Template{}
		}
		if vpc != t.VPC {
			t.VPC = ""
		}
	}
	return t
}
