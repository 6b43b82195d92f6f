package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// maxSocketPath is the longest path of a Unix socket: sun_path has 108 bytes
// with its terminator, and HAProxy binds "<path>.<pid>.tmp" first.
const maxSocketPath = 107 - len(".4194304.tmp")

// logLevels are syslog's, as HAProxy writes them.
var logLevels = []string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"}

// Validate says what in the configuration HAProxy would reject, or would take
// for something else: every value is limited to characters that can end
// neither a word nor a line of the file. Each error names field and value.
func (c Config) Validate() error { return errors.Join(c.validateValues(), c.validatePorts()) }

// validateValues returns what is unsafe to put in a file or a command.
func (c Config) validateValues() error {
	var v Validation
	g := c.Global
	v.CheckSocket("global.admin_socket", g.AdminSocket)
	if g.StatsBind != "" {
		host, ok := bindHost(g.StatsBind)
		a, err := netip.ParseAddr(host)
		v.check(ok && err == nil && a.IsLoopback(), "global.stats_bind", g.StatsBind,
			"must be a loopback address with a port, such as 127.0.0.1:8404")
	}
	v.check(g.MaxConn >= 0 && g.MaxConn <= 10_000_000, "global.maxconn", g.MaxConn, "must be 0 to 10000000")
	v.check(validLog(g.Log), "global.log", g.Log, "must be an absolute path, address:port, stdout or stderr")
	v.check(g.LogLevel == "" || slices.Contains(logLevels, g.LogLevel), "global.log_level", g.LogLevel,
		"must be a syslog level such as notice")
	v.check(g.LogFacility == "" || word(g.LogFacility, 16), "global.log_facility", g.LogFacility, "must be a syslog facility such as local0")
	v.check(g.User == "" || word(g.User, 32), "global.user", g.User, "must be a user name")
	v.check(g.Group == "" || word(g.Group, 32), "global.group", g.Group, "must be a group name")
	v.duration("global.hard_stop_after", g.HardStopAfter)
	for i, b := range c.Binds {
		at := func(f string) string { return "binds[" + strconv.Itoa(i) + "]." + f }
		_, ok := bindHost(b.Address)
		v.check(ok, at("address"), b.Address, "must be an IP address (or * or nothing) and a port, such as *:80 or [::]:443")
		v.check(b.Certificate == "" || filePath(b.Certificate), at("certificate"), b.Certificate, pathFix)
	}
	for i, address := range c.TLSAddresses {
		_, ok := bindHost(address)
		v.check(ok, "tls_addresses["+strconv.Itoa(i)+"]", address, "must be an IP address (or * or nothing) and a port, such as *:443")
	}
	if h := c.HTTPS; h != nil {
		v.CheckFile("file", c.File)
		v.check(h.Thumbprint == "" || word(h.Thumbprint, 128), "https.thumbprint", h.Thumbprint, "must be letters, digits, - and _")
		v.duration("https.hsts", min(h.HSTS, 0))
		for _, name := range h.PlainHTTP {
			v.check(IsHostName(strings.TrimPrefix(inventory.CanonicalHost(name), "*.")), "https.plain_http", name, "must be a host name")
		}
		for _, name := range h.Names {
			v.check(IsHostName(strings.TrimPrefix(name, "*.")), "https.names", name, "must be a host name without a port; it may begin with *.")
		}
	}
	t := c.Timeouts
	for _, d := range []struct {
		field string
		value time.Duration
	}{
		{"connect", t.Connect}, {"client", t.Client}, {"server", t.Server}, {"queue", t.Queue},
		{"http_request", t.HTTPRequest}, {"keep_alive", t.KeepAlive}, {"tunnel", t.Tunnel}, {"check", t.Check},
	} {
		v.duration("timeouts."+d.field, d.value)
	}
	for i, network := range c.TrustedProxies {
		v.check(network.IsValid(), "trusted_proxies["+strconv.Itoa(i)+"]", network, "must be a network")
	}
	for i, network := range c.ProxyProtocol {
		v.check(network.IsValid(), "proxy_protocol["+strconv.Itoa(i)+"]", network, "must be a network")
	}
	v.check(c.MaxHeader >= 0 && c.MaxHeader <= 1<<20, "max_header", c.MaxHeader, "must be 0 to 1048576")
	seen := make(map[string]bool, len(c.Backends))
	for i := range c.Backends {
		b := &c.Backends[i]
		v.check(!seen[b.Name], "backends["+strconv.Itoa(i)+"].name", b.Name, "is a duplicate")
		seen[b.Name] = true
		v.backend(b)
	}
	return errors.Join(v...)
}

