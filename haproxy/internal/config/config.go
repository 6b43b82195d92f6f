package config

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Config is the whole desired state of one HAProxy. The zero values of its
// options mean the defaults named beside them. unusedoptions.go explains the option tags.
type Config struct {
	Global   Global
	Binds    []Bind
	Timeouts Timeouts
	// Backends are rendered in the given order. Routes says which of them takes a request.
	Backends []Backend
	// Closing ends each client's connection with its next response, so that clients
	// that kept one open find their way elsewhere: the node is being drained.
	// HTTP/2 connections are asked to end by the reload that begins this.
	Closing bool
	// Counted are the names of the backends that Sample.Pools is to have. HAProxy's own
	// configuration does not depend on them.
	Counted []string
	// ComparesSessions has HAProxy be asked for the sessions of all servers at each sample: droplets with the fewest leave first.
	// HAProxy's own configuration does not depend on it.
	ComparesSessions bool
	// Canaries are those of Counted whose samples are to have the statistics of each generation of droplets.
	Canaries []string

	// TLSAddresses are where HAProxy takes clients by TLS as soon as HTTPS is set, beside those of Binds that have a certificate.
	TLSAddresses []string
	// HTTPS has HAProxy show the certificates of Sync.SetCertificates. Nil: it does not.
	HTTPS *HTTPS `option:"ingress.https"`
	// ModernCiphers restricts TLS clients to forward secrecy and AEAD ciphers.
	ModernCiphers bool `option:"ingress.https.ciphers"`
	// ExplicitModernCiphers stands for ModernCiphers in a Snapshot that an earlier version has saved.
	ExplicitModernCiphers bool `json:",omitempty"`

	// ClientCA has the PEM certificates of the CAs that sign client certificates.
	ClientCA string `json:",omitempty" option:"ingress.client_ca"`
	// TrustedProxies are networks of proxies that are believed what they say of a client.
	TrustedProxies []netip.Prefix `option:"ingress.trusted_proxies" fix:"x-real-ip"`
	// MaxClientConnections limits each client's connections. 0 is no limit.
	MaxClientConnections int `json:",omitempty" option:"ingress.max_connections_per_client" ignored:"error"`
	// AbortsOnClose is the default of backend.abort_on_close.
	AbortsOnClose bool `json:",omitempty" option:"backend.abort_on_close"`
	// StripProxyHeaders removes the headers with which proxies describe a client. TrustedProxies implies it for all other senders.
	StripProxyHeaders bool `option:"ingress.strip_proxy_headers" protects:"yes"`
	// StripsByDefault takes the place of StripProxyHeaders if the owner has not asked for it. A template that ignores it still loads.
	StripsByDefault bool `json:",omitempty" option:"ingress.strip_proxy_headers"`
	// ProxyProtocol are networks whose connections begin with a header of the PROXY protocol, which names the client.
	ProxyProtocol []netip.Prefix `option:"ingress.proxy_protocol" ignored:"error"`
	// MaxHeader is how many bytes the headers of one request or response may have, all together. 0: 15 KiB.
	MaxHeader int `option:"ingress.max_header_kib" ignored:"error"`

	// Node is this load balancer's name and Nodes all that belong to the cluster,
	// alive or not, sorted by name: for templates, such as one with "peers". The
	// built-in template uses neither.
	Node  string
	Nodes []Node
	// Region is where the node is: Wanted goes by it. Empty is not known. HAProxy's own configuration does not depend on it.
	Region string
	// File is the configuration file that HAProxy reads. Beside it are the files that it names. Wanted needs it for
	// pools with TLS.
	File string
}

// Node is a load balancer of the cluster.
type Node struct {
	Name string
	// PrivateIPv4 and PublicIPv4 are its own addresses; the zero Addr is not known.
	PrivateIPv4, PublicIPv4 netip.Addr
}

