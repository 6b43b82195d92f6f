package haproxy

import (
	"net/netip"
	"text/template"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// Drift is one thing in which a HAProxy is not as its Sync had left it.
type Drift = config.Drift

// Config is the whole desired state of one HAProxy. The zero values of its
// options mean the defaults named beside them. unusedoptions.go explains the option tags.
type Config = config.Config

// TLS says how the certificates of a backend's servers are verified.
type TLS = config.TLS

// Node is a load balancer of the cluster.
type Node = config.Node

// Global holds the settings of the process.
type Global = config.Global

// Bind is an address that clients connect to.
type Bind = config.Bind

// Timeouts are those of HAProxy's "defaults" section.
type Timeouts = config.Timeouts

// Server is one line of a backend.
type Server = config.Server

// Backend is one pool of servers.
type Backend = config.Backend

// MaxServerID is the highest ServerID. HAProxy takes higher ones, but those that
// are equal modulo 2^20 share their places on the ring of consistent hashing (lb_chash.c:
// 32 bits for 4,096 places of each server). What is left up to 2^20 is for servers
// of the operator's own template.
const MaxServerID = config.MaxServerID

// Balances are the algorithms that take servers at run time.
var Balances = config.Balances

// ReloadReason is why a backend's servers come by reloads.
type ReloadReason = config.ReloadReason

// ReloadReasons are the backends of a rendered file, in the order of the
// configuration, whose servers cannot be added at run time just as the file would
// give them. file is what the template makes of cfg, as Render returns it.
func ReloadReasons(t *template.Template, cfg Config, file []byte) []ReloadReason {
	return config.ReloadReasons(t, cfg, file)
}

// HTTPS is what HAProxy has to know for the certificates that the cluster gets. Beside whether it is set at all, it changes at run time.
type HTTPS = config.HTTPS

// IsOwnFile reports whether doproxy wrote this configuration file.
func IsOwnFile(content []byte) bool { return config.IsOwnFile(content) }

// TakesClients reports whether a configuration file has a section that takes connections.
func TakesClients(content []byte) bool { return config.TakesClients(content) }

// DropletIDs are those of the droplets that a configuration file balances over, by its
// servers' names, which DOProxy chose as doproxy does.
func DropletIDs(file []byte) (ids []int64) { return config.DropletIDs(file) }

// ClientPorts are those at which a configuration file takes what it sends to droplets.
func ClientPorts(file []byte) (ports []string) { return config.ClientPorts(file) }

// OwnSettings are what servers of one backend may differ in beside their ports. A server that has some is added by a reload: the health
// check is the backend's, and names the servers that are asked for another path.
type OwnSettings = config.OwnSettings

// Page is a text that HAProxy serves itself.
type Page = config.Page

// Maintenance is a page that clients get in place of a backend's servers.
type Maintenance = config.Maintenance

// PendingRoutes returns, by backend, the pending routes with which requests stay where they are when the backends change from before to
// after. keeps reports whether one backend is to keep the requests that move to another. The backends of after have no pending routes.
func PendingRoutes(before, after []Backend, keeps func(from, to string) bool) map[string][]inventory.PendingRoute {
	return routing.PendingRoutes(config.Routing(before), config.Routing(after), keeps)
}

// RateLimit is how many requests of one client a backend takes.
type RateLimit = config.RateLimit

// DefaultTemplate is the text of the template that is used if the operator
// has none.
func DefaultTemplate() string { return config.DefaultTemplate() }

// ParseTemplate reads a template of a configuration file. A template sees
// .Global, .Binds, .Timeouts, .Closing, .Routes, .DefaultBackend, .LogResponses and .Backends; a backend
// there has the fields of Backend, ServerOptions and ServerLines: all its
// server lines, ready made. (A template may range over .Servers instead, but
// servers added at run time get ServerOptions alone.) The function
// ms writes a duration. A text that only defines named blocks extends the built-in template.
func ParseTemplate(text string) (*template.Template, error) { return config.ParseTemplate(text) }

// TemplateFile returns a function that reads and parses the file at each call,
// for Options.Template.
func TemplateFile(path string) func() (*template.Template, error) { return config.TemplateFile(path) }

// Render writes the configuration file. A nil template is the default one. The
// configuration is validated first.
func Render(tmpl *template.Template, cfg Config) ([]byte, error) { return config.Render(tmpl, cfg) }

// RoutedBackends returns of the pools what decides where requests go.
func RoutedBackends(pools inventory.Pools) (all []Backend) { return config.RoutedBackends(pools) }

// Reroute is what one backend takes from another by a change.
type Reroute = routing.Reroute

// Reroutes returns which requests go to another backend after a change than before it, of backends that stay. It goes by Routes, as
// HAProxy does.
func Reroutes(before, after []Backend) (all []Reroute) {
	return routing.Reroutes(config.Routing(before), config.Routing(after))
}

// Route says which backend takes the requests for a host and a path.
type Route = routing.Route

// Routes returns the ways into backends, the most specific first: an exact host comes before one with a star, the longer
// of two of those before the shorter, and any host last; for one host the longer path comes first. The first route that
// matches a request is the one that counts. Where two backends have the same route, it is that of the first by name; one
// that has the path "/" comes before one that has no path. The requests of a backend's pending routes go to the backends that keep them.
// Nothing else decides where a request goes.
func Routes(backends []Backend) []Route { return routing.Routes(config.Routing(backends)) }

// RouteHeader is the header with which the agent asks HAProxy for the backend that takes a request: a request from a loopback address
// has Sync.RouteSecret in it, and the response the backend's name. Droplets do not get it.
const RouteHeader = config.RouteHeader

// RouteExample is a request that one route takes.
type RouteExample = routing.RouteExample

// Tracker is Wanted for one inventory after the other: its cost follows what
// changed in between. Records must be immutable, each change a new one, as a
// Mirror keeps them. The Configs share what did not change.
type Tracker = config.Tracker

// NewTracker returns a tracker of Configs that have all of base but its backends.
func NewTracker(base Config) *Tracker { return config.NewTracker(base) }

// TemplateWarning names the options of a valid configuration that a custom template ignores. It is empty if there are none.
func TemplateWarning(t *template.Template, cfg Config) string { return config.TemplateWarning(t, cfg) }

// CheckSocketPath reports whether a Unix socket can have this path.
func CheckSocketPath(path string) error { return config.CheckSocketPath(path) }

// ServingWeight is the weight of a server that gets new sessions, unless its droplet's record has another.
const ServingWeight = config.ServingWeight

// Wanted is base with a backend for each pool and, in it, a server for each of
// the pool's droplets that has an address and is not yet being deleted. Only a
// Serving droplet has a weight. What a Sync gives servers may be less; see Server.
func Wanted(base Config, pools inventory.Pools, droplets inventory.Droplets) Config {
	return config.Wanted(base, pools, droplets)
}

// HealthCheckHost returns the Host header with which droplets of a pool are asked whether they are healthy.
func HealthCheckHost(b *inventory.Backend) string { return config.HealthCheckHost(b) }

// ServerName is that of a droplet's server line, in DOProxy's form.
func ServerName(id int64) string { return config.ServerName(id) }

// Address is where a droplet's app is reached from its own region: the private address, or
// the public one of a droplet that has no other.
func Address(d *inventory.Droplet) (netip.Addr, bool) { return config.Address(d) }
