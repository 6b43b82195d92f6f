package convert

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/inventory"
)

const (
	httpPort  = 80
	httpsPort = 443
	// defaultIdleTimeout is that of a managed load balancer, in seconds.
	defaultIdleTimeout uint64 = 60
	// checkTimeout is the default of both products, in seconds.
	checkTimeout = 5
)

// backends returns at least one backend: first an HTTP backend for ports 80 and 443, then a TCP backend for each other port.
func (c *conversion) backends(ctx context.Context, lb *godo.LoadBalancer) (all []inventory.Backend, err error) {
	access, err := c.accessRules(ctx, lb)
	if err != nil {
		return nil, err
	}
	var plain, secure *godo.ForwardingRule
	for _, r := range forwardingRules(lb) {
		switch {
		case !slices.Contains([]string{"http", "https", "http2", "tcp"}, r.EntryProtocol):
			c.noteRule(&r, "is omitted: doproxy does not support this protocol")
		case r.EntryPort == httpPort && r.CertificateID == "":
			plain = &r
		case r.EntryPort == httpsPort:
			secure = &r
		default:
			if b, ok := c.tcpBackend(&r); ok {
				all = append(all, b)
			}
		}
	}
	if plain != nil || secure != nil {
		b := c.httpBackend(lb, plain, secure)
		if secure != nil {
			if err := c.addHTTPS(ctx, lb, secure, !b.HTTPSOnly); err != nil {
				return nil, err
			}
		}
		all = slices.Insert(all, 0, b)
	}
	if len(all) == 0 {
		return nil, errors.New("forwarding_rules: none can be translated: doproxy serves HTTP on port 80, HTTPS on 443 and TCP on others")
	}
	for i := range all {
		b := &all[i]
		b.Access = access
		if b.TCPPort != 0 && len(access) == 0 { // the port is public already, which a new pool has to say
			b.Access = []inventory.AccessRule{{Allow: []string{"0.0.0.0/0", "::/0"}}}
		}
		if lb.Algorithm == "least_connections" {
			b.Balance = "leastconn"
		}
		if lb.EnableProxyProtocol {
			b.ProxyProtocol = "v1"
		}
		c.setHealthCheck(b, lb.HealthCheck)
	}
	c.noteFirewalls(ctx, lb)
	c.noteInfrastructure(lb)
	return all, nil
}

// forwardingRules also returns the implicit rules of a global load balancer.
func forwardingRules(lb *godo.LoadBalancer) []godo.ForwardingRule {
	g := lb.GLBSettings
	if g == nil || lb.Type != godo.LoadBalancerTypeGlobal {
		return lb.ForwardingRules
	}
	return []godo.ForwardingRule{
		{EntryProtocol: "http", EntryPort: httpPort, TargetProtocol: g.TargetProtocol, TargetPort: int(g.TargetPort)},
		{EntryProtocol: "https", EntryPort: httpsPort, TargetProtocol: g.TargetProtocol, TargetPort: int(g.TargetPort)},
	}
}

func (c *conversion) noteRule(r *godo.ForwardingRule, text string) {
	c.notef("forwarding_rules", "%s:%d to %s:%d %s", r.EntryProtocol, r.EntryPort, r.TargetProtocol, r.TargetPort, text)
}

func isPassthrough(r *godo.ForwardingRule) bool { return r.TlsPassthrough || r.EntryProtocol == "tcp" }

func (c *conversion) tcpBackend(r *godo.ForwardingRule) (b inventory.Backend, ok bool) {
	b = inventory.Backend{TCPPort: uint16(r.EntryPort), Port: uint16(r.TargetPort)}
	switch {
	case !isPassthrough(r):
		// As a TCP pool, it would let clients forge the X-Forwarded-For header by which the application may restrict them.
		c.noteRule(r, "is omitted: add a pool with hosts or paths on the standard ports, or one with tcp_port")
	case !isValid(b):
		c.noteRule(r, "is omitted, because doproxy's load balancers use that port: add a pool with another tcp_port")
	default:
		return b, true
	}
	return b, false
}

