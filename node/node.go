// Package node is one load balancer's side of the cluster. It brings the node's
// HAProxy to what the inventory says, keeps servers in it that no request sent
// away, and reports to the cluster what HAProxy runs and finds.
package node

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Identity is what a node's report and its member record say about the node itself.
type Identity struct {
	Name    string
	Version string // of the agent
	// Supervisor is what starts the agent again when it ends; empty is not known.
	Supervisor string
	// SSHHostKey is the machine's public host key, if it is known.
	SSHHostKey string
	// PublicIPv4, PublicIPv6 and PrivateIPv4 are the zero Addr if they are not known.
	PublicIPv4, PublicIPv6, PrivateIPv4 netip.Addr
	Droplet                             int64    // the node's own id at the cloud; zero is not known
	Region                              string   // where the node is; empty is not known
	URLs                                []string // at which its HAProxy takes clients
	PeerAddress, PeerKey                string   // see inventory.Member
	Store, LaunchedAs                   string   // see inventory.Member
	NeverLead, NoCloud                  bool     // see inventory.Member
}

// Mirror is the node's copy of the inventory; *mirror.Mirror is one.
type Mirror interface {
	State() *inventory.State
	Subscribe() (wake <-chan struct{}, cancel func())
}

// Committer writes to the store; every inventory.Store is one.
type Committer interface {
	Commit(ctx context.Context, txn inventory.Txn) (inventory.Revision, error)
}

// Journal takes events and returns at once; *inventory.Journal is one.
type Journal interface {
	Record(e inventory.Event)
}

const (
	minRetry = 100 * time.Millisecond
	maxRetry = 5 * time.Second
)

// timestamp is the time of a clock as records have it.
func timestamp(now func() time.Time) time.Time { return timing.Stamp(now()) }

// isDrained says whether an operator wants a node without clients.
func isDrained(state *inventory.State, node string) bool {
	m := state.Members.Get(node)
	return m != nil && !m.Drained.IsZero()
}

// regionOf returns where a node is: what its configuration says, or its record; empty if neither does.
func regionOf(base haproxy.Config, state *inventory.State, node string) string {
	if m := state.Members.Get(node); base.Region == "" && m != nil {
		return m.Region
	}
	return base.Region
}

// comparedPools returns the pools whose requests are counted by generation, sorted.
func comparedPools(state *inventory.State) []string {
	pools := canaries(state)
	for name, p := range state.Pools.All() {
		if release.IsWatched(state, p) || release.IsFirstWatched(state, p) {
			pools = append(pools, name)
		}
	}
	return lists.Set(pools)
}

// clusterNodes returns the nodes that belong to the cluster, by name.
func clusterNodes(state *inventory.State) []haproxy.Node {
	nodes := make([]haproxy.Node, 0, state.Members.Len())
	for name, m := range state.Members.All() {
		nodes = append(nodes, haproxy.Node{Name: name, PrivateIPv4: m.PrivateIPv4, PublicIPv4: m.PublicIPv4})
	}
	slices.SortFunc(nodes, func(a, b haproxy.Node) int { return strings.Compare(a.Name, b.Name) })
	return nodes
}

// entrance is what of the cluster's settings HAProxy's configuration has.
type entrance struct {
	trustedProxies, proxyProtocol []netip.Prefix
	stripsProxyHeaders            bool
	stripsByDefault               bool
	maxHeader                     int
	https                         *haproxy.HTTPS
	modernCiphers                 bool
	clientCA                      string
	maxClientConnections          int
	heldRedirects                 []string
}

func entranceOf(state *inventory.State) entrance {
	in := &state.Settings.Ingress
	return entrance{
		prefixes(in.TrustedProxies), prefixes(in.ProxyProtocol), in.StripProxyHeaders != nil && *in.StripProxyHeaders, in.StripsByDefault(),
		in.MaxHeaderKiB << 10, httpsOf(state), state.UsesModernCiphers(), in.ClientCA,
		in.MaxConnectionsPerClient, hostcert.HeldRedirects(state),
	}
}

func prefixes(networks []inventory.Network) (all []netip.Prefix) {
	for _, n := range networks {
		all = append(all, n.Prefix)
	}
	return all
}

func (e entrance) set(cfg *haproxy.Config) {
	cfg.ClientCA = e.clientCA
	cfg.MaxClientConnections = e.maxClientConnections
	cfg.AbortsOnClose = true
	cfg.TrustedProxies, cfg.ProxyProtocol, cfg.MaxHeader, cfg.HTTPS = e.trustedProxies, e.proxyProtocol, e.maxHeader, e.https
	cfg.StripProxyHeaders = e.stripsProxyHeaders
	cfg.StripsByDefault = e.stripsByDefault
	cfg.ModernCiphers = e.modernCiphers
}

// served returns a state whose pools serve the hosts whose redirects wait for a certificate.
func (e entrance) served(state *inventory.State) *inventory.State {
	if len(e.heldRedirects) == 0 {
		return state
	}
	next := *state
	next.Pools = hostcert.WithoutRedirects(state.Pools, e.heldRedirects)
	return &next
}

// canaries returns the pools of which a canary is judged, by name.
func canaries(state *inventory.State) (pools []string) {
	for name, rollout := range state.Rollouts.All() {
		if release.AwaitsCanary(rollout) && state.Pools.Get(name) != nil {
			pools = append(pools, name)
		}
	}
	for p := range state.Pools.Values() {
		if p.Shift.IsActive() { // its pools are compared like generations
			pools = append(pools, p.SplitPools()...)
		}
	}
	return lists.Set(pools)
}
