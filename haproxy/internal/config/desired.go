package config

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// ServingWeight is the weight of a server that gets new sessions, unless its droplet's record has another.
const ServingWeight = inventory.DefaultWeight

// retryAfter is how long a droplet usually takes until it serves.
const retryAfter = 90 * time.Second

// Wanted is base with a backend for each pool and, in it, a server for each of
// the pool's droplets that has an address and is not yet being deleted. Only a
// Serving droplet has a weight. What a Sync gives servers may be less; see Server.
func Wanted(base Config, pools inventory.Pools, droplets inventory.Droplets) Config {
	return desiredConfig(base, &inventory.State{Pools: pools, Droplets: droplets})
}

// desiredConfig is Wanted for a whole state, whose rollouts also say which releases were rolled back.
func desiredConfig(base Config, state *inventory.State) Config {
	pools, droplets := treatment.Served(state.Pools), state.Droplets
	base.Backends, base.Counted, base.ComparesSessions = make([]Backend, 0, pools.Len()), nil, false
	servers := make(map[string][]Server, pools.Len())
	for d := range droplets.Values() {
		if s, ok := serverOf(state, d, &base); ok {
			servers[d.Pool] = append(servers[d.Pool], s)
		}
	}
	for p := range pools.Values() {
		b := newBackend(p, &base)
		b.Servers = servers[p.Name]
		slices.SortFunc(b.Servers, func(a, b Server) int {
			return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Hostname, b.Hostname))
		})
		// Two records with one droplet's id must not make the whole file fail.
		b.Servers = slices.CompactFunc(b.Servers, func(a, b Server) bool { return a.Name == b.Name })
		base.Backends = append(base.Backends, b)
		comparesSessions := p.Policy.ScaleInOrder == inventory.LeastLoadedFirst
		if p.Autoscaling.IsActive() || comparesSessions {
			base.Counted = append(base.Counted, p.Name)
		}
		base.ComparesSessions = base.ComparesSessions || comparesSessions
	}
	slices.SortFunc(base.Backends, func(a, b Backend) int { return strings.Compare(a.Name, b.Name) })
	return base
}

// newBackend returns a pool's backend without servers.
func newBackend(p *inventory.Pool, base *Config) Backend {
	with := p.Backend.WithDefaults()
	b := Backend{
		Name:            p.Name,
		Options:         otherOptions(withCurrentWeights(p)),
		Hosts:           routing.PoolOf(&p.PoolSpec).Hosts,
		pendingRoutes:   p.PendingRoutes,
		HealthCheckHost: HealthCheckHost(&p.Backend),
		ChecksAsClient:  p.Backend.ChecksAsClient(),
		HealthyStatus:   healthyStatus(p),
		HasAffinity:     p.HasAffinity(),
		StreamDrain:     time.Duration(p.StreamDrainTime()),
		TimeoutServer:   time.Duration(with.Timeout),
		LogResponses:    p.Rollout != nil && p.Rollout.Canary != nil,
		RateLimit:       newRateLimit(p.Backend.RateLimit),
		Maintenance:     newMaintenance(p, base.File),
		ErrorPage:       newPage(with.ErrorPage, base.File),
		TLS:             newTLS(p.Backend.TLS, base.File),
		HTTP2:           with.Protocol == inventory.HTTP2,
	}
	b.setAliases(&with)
	if b.TCPPort != 0 {
		b.TimeoutTunnel, b.TimeoutServer = b.TimeoutServer, 0
		if with.HealthProtocol == "" { // by default, a connection is enough
			b.HealthCheckPath = p.Backend.HealthPath
		}
	}
	if b.Locality == inventory.LocalityBackup {
		b.Region = base.Region
	}
	if p.StartsOnDemand() {
		b.RetryAfter = retryAfter
	}
	return b
}

// healthyStatus returns the codes of healthy responses of a pool's droplets. HAProxy has one list for a backend, so that of previous
// templates counts as long as they have droplets.
func healthyStatus(p *inventory.Pool) string {
	lists := []string{cmp.Or(p.Backend.HealthStatus, defaultHealthyStatus)}
	for _, e := range p.FormerEndpoints {
		if former := cmp.Or(e.Endpoint.HealthStatus, defaultHealthyStatus); !slices.Contains(lists, former) {
			lists = append(lists, former)
		}
	}
	return strings.Join(lists, ",")
}

// HealthCheckHost returns the Host header with which droplets of a pool are asked whether they are healthy.
func HealthCheckHost(b *inventory.Backend) string {
	switch {
	case b.HealthHost != "":
		return b.HealthHost
	case b.TLS != nil && b.TLS.ServerName != "":
		return b.TLS.ServerName
	}
	return "localhost"
}