// httpBackend merges the rules of ports 80 and 443, of which one may be nil.
func (c *conversion) httpBackend(lb *godo.LoadBalancer, plain, secure *godo.ForwardingRule) inventory.Backend {
	r := cmp.Or(secure, plain)
	b := inventory.Backend{Port: uint16(r.TargetPort), Timeout: seconds(int(*cmp.Or(lb.HTTPIdleTimeoutSeconds, new(defaultIdleTimeout))))}
	b.HTTPSOnly = secure != nil && (plain == nil || lb.RedirectHttpToHttps || plain.TargetPort != secure.TargetPort)
	if b.HTTPSOnly && plain != nil && !lb.RedirectHttpToHttps {
		c.noteRule(plain, "becomes a redirect to HTTPS, because a pool has one target port")
	}
	if isPassthrough(r) {
		c.noteRule(r, "is proxied as HTTP: on this port, doproxy cannot pass through TLS, client certificates or other protocols")
	}
	if r.TargetProtocol == "https" || r.TargetProtocol == "http2" || r == secure && isPassthrough(r) {
		b.TLS = &inventory.BackendTLS{AcceptAny: true}
		c.noteRule(r, "uses TLS to the droplets without verifying their certificates: set backend.tls.ca to verify them")
	}
	if r.TargetProtocol == "http2" {
		b.Protocol = inventory.HTTP2
	}
	if s := lb.StickySessions; s != nil && s.Type == "cookies" {
		b.StickyCookie, b.StickyCookieOptions = s.CookieName, &inventory.CookieOptions{MaxAge: seconds(s.CookieTtlSeconds)}
		c.notef("sticky_sessions", "existing cookies are not recognized, so each client may change its droplet once")
		if !isValid(inventory.Backend{StickyCookie: s.CookieName}) {
			b.StickyCookie = "SRV"
			c.notef("sticky_sessions.cookie_name", "doproxy does not accept %q, so the cookie is named %s", s.CookieName, b.StickyCookie)
		}
	}
	if !lb.EnableBackendKeepalive {
		c.notef("enable_backend_keepalive", "it is off, but doproxy reuses connections unless the droplet closes them")
	}
	return b
}

func (c *conversion) setHealthCheck(b *inventory.Backend, h *godo.HealthCheck) {
	if h == nil {
		return
	}
	b.CheckInterval, b.Rise, b.Fall = seconds(h.CheckIntervalSeconds), h.HealthyThreshold, h.UnhealthyThreshold
	isHTTP, hasOwnPort := b.TCPPort == 0, h.Port != int(b.Port)
	switch {
	case h.Protocol == "tcp" && isHTTP:
		b.HealthStatus, hasOwnPort = "200-499", false
		c.notef("health_check.protocol", "an HTTP pool cannot have a TCP check, so / must respond below 500: set backend.health_path")
	case h.Protocol == "https" && b.TLS == nil && isHTTP:
		b.HealthPath, hasOwnPort = h.Path, false
		c.notef("health_check.protocol", "requests go to port %d without TLS, and so does the health check", b.Port)
	case h.Protocol == "https" && !isHTTP:
		c.notef("health_check.protocol", "the health check of port %d only connects", b.TCPPort)
	case h.Protocol != "tcp":
		b.HealthPath, b.HealthPlaintext = h.Path, h.Protocol == "http" && b.TLS != nil && hasOwnPort
		if b.Protocol == inventory.HTTP2 && hasOwnPort {
			b.HealthProtocol = "http/1.1"
		}
	}
	if !isValid(inventory.Backend{HealthPath: b.HealthPath}) {
		b.HealthPath = "/"
		c.notef("health_check.path", "doproxy does not accept %q, so it checks /: set backend.health_path", h.Path)
	}
	if hasOwnPort {
		b.HealthPort = uint16(h.Port)
	}
	if h.ProxyProtocol != nil {
		c.notef("health_check.proxy_protocol", "it has no setting of its own: check that the droplets pass doproxy's health check")
	}
	if h.ResponseTimeoutSeconds != checkTimeout {
		c.notef("health_check.response_timeout_seconds", "set haproxy.timeouts.check to %ds on each node", h.ResponseTimeoutSeconds)
	}
}

func seconds(n int) inventory.Duration { return inventory.Duration(time.Duration(n) * time.Second) }
