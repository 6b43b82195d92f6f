package conflict

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// readNodes collects the ports and certificates that the load balancers have in their own configuration.
func (f *finder) readNodes() {
	portOf := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	f.httpPorts, f.apiPorts = map[string]string{}, map[string]string{}
	for _, name := range slices.Backward(slices.Sorted(f.st.Nodes.Keys())) {
		n := f.st.Nodes.Get(name)
		f.apiPorts[portOf(n.GRPC)] = name
		for _, address := range n.HTTP {
			f.httpPorts[portOf(address)] = name
			f.hasUnknownCertificate = f.hasUnknownCertificate || strings.HasPrefix(address, "https:") && len(n.CertificateFiles) == 0
		}
		for i := range n.CertificateFiles {
			names := n.CertificateFiles[i].Names
			f.hasCertificate = true
			f.hasUnknownCertificate = f.hasUnknownCertificate || len(names) == 0
		}
	}
	f.hasCertificate = f.hasCertificate || len(f.siteNames) > 0
}

// otherPorts returns a node for each port that HAProxy listens on and that belongs to no pool.
func otherPorts(st *inventory.State) map[string]string {
	ports := map[string]string{}
	for _, name := range slices.Backward(slices.Sorted(st.Nodes.Keys())) {
		for _, bind := range st.Nodes.Get(name).Binds {
			ports[strconv.Itoa(int(bind.Port()))] = name
		}
	}
	for p := range st.Pools.Values() {
		delete(ports, strconv.Itoa(int(p.Backend.TCPPort)))
	}
	return ports
}

func (f *finder) checkSiteNames() {
	if f.ingress.HTTPS == nil && len(f.st.CustomNames()) > 0 {
		f.rejectf("", "ingress.https", "a custom certificate", "needs HTTPS: add `https: {custom_only: true}` to "+
			"ingress, or run `doproxy https delete` first")
	}
	if f.ingress.HTTPS != nil && len(f.siteNames) == 0 && !f.ingress.HTTPS.CustomOnly {
		f.warnf("", "ingress.https", "automatic HTTPS", "orders no TLS certificate, because it has no public domain name: add one to "+
			"ingress.https.names, or omit that key and add one to a pool's backend.hosts")
	}
}

// checkRedirects finds hosts that a pool both serves and redirects.
func (f *finder) checkRedirects(p *inventory.Pool) {
	const field = "backend.redirect_hosts"
	hosts := canonical(p.Backend.Hosts)
	for _, host := range canonical(p.Backend.RedirectHosts) {
		switch i := slices.Index(hosts, host); {
		case i == 0:
			f.rejectf(p.Name, field, host, "is also the first of backend.hosts, which makes a redirect loop: remove it from redirect_hosts")
		case i > 0:
			f.warnf(p.Name, field, host, "is also in backend.hosts, but is always redirected to %s: remove it from one of the lists", hosts[0])
		}
	}
}

// checkHTTPSOnly finds redirects to an HTTPS address without a certificate. TLS may end at a trusted proxy instead.
func (f *finder) checkHTTPSOnly(p *inventory.Pool) {
	const field, subject = "backend.https_only", "the redirect to HTTPS"
	if !p.Backend.HTTPSOnly || f.hasUnknownCertificate || len(f.ingress.TrustedProxies) > 0 {
		return
	}
	if f.ingress.HTTPS == nil && !f.hasCertificate {
		f.warnf(p.Name, field, subject, "goes to a closed port, because there is no TLS certificate: set ingress.https or "+
			"haproxy.certificate, or ingress.trusted_proxies if TLS ends at a proxy")
		return
	}
	served := inventory.Backend{Hosts: p.Backend.Hosts, Routes: p.Backend.Routes}
	uncovered := slices.DeleteFunc(canonical(served.ClientHosts()), func(host string) bool {
		return host == "*" || f.certificates.Of(host).Planned.Kind != hostcert.None
	})
	if len(uncovered) == 0 && !f.hasCertificate {
		uncovered = []string{"any host"}
	}
	if len(uncovered) > 0 {
		f.warnf(p.Name, field, subject, "ends in a certificate error, because no TLS certificate covers %s: add a public domain name "+
			"to ingress.https.names, or a certificate to haproxy.certificate", uncovered[0])
	}
}

