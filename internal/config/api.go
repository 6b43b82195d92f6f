package config

import (
	"net/netip"
	"strings"
)

func (r *resolver) apiTLS() *TLS {
	f := r.file.API.TLS
	if f == nil {
		return nil
	}
	r.pair("api.tls.cert_file", f.CertFile, "api.tls.key_file", f.KeyFile)
	switch {
	case f.Auto && f.CertFile != "":
		r.addf("api.tls.auto", "conflicts with api.tls.cert_file: set only one")
	case f.Auto || f.CertFile != "":
	case f.ClientCAFile != "":
		r.addf("api.tls.client_ca_file", "%s requires a server certificate: set api.tls.auto, or api.tls.cert_file and api.tls.key_file",
			show(f.ClientCAFile))
		return nil
	default:
		return nil
	}
	if len(f.Names) > 0 && !f.Auto {
		r.addf("api.tls.names", "applies only to api.tls.auto: the certificate in api.tls.cert_file has its own names")
	}
	return new(resolved(r, *f))
}

func (r *resolver) api() API {
	a := resolved(r, r.file.API)
	a.Socket = r.socketPath("api.socket", a.Socket)
	a.TLS = r.apiTLS()
	taken := make(map[string]string)
	for i, l := range a.Listen {
		key := index("api.listen", i)
		loopback, ok := r.address(key, l, "127.0.0.1:7475")
		if !ok {
			continue
		}
		if !strings.HasSuffix(l, ":0") { // the kernel chooses the port
			taken[l] = key
		}
		if !loopback && a.TLS == nil {
			r.addf(key, "%s is reachable from other machines, and API tokens can be intercepted without TLS: set api.tls.auto, or listen "+
				"on 127.0.0.1", show(l))
		}
	}
	a.Roles, a.RoleNames = r.roles(a.RoleNames), nil
	if peer, err := netip.ParseAddrPort(a.Peer); a.Peer != "" && a.Peer != off && (err != nil || peer.Addr().IsUnspecified()) {
		r.addf("api.peer", "%s is not an IP address and port that other nodes can reach: use a value such as 10.132.0.2:7478, or off",
			show(a.Peer))
	}
	if a.HTTP == off {
		a.HTTP = ""
		return a
	}
	loopback, ok := r.address("api.http", a.HTTP, "127.0.0.1:7476")
	if other, twice := taken[a.HTTP]; ok && twice {
		r.addf("api.http", "%s is already used by %s: use another port", show(a.HTTP), other)
	}
	if ok && !loopback && a.TLS == nil {
		r.warnf("api.http", "%s is reachable from other machines, and tokens sent to it can be intercepted: set api.tls", show(a.HTTP))
	}
	return a
}