// Global holds the settings of the process.
type Global struct {
	// AdminSocket is HAProxy's runtime API, at most 95 bytes.
	//
	// It is an absolute path, and required.
	AdminSocket string `name:"admin_socket" none:"/run/haproxy-admin.sock; managed: haproxy.sock in state_dir" path:"yes"`
	// SocketUID is the user, beside root, who may use that socket. 0: nobody. Templates see
	// it as a part of AdminSocket, so that those that were written before it do with it.
	SocketUID int
	// StatsBind is the loopback address of the statistics page, or `off`. It also serves Prometheus metrics at `/metrics`
	// if HAProxy was built with the exporter, as Debian's is.
	//
	// Empty is none.
	StatsBind string `name:"stats" infile:"127.0.0.1:8404"`
	// Prometheus adds /metrics to the statistics page. It needs a HAProxy that
	// was built with the exporter.
	Prometheus bool
	// MaxConn is the connection limit of each HAProxy worker.
	MaxConn int `name:"maxconn" none:"automatic" zero:"automatic" min:"1" max:"10000000"`
	// MaxOldWorkers is how many old workers may keep serving connections after reloads. Beyond it, those with the fewest clients are stopped.
	MaxOldWorkers int `name:"max_old_workers" none:"automatic" zero:"automatic" min:"1" max:"100"`
	// MemoryMiB is the memory from which the automatic `maxconn` and `max_old_workers` follow. Set it in a container, or on a shared machine.
	//
	// The agent replaces 0, which limits nothing here.
	MemoryMiB int `name:"memory_mib" none:"the machine's" zero:"the machine's" min:"64" max:"1000000"`
	// Log is where log lines go: the absolute path of a syslog socket, `address:port`, `stdout`, `stderr` or `off`.
	//
	// Empty is nowhere.
	Log string `name:"log" infile:"/dev/log"`
	// LogFacility is a syslog facility.
	LogFacility string `name:"log_facility" default:"local0"`
	// LogLevel is the least severe level of syslog that is logged. `notice` logs requests that fail, retries, timeouts and
	// changes of servers, `info` every request: about 0.9 KB each, and journald drops lines in a burst. Give `haproxy.log` a syslog server
	// for that.
	//
	// Empty is all.
	LogLevel string `name:"log_level" none:"notice; info if haproxy.log is set"`
	// User is the user that HAProxy runs as after binding its addresses.
	//
	// Empty keeps the current user.
	User string `name:"user" none:"haproxy; managed: none"`
	// Group is the group that HAProxy runs as.
	Group string `name:"group" none:"haproxy; managed: none"`
	// HardStopAfter is how long an old process may keep serving connections, such as WebSockets, after a reload.
	HardStopAfter time.Duration `name:"hard_stop_after" default:"12h" min:"1s" max:"24h"`
}

// Bind is an address that clients connect to.
type Bind struct {
	// Address is host:port; the host is an IP address, "*" or empty for all.
	Address string
	// Certificate is the absolute path of a PEM file (or a directory of them)
	// with chain and key. If set, the address speaks TLS, HTTP/2 and HTTP/1.1.
	Certificate string
}

// Timeouts are those of HAProxy's "defaults" section.
type Timeouts struct {
	// Connect is how long it may take to reach a droplet.
	Connect time.Duration `name:"connect" default:"4s" min:"1ms" max:"576h"`
	// Client is the client inactivity timeout.
	Client time.Duration `name:"client" default:"30s" min:"1ms" max:"576h"`
	// Server is the droplet inactivity timeout.
	Server time.Duration `name:"server" default:"30s" min:"1ms" max:"576h"`
	// Queue is how long a request waits in the queue when `maxconn` is reached.
	Queue time.Duration `name:"queue" default:"10s" min:"1ms" max:"576h"`
	// HTTPRequest is how long request headers may take to arrive.
	HTTPRequest time.Duration `name:"http_request" default:"10s" min:"1ms" max:"576h"`
	// KeepAlive is how long HAProxy waits for a client's next request.
	KeepAlive time.Duration `name:"keep_alive" default:"30s" min:"1ms" max:"576h"`
	// Tunnel is how long an upgraded connection, such as a WebSocket, may be idle.
	Tunnel time.Duration `name:"tunnel" default:"1h" min:"1ms" max:"576h"`
	// Check is how long a health check response may take.
	Check time.Duration `name:"check" default:"5s" min:"1ms" max:"576h"`
}