// serverOf is the server of a droplet that should be in its backend in a configuration with all of base.
func serverOf(state *inventory.State, d *inventory.Droplet, base *Config) (Server, bool) {
	p := state.Pools.Get(d.Pool)
	if p == nil || d.Upstream != nil && !d.Upstream.BelongsTo(p) || d.Phase == inventory.Requested || d.Phase == inventory.Deleting ||
		d.IsRestarting() {
		return Server{}, false
	}
	region, backend := base.Region, &p.Backend
	if len(p.FormerEndpoints) > 0 || p.Rename != nil {
		backend = new(p.BackendOf(d))
	}
	address, ok := addressFrom(region, backend, d)
	if !ok {
		return Server{}, false
	}
	if u := d.Upstream; u != nil && u.Tag == "" && !backend.MaySendTo(address) { // a removed member can outlast backend.tls
		return Server{}, false
	}
	s := Server{
		Name: ServerName(d.ID), Address: address, Port: backend.WithDefaults().Port, Own: ownSettings(p, backend, base.File),
		ServerID: d.ServerID, ID: d.ID, Hostname: hostnameOf(d), Generation: d.Generation, IsOnTrial: d.IsOnTrial,
		IsFaulty: (p.Backend.StickyCookie != "" || p.KeepsClientsOnGeneration()) && state.IsFaulty(d),
	}
	s.IsDraining = d.Phase == inventory.Draining && (p.KeepsClientsOnGeneration() || p.StreamDrainTime() > 0)
	if c := state.ContainerOf(p, d); c != nil && p.HasAffinity() {
		s.ImageDigest = c.Digest
	}
	if d.Upstream != nil {
		s.Port = cmp.Or(d.Upstream.Port, s.Port)
	}
	if s.ServerID > MaxServerID { // the leader gives it another
		s.ServerID = 0
	}
	if d.Phase == inventory.Serving {
		s.Weight, s.IsEjected = weightOf(d), d.IsEjected()
		s.Ramp = time.Duration(p.Backend.SlowStart)
		if d.HasRamp {
			s.Ramp = max(s.Ramp, time.Duration(p.Rollout.WithDefaults().WeightRamp))
		}
		if s.Ramp > 0 {
			s.Served = d.Served
		}
	}
	if d.IsRemote(region) {
		switch p.Backend.Locality {
		case inventory.LocalityPrefer:
			if p.Template.HasRegion(region) || p.Members != nil { // otherwise there is none to favour
				s.Weight = uint16(inventory.RemoteWeight(int(s.Weight)))
			}
		case inventory.LocalityBackup:
			s.IsBackup = true
		}
	}
	return s, true
}

// hostnameOf returns the name of a droplet, or a member's address in the form of a host name.
func hostnameOf(d *inventory.Droplet) string {
	if d.Upstream == nil {
		return d.Name
	}
	if d.Upstream.Tag != "" {
		return d.Upstream.Name
	}
	return strings.ReplaceAll(d.Upstream.Address.StringExpanded(), ":", "-")
}

// weightOf returns the weight of a droplet that serves. A record that was written by hand may have any.
func weightOf(d *inventory.Droplet) uint16 {
	if d.Weight == 0 {
		return ServingWeight
	}
	return uint16(min(max(d.Weight, 1), inventory.MaxWeight))
}

const serverPrefix = "www-"

// ServerName is that of a droplet's server line, in DOProxy's form.
func ServerName(id int64) string { return serverPrefix + strconv.FormatInt(id, 10) }

// addressFrom is where a node in a region reaches a droplet's app.
func addressFrom(region string, b *inventory.Backend, d *inventory.Droplet) (netip.Addr, bool) {
	switch {
	case !d.IsRemote(region) || d.ID == 0:
	case b.UsesPublicAddresses():
		return d.PublicIPv4, d.PublicIPv4.IsValid()
	case b.RemoteAddress == inventory.RemotePrivate:
		return d.PrivateIPv4, d.PrivateIPv4.IsValid()
	}
	return Address(d)
}

// Address is where a droplet's app is reached from its own region: the private address, or
// the public one of a droplet that has no other.
func Address(d *inventory.Droplet) (netip.Addr, bool) {
	if d.ID == 0 {
		return netip.Addr{}, false
	}
	if d.PrivateIPv4.IsValid() {
		return d.PrivateIPv4, true
	}
	return d.PublicIPv4, d.PublicIPv4.IsValid()
}
