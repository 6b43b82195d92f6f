package config

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/internal/model/loopback"
)

// store resolves which store is used, and each that is configured.
func (r *resolver) store() (kind string, etcd *Etcd, raft *Raft) {
	kind = r.file.Store
	switch {
	case kind != "":
	case r.has("etcd"):
		kind = StoreEtcd
	default:
		kind = StoreRaft
	}
	if kind == StoreEtcd || r.has("etcd") {
		e := r.etcd()
		etcd = &e
	}
	if kind == StoreRaft || r.has("raft") {
		raft = r.raft()
		raft.Unnamed = r.file.Store == "" && !r.has("raft")
	}
	return kind, etcd, raft
}

// LaunchedEtcd returns etcd.launched_as, which is empty unless `doproxy launch` installed etcd on this node.
func (c *Config) LaunchedEtcd() string {
	if c.Etcd == nil {
		return ""
	}
	return c.Etcd.LaunchedAs
}

// raftPort is where members reach each other if nothing else is said.
const raftPort = "7477"

func (r *resolver) raft() *Raft {
	f := r.file.Raft
	c := new(resolved(r, f))
	switch private := r.file.Advertise.PrivateIPv4; {
	case c.Address != "":
	case private.IsValid():
		c.Address = net.JoinHostPort(private.String(), raftPort)
	default:
		c.Address, c.Alone, c.Founds = or(f.Listen, "127.0.0.1:"+raftPort), true, r.isOldForm()
	}
	c.Listen = or(f.Listen, c.Address)
	host, port, err := net.SplitHostPort(c.Address)
	number, portErr := strconv.ParseUint(port, 10, 16)
	address, notIP := netip.ParseAddr(host)
	switch {
	case err != nil, portErr != nil, number == 0, host == "":
		r.addf("raft.address", "%s is not host:port: use the address at which other members reach this node, such as 10.132.0.2:%s",
			show(c.Address),
			raftPort)
		return c
	case notIP == nil && address.IsUnspecified():
		r.addf("raft.address", "%s is not reachable by other nodes: use this node's address, such as 10.132.0.2:%s, and set raft.listen to %s",
			show(c.Address), raftPort, c.Address)
		return c
	}
	isLoopback := loopback.IsHost(host)
	if f.Listen != "" {
		listens, ok := r.address("raft.listen", f.Listen, "10.132.0.2:"+raftPort)
		isLoopback = isLoopback && (listens || !ok)
	}
	if f.Plain && !isLoopback {
		r.addf("raft.plain", "%s is reachable from other machines, and Raft traffic contains secrets: remove raft.plain",
			show(c.Listen))
	}
	return c
}

func (r *resolver) etcd() Etcd {
	f := r.file.Etcd
	if len(f.Endpoints) == 0 {
		f.Endpoints = nil // which stands for the default
	}
	e := resolved(r, f)
	var schemes []string
	for i, raw := range e.Endpoints {
		if u := r.url(index("etcd.endpoints", i), raw, "http://127.0.0.1:2379"); u != nil {
			schemes = append(schemes, u.Scheme)
		}
	}
	r.warnOfEtcdSchemes(f, schemes)
	if f.Username != "" && f.PasswordFile == "" {
		r.addf("etcd.username", "%s has no password: set etcd.password_file", show(f.Username))
	}
	if f.Username == "" && f.PasswordFile != "" {
		r.addf("etcd.password_file", "%s requires a user name: set etcd.username", show(f.PasswordFile))
	}
	r.pair("etcd.cert_file", f.CertFile, "etcd.key_file", f.KeyFile)
	if f.PasswordFile != "" {
		e.Password, _ = r.secretFile("etcd.password_file", f.PasswordFile)
	}
	return e
}

// warnOfEtcdSchemes warns of TLS settings without effect. etcd's client uses the scheme of the first endpoint for all.
func (r *resolver) warnOfEtcdSchemes(f Etcd, schemes []string) {
	const ignored = "%s is ignored, and the connection is not encrypted, because etcd.endpoints has http://: use https://"
	switch {
	case slices.Contains(schemes, "http") && slices.Contains(schemes, "https"):
		r.warnf("etcd.endpoints", "mixes http:// and https://, but the first scheme is used for all: use one scheme")
	case slices.Contains(schemes, "http") && f.CertFile != "":
		r.warnf("etcd.cert_file", ignored, show(f.CertFile))
	case slices.Contains(schemes, "http") && f.CAFile != "":
		r.warnf("etcd.ca_file", ignored, show(f.CAFile))
	}
}