// Backend is one pool of servers. options.go explains how its tags tie fields to the declarations in inventory.Backend.
type Backend struct {
	// Name is the pool's name.
	Name string
	// Balance is one of Balances. Empty: roundrobin.
	Balance string `option:"backend.balance"`
	// HealthCheckPath is what a server is asked by GET. Empty: a TCP connection is enough.
	HealthCheckPath string `option:"backend.health_path"`
	// HealthCheckHost is the Host header of that request. Empty: localhost.
	HealthCheckHost string `option:"backend.health_host" derived:"yes"`
	// ChecksAsClient adds "X-Forwarded-Proto: https" to that request if clients use HTTPS.
	ChecksAsClient bool `option:"backend.health_as_client" derived:"yes"`
	// HealthCheckPort is where it is sent. 0: the server's own port.
	HealthCheckPort uint16 `option:"backend.health_port"`
	// HealthyStatus are the codes of healthy responses, as "http-check expect status" has them. Empty: 200-399,429.
	HealthyStatus string `option:"backend.health_status" derived:"yes"`
	// CheckInter is the interval of checks. 0: 2 s.
	CheckInter time.Duration `option:"backend.check_interval"`
	// CheckFall checks must fail before a server is down. 0: 3.
	CheckFall int `option:"backend.fall"`
	// CheckRise checks must pass before it is up again. 0: 2.
	CheckRise int `option:"backend.rise"`
	// Hosts and Paths route requests here: a host may begin with "*."; a path
	// stands for itself and all below it. If both are given, both must match. See Routes.
	Hosts []string `option:"backend.hosts" derived:"yes"`
	Paths []string `option:"backend.paths" fix:"/paths" lenient:"yes"`
	pendingRoutes
	// RedirectHosts are those of Hosts whose clients are sent to the first one, and HTTPSOnly sends clients to HTTPS.
	RedirectHosts []string `option:"backend.redirect_hosts" needs:"/home/" lenient:"yes"`
	HTTPSOnly     bool     `option:"backend.https_only" needs:"/https_only" protects:"yes"`
	// MaxConn limits the connections to each server; requests beyond wait in
	// the queue. 0: no limit.
	MaxConn int `option:"backend.maxconn"`
	// SlowStart, TimeoutConnect and TimeoutQueue are always 0. Custom templates may name them.
	SlowStart, TimeoutConnect, TimeoutQueue time.Duration
	// TimeoutServer and TimeoutTunnel override Timeouts if set.
	TimeoutServer time.Duration `option:"backend.timeout" derived:"yes"`
	TimeoutTunnel time.Duration `option:"backend.timeout" derived:"yes"`
	// RetryAfter is the time that the header of this name gives a client that comes while no
	// server can take its request: the backend starts on demand. 0: it does not.
	RetryAfter time.Duration `option:"autoscaling.idle_timeout"`
	// LogResponses has HAProxy log how long the servers take to respond, which Canaries need. It is set for as long as the
	// pool may have a canary: a change takes a reload.
	LogResponses bool `option:"rollout.canary" needs:"ring@doproxy"`
	// RequestHeaders are set on what servers get, and ResponseHeaders on what clients get. An empty value removes the header.
	RequestHeaders  map[string]string `option:"backend.request_headers" ignored:"error" lenient:"yes"`
	ResponseHeaders map[string]string `option:"backend.response_headers" ignored:"error" lenient:"yes"`
	// Maintenance is a page in place of the servers, which can be enabled at run time, and ErrorPage what clients get with the status 502,
	// 503 or 504 of HAProxy's own. A Sync writes its text to a file before HAProxy needs it. Nil: HAProxy's own.
	Maintenance Maintenance
	ErrorPage   *Page `option:"backend.error_page" ignored:"error"`
	// RateLimit bounds what one client may ask of the backend. Nil: nothing does.
	RateLimit *RateLimit `option:"backend.rate_limit" ignored:"error"`
	// TCPPort is where clients connect to a backend that does not speak HTTP. 0: it does, and Routes lead to it.
	TCPPort uint16 `option:"backend.tcp_port"`
	// StickyCookie is the name of a cookie that has the name of a client's server. Empty: none is set.
	StickyCookie string `option:"backend.sticky_cookie"`
	// HasAffinity keeps clients on one generation while the servers run several images.
	HasAffinity bool `option:"backend.generation_affinity" derived:"yes"`
	// StreamDrain is the time within which a draining server's WebSockets and event streams are closed. 0: they are not.
	StreamDrain time.Duration
	// Variables are the operator's, for templates; the built-in one uses none.
	Variables map[string]string `option:"backend.variables"`
	// TLS is how HAProxy talks to the servers, for health checks too. Nil: in plain text.
	TLS *TLS `option:"backend.tls" protects:"yes"`
	// HTTP2 has HAProxy speak HTTP/2 to the servers; with TLS only to those that offer it.
	HTTP2 bool `option:"backend.protocol"`
	// Locality is one of inventory.Localities. Servers' weights account for it. Where servers of other regions are backups, Region is
	// that of the node.
	Locality string `option:"backend.locality"`
	Region   string
	// Options has the pool's settings that have no field above, such as Routes. The others are zero in it. New options need no field here.
	Options inventory.Backend
	// Servers must be sorted by name.
	Servers []Server
}

// TLS says how the certificates of a backend's servers are verified.
type TLS struct {
	// CA has the CAs' certificates as PEM. A Sync writes them to CAFile before HAProxy needs it. If both are empty, every
	// certificate is taken.
	CA, CAFile string
	// ServerName must be in each server's certificate. It may be empty if every certificate is taken.
	ServerName string
}