// validatePorts rejects a port with two users, between which HAProxy would share the connections.
func (c *Config) validatePorts() error {
	var v Validation
	users := c.portUsers()
	for i := range c.Backends {
		b := &c.Backends[i]
		if user := users[b.TCPPort]; b.TCPPort != 0 && user != "" {
			v.check(false, "backends["+strconv.Quote(b.Name)+"].tcp_port", b.TCPPort, "is the port of "+user+": choose another")
		}
		users[b.TCPPort] = "pool " + b.Name
	}
	return errors.Join(v...)
}

// portUsers says what takes connections at ports of this load balancer beside backends.
func (c *Config) portUsers() map[uint16]string {
	users := map[uint16]string{}
	add := func(address, user string) {
		if _, text, err := net.SplitHostPort(address); err == nil {
			port, _ := strconv.ParseUint(text, 10, 16)
			users[uint16(port)] = user
		}
	}
	for _, b := range c.Binds {
		add(b.Address, "HTTP here")
	}
	add(c.Global.StatsBind, "the statistics page")
	return users
}

func (v *Validation) backend(b *Backend) {
	at := func(f string) string { return "backends[" + strconv.Quote(b.Name) + "]." + f }
	v.check(word(b.Name, 64), at("name"), b.Name, "must be 1 to 64 letters, digits and ._-")
	v.check(b.HealthCheckHost == "" || IsHostName(b.HealthCheckHost) || inventory.IsHostHeader(b.HealthCheckHost), at("health_check_host"),
		b.HealthCheckHost, "must be a host name with an optional port")
	v.options(b, at)
	v.duration(at("timeout_server"), b.TimeoutServer)
	v.duration(at("timeout_tunnel"), b.TimeoutTunnel)
	for _, h := range b.Hosts {
		v.check(IsHostName(strings.TrimPrefix(h, "*.")), at("hosts"), h, "must be a host name without a port; it may begin with *.")
	}
	for _, p := range b.Paths {
		v.check(routePath(p), at("paths"), p,
			"must be a path such as /api: it starts with / and has no //, space, quote, backslash, #, ? or control character")
	}
	for _, r := range b.pendingRoutes {
		v.check((r.Host == "" || IsHostName(strings.TrimPrefix(r.Host, "*."))) && (r.Path == "" || routePath(r.Path)), at("pending_routes"),
			r.Host+r.Path, "must be a host and a path in the format of hosts and paths")
	}
	if b.TLS != nil {
		acceptsAny := b.TLS.CAFile == "" && b.TLS.CA == ""
		v.check(acceptsAny || b.TLS.CAFile == SystemCAFile || filePath(b.TLS.CAFile), at("tls.ca_file"), b.TLS.CAFile, pathFix)
		v.check(acceptsAny && b.TLS.ServerName == "" || IsHostName(b.TLS.ServerName), at("tls.server_name"), b.TLS.ServerName,
			"must be a host name")
	}
	for _, headers := range []map[string]string{b.RequestHeaders, b.ResponseHeaders} {
		for name, value := range headers {
			v.check(word(name, 64) && all(value, func(c byte) bool { return c >= ' ' && c <= '~' }), at("headers."+name), value,
				"must be one line of ASCII")
		}
	}
	v.check(b.Maintenance.RetryAfter%time.Second == 0, at("maintenance.retry_after"), b.Maintenance.RetryAfter, "must be whole seconds")
	for _, network := range b.Maintenance.Allow {
		v.check(network.IsValid(), at("maintenance.allow"), network, "must be a network")
	}
	for _, page := range []*Page{b.Maintenance.Page, b.ErrorPage} {
		v.check(page == nil || filePath(page.File), at("page"), page, pathFix)
	}
	if l := b.RateLimit; l != nil {
		v.check(l.Requests > 0, at("rate_limit.requests"), l.Requests, "must be at least 1")
		v.check(l.Period >= time.Second && l.Period <= maxDuration && l.Period%time.Second == 0, at("rate_limit.period"), l.Period,
			"must be whole seconds")
		for _, network := range l.Exempt {
			v.check(network.IsValid(), at("rate_limit.exempt"), network, "must be a network")
		}
	}
	for i := range b.Servers {
		s := &b.Servers[i]
		if i > 0 && s.Name <= b.Servers[i-1].Name {
			v.check(false, at("servers["+strconv.Itoa(i)+"].name"), s.Name, "is a duplicate or is not sorted by name")
		}
		if s.valid() {
			continue
		}
		at := func(f string) string { return at("servers[" + strconv.Itoa(i) + "]." + f) }
		v.check(word(s.Name, 64), at("name"), s.Name, "must be 1 to 64 letters, digits and ._-")
		v.check(validAddr(s.Address), at("address"), s.Address, "must be a unicast IP address without a zone")
		v.check(s.Port != 0, at("port"), s.Port, "must be 1 to 65535")
		v.check(s.Weight <= 256, at("weight"), s.Weight, "must be 0 to 256")
		v.check(s.ServerID <= MaxServerID, at("server_id"), s.ServerID, "must be 0 to "+strconv.Itoa(MaxServerID))
		v.check(validComment(s.Hostname), at("hostname"), s.Hostname, "must be a host name")
	}
}

