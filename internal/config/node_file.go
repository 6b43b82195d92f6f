package config

import (
	"net"
	"net/netip"
	"reflect"
	"slices"
)

// Shared returns the part of a file that another node of the same cluster begins with. It lacks what is this node's own, the token, and
// what the cluster keeps itself: pools, limits and ingress.
func (f File) Shared() File {
	shared := File{
		Cluster: f.Cluster, DigitalOcean: f.DigitalOcean, Store: f.Store, Etcd: f.Etcd, Raft: f.Raft, API: f.API, Audit: f.Audit,
		StateDir: f.StateDir, UserDataDir: f.UserDataDir, MetricsCredentialsFile: f.MetricsCredentialsFile, NameServer: f.NameServer,
		LeaseTTL: f.LeaseTTL, NodeTTL: f.NodeTTL, HAProxy: f.HAProxy, Fleet: f.Fleet, NoCloud: f.NoCloud,
	}
	shared.Raft.Address, shared.Raft.Listen = "", ""
	for _, addresses := range []*[]string{&shared.API.Listen, &shared.HAProxy.Bind, &shared.HAProxy.BindTLS} {
		if slices.ContainsFunc(*addresses, isOneMachines) {
			*addresses = nil
		}
	}
	return shared
}

// KeysMissingFrom returns the keys of f that have no effect on a node whose file was made from f.Shared(). It omits the token, the
// cluster's keys and inventory_file, which are stored elsewhere.
func (f File) KeysMissingFrom(node File) (keys []string) {
	for _, k := range []struct {
		key         string
		given, kept any
	}{
		{"node", f.Node, node.Node},
		{"token_file", f.TokenFile, node.TokenFile},
		{"never_lead", f.NeverLead, node.NeverLead},
		{"raft.address", f.Raft.Address, node.Raft.Address},
		{"raft.listen", f.Raft.Listen, node.Raft.Listen},
		{"api.listen", f.API.Listen, node.API.Listen},
		{"api.tls", f.API.TLS, node.API.TLS},
		{"haproxy.bind", f.HAProxy.Bind, node.HAProxy.Bind},
		{"haproxy.bind_tls", f.HAProxy.BindTLS, node.HAProxy.BindTLS},
		{"advertise", f.Advertise, node.Advertise},
		{"haproxy_cfg_path", f.HAProxyCfgPath, node.HAProxyCfgPath},
		{"haproxy_cfg_file", f.HAProxyCfgFile, node.HAProxyCfgFile},
		{"haproxy_template_file", f.HAProxyTemplateFile, node.HAProxyTemplateFile},
	} {
		if !reflect.ValueOf(k.given).IsZero() && !reflect.DeepEqual(k.given, k.kept) {
			keys = append(keys, k.key)
		}
	}
	return keys
}

// isOneMachines says that an address to listen on is that of a single machine.
func isOneMachines(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	a, err := netip.ParseAddr(host)
	return err == nil && !a.IsUnspecified() && !a.IsLoopback()
}