// Server is one line of a backend.
type Server struct {
	// Name is unique in its backend, in DOProxy's form "www-<droplet id>".
	Name    string
	Address netip.Addr
	Port    uint16
	// Weight is 0 to 256. With 0 the server takes no new sessions; it is
	// checked all the same.
	Weight uint16
	// IsBackup has the server take sessions only while all others of the backend that are no backups are down.
	IsBackup bool
	// IsEjected has the server take no new sessions either, for as long as enough others of
	// its backend are up.
	IsEjected bool
	// IsFaulty means that the server is known to be bad, so sticky cookies that name it are ignored.
	IsFaulty bool
	// Ramp is the time over which the weight grows to Weight after the server began to serve.
	// Served is when the first node saw it do so. 0: it has all of it immediately.
	Ramp   time.Duration
	Served time.Time
	// Own are settings in place of the backend's: the droplet is of a previous template of its pool, whose application is reached in another
	// way. Nil: it has none.
	Own *OwnSettings
	// ServerID is HAProxy's numeric id of the server (keyword "id"), 1 to MaxServerID
	// and unique in its backend: consistent hashing places a server by it. 0: HAProxy
	// chooses one by the order in which it meets servers.
	ServerID uint32
	// ID is the droplet's; it and Hostname end up in the line's comment, for the reader.
	ID       int64
	Hostname string
	// Generation is the droplet's; see inventory.Droplet.
	Generation int64
	// ImageDigest identifies the container's image. It is set only in a backend that HasAffinity.
	ImageDigest string
	// IsDraining tells a server that is being removed from one that boots. It is set only in backends that treat them differently.
	IsDraining bool
	// IsOnTrial has the server's requests counted apart from those of its generation.
	IsOnTrial bool
}

// MaxServerID is the highest ServerID. HAProxy takes higher ones, but those that
// are equal modulo 2^20 share their places on the ring of consistent hashing (lb_chash.c:
// 32 bits for 4,096 places of each server). What is left up to 2^20 is for servers
// of the operator's own template.
const MaxServerID = inventory.MaxServerID

// EventStreamNice is the priority with which the template marks event streams. No other mark shows in "show sess".
const EventStreamNice = 7

// Balances are the algorithms that take servers at run time.
var Balances = schema.OneOf[inventory.Backend]("balance")

// WithDefaults returns the settings with the default in each field that is zero.
func (g Global) WithDefaults() Global { return schema.WithDefaults(g) }

// WithDefaults returns the timeouts with the default in each one that is zero.
func (t Timeouts) WithDefaults() Timeouts { return schema.WithDefaults(t) }

func (b Backend) withDefaults() Backend {
	b.setOwnDefaults()
	b.Options = otherOptions(b.Options.WithDefaults())
	return b
}

var defaultOptions = inventory.Backend{}.WithDefaults()

// defaultHealthyStatus also accepts a 429, because checks can use up an application's rate limit on all droplets together. The node
// still reports it as a failure of a droplet that does not serve yet.
var defaultHealthyStatus = defaultOptions.HealthStatus + ",429"

// setOwnDefaults is withDefaults without Options, whose defaults take reflection.
func (b *Backend) setOwnDefaults() {
	usual := &defaultOptions
	b.Balance = cmp.Or(b.Balance, usual.Balance)
	b.HealthCheckHost = cmp.Or(b.HealthCheckHost, "localhost")
	b.HealthyStatus = cmp.Or(b.HealthyStatus, defaultHealthyStatus)
	b.CheckInter = cmp.Or(b.CheckInter, time.Duration(usual.CheckInterval))
	b.CheckFall = cmp.Or(b.CheckFall, usual.Fall)
	b.CheckRise = cmp.Or(b.CheckRise, usual.Rise)
}

// FindBackend returns the backend of that name, or nil.
func FindBackend(c *Config, name string) *Backend {
	for i := range c.Backends {
		if c.Backends[i].Name == name {
			return &c.Backends[i]
		}
	}
	return nil
}

// WithoutEjected returns the configuration with weight 0 for servers that are ejected.
func (c Config) WithoutEjected() Config {
	c.Backends = slices.Clone(c.Backends)
	for i := range c.Backends {
		servers := slices.Clone(c.Backends[i].Servers)
		for j := range servers {
			if servers[j].IsEjected {
				servers[j].Weight = 0
			}
		}
		c.Backends[i].Servers = servers
	}
	return c
}