func (s *Server) valid() bool {
	return word(s.Name, 64) && validAddr(s.Address) && s.Port != 0 && s.Weight <= 256 && s.ServerID <= MaxServerID && validComment(s.Hostname)
}

// CheckSocketPath reports whether a Unix socket can have this path.
func CheckSocketPath(path string) error {
	switch {
	case !filePath(path):
		return errors.New(pathFix)
	case len(path) > maxSocketPath:
		return fmt.Errorf("is %d bytes long, but the path of a Unix socket may have only %d here: choose a shorter directory",
			len(path), maxSocketPath)
	}
	return nil
}

// Validation collects the errors of invalid fields.
type Validation []error

// CheckFile adds an error unless a path can be written into a configuration file.
func (v *Validation) CheckFile(field, path string) { v.check(filePath(path), field, path, pathFix) }

// CheckSocket adds an error unless a Unix socket can have the path.
func (v *Validation) CheckSocket(field, path string) {
	err := CheckSocketPath(path)
	v.check(err == nil, field, path, errText(err))
}

const pathFix = "must be an absolute path of letters, digits and ._-+@/"

func (v *Validation) check(ok bool, field string, value any, fix string) {
	if !ok {
		*v = append(*v, fmt.Errorf("%s: %q %s", field, fmt.Sprint(value), fix))
	}
}

// maxDuration keeps below HAProxy's own limit: 2^31 ms.
const maxDuration = 24 * 24 * time.Hour

func (v *Validation) duration(field string, d time.Duration) {
	v.check(d >= 0 && d <= maxDuration && d%time.Millisecond == 0, field, d, "must be whole milliseconds, 0 to 24 days")
}

func errText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func validAddr(a netip.Addr) bool {
	return a.IsValid() && a.Zone() == "" && !a.IsUnspecified() && !a.IsMulticast() && !a.Is4In6()
}

func validLog(s string) bool {
	if s == "" || s == "stdout" || s == "stderr" || filePath(s) {
		return true
	}
	host, ok := bindHost(s)
	return ok && host != "" && host != "*"
}

// bindHost splits address:port and reports whether both can stand in the file.
func bindHost(s string) (host string, ok bool) {
	host, port, err := net.SplitHostPort(s)
	if err != nil || len(port) > 5 {
		return "", false
	}
	for i := range len(port) {
		if port[i] < '0' || port[i] > '9' {
			return "", false
		}
	}
	n, err := strconv.Atoi(port)
	if err != nil || n < 1 || n > 65535 {
		return "", false
	}
	if host == "" || host == "*" {
		return host, true
	}
	a, err := netip.ParseAddr(host)
	return host, err == nil && a.Zone() == ""
}

func all(s string, ok func(byte) bool) bool {
	for i := range len(s) {
		if !ok(s[i]) {
			return false
		}
	}
	return true
}

func alnum(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
}

func word(s string, longest int) bool {
	return s != "" && len(s) <= longest && all(s, func(c byte) bool { return alnum(c) || c == '.' || c == '_' || c == '-' })
}

// IsHostName rejects a name that begins with a hyphen: HAProxy takes such a pattern for
// a flag.
func IsHostName(s string) bool { return word(s, 253) && s[0] != '-' }

func validComment(s string) bool { return s == "" || IsHostName(s) }

func filePath(s string) bool {
	return filepath.IsAbs(s) && filepath.Clean(s) == s && all(s, func(c byte) bool { return alnum(c) || strings.IndexByte("._-+@/", c) >= 0 })
}

// routePath reports whether a route can have the path. Stored pools may have a literal * in one, which new pools may not.
func routePath(s string) bool { return inventory.Checks["path"](strings.ReplaceAll(s, "*", "x")) == "" }