func (f *finder) checkStickyCookie(p *inventory.Pool) {
	const field = "backend.sticky_cookie"
	b := &p.Backend
	if b.StickyCookie == "" {
		return
	}
	for name, value := range lists.ByKey(b.ResponseHeaders) {
		if strings.EqualFold(name, "Set-Cookie") && (value == "" || strings.HasPrefix(value, b.StickyCookie+"=")) {
			f.warnf(p.Name, field, b.StickyCookie, "conflicts with %s in backend.response_headers, which can break sticky sessions: "+
				"remove one of them", name)
		}
	}
	for _, other := range f.cookies[b.StickyCookie] {
		if other != p && (sharesHost(p, other) || sharesHost(other, p)) {
			f.warnf(p.Name, field, b.StickyCookie, "is also the cookie of pool %s on the same host, so each overwrites the other: "+
				"use different names", other.Name)
			return
		}
	}
}

func (f *finder) checkGenerationCookie(p *inventory.Pool) {
	for name, value := range lists.ByKey(p.Backend.ResponseHeaders) {
		if p.Backend.GenerationCookie != "" && strings.EqualFold(name, "Set-Cookie") && value == "" {
			f.warnf(p.Name, "backend.generation_cookie", p.Backend.GenerationCookie,
				"never reaches clients, because backend.response_headers removes %s: remove one of them", name)
		}
	}
}

// sharesHost reports whether a serves only some requests of a host whose other requests may go to b.
func sharesHost(a, b *inventory.Pool) bool {
	hosts := map[string]bool{}
	for _, m := range routing.Claims(&a.PoolSpec) {
		if m.Path != "" || m.Matcher != "" {
			hosts[m.Host] = true
		}
	}
	return slices.ContainsFunc(routing.Claims(&b.PoolSpec), func(m routing.Match) bool {
		return slices.ContainsFunc(slices.Collect(maps.Keys(hosts)), m.CoversHost)
	})
}

// checkTCP finds what validation cannot know of a TCP pool. Validation rejects the options that need HTTP, and the default ports.
func (f *finder) checkTCP(p *inventory.Pool) {
	b := &p.Backend
	if b.TCPPort == 0 {
		return
	}
	port := strconv.Itoa(int(b.TCPPort))
	if node := f.httpPorts[port]; node != "" {
		f.rejectf(p.Name, "backend.tcp_port", port, "is a port of haproxy.bind or haproxy.bind_tls on %s: choose another port", node)
	} else if node := f.apiPorts[port]; node != "" {
		f.warnf(p.Name, "backend.tcp_port", port, "is the API port of %s, so HAProxy may fail to bind it: choose another port", node)
	} else if node := f.otherPorts[port]; node != "" {
		f.warnf(p.Name, "backend.tcp_port", port, "is already in use by HAProxy on %s, as for TLS or statistics: choose another port", node)
	}
	if b.HealthPath != "" || b.HealthProtocol != "" {
		return
	}
	const ignored = "is ignored, because the health check of a TCP pool only connects: set backend.health_path for an HTTP check"
	if b.HealthHost != "" {
		f.warnf(p.Name, "backend.health_host", b.HealthHost, ignored)
	}
	if b.HealthStatus != "" {
		f.warnf(p.Name, "backend.health_status", b.HealthStatus, ignored)
	}
}

func (f *finder) checkBootDeadline(p *inventory.Pool) {
	b, deadline := p.Backend.WithDefaults(), p.Policy.WithDefaults().BootDeadline
	if time.Duration(b.Rise-1)*time.Duration(b.CheckInterval) >= time.Duration(deadline) {
		f.warnf(p.Name, "policy.boot_deadline", deadline, "is too short for %d health checks every %s, so new droplets may be deleted before "+
			"they are healthy: raise it, or lower backend.rise or backend.check_interval", b.Rise, b.CheckInterval)
	}
}

func (f *finder) checkSchedules(p *inventory.Pool) {
	if !p.Autoscaling.ChangesSize() {
		return
	}
	for _, s := range p.Autoscaling.Schedules {
		if s.Desired != nil {
			s.Min, s.Max = *s.Desired, *s.Desired
		}
		switch {
		case s.Min > p.Max:
			f.warnf(p.Name, "autoscaling.schedules", s.Name, "never gets its %d droplets, because max is %d: raise max", s.Min, p.Max)
		case s.Max < p.Min && (s.Max > 0 || s.Desired != nil):
			f.warnf(p.Name, "autoscaling.schedules", s.Name, "never scales in to %d, because min is %d: lower min", s.Max, p.Min)
		}
	}
}

func canonical(hosts []string) []string {
	return lists.Map(hosts, inventory.CanonicalHost)
}
