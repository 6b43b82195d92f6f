package dosim

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
)

// Network is how the network between a region's droplets and their clients behaves; the zero value is a good one.
// The API lists the droplets as before.
type Network struct {
	// Unreachable loses all packets: connections to the droplets time out, and those that are open stay silent
	// until it ends. It is about every address of the droplets.
	Unreachable bool `json:"unreachable"`
	// From are the IPv4 addresses of the clients that Unreachable is about; empty is all clients. A client on this
	// machine has the address 127.0.0.1 unless it chooses another, as HAProxy does with "source".
	From []netip.Addr `json:"from,omitempty"`
	// Latency is how much later the droplets' HTTP servers answer, health checks too.
	Latency Duration `json:"latency"`
}

func (n Network) validate() error {
	if n.Latency < 0 || n.Latency > Duration(maxSlow) {
		return fmt.Errorf("latency is %s: give a duration of 0 to %s", n.Latency, maxSlow)
	}
	if len(n.From) > 0 && !n.Unreachable {
		return errors.New("from lists clients that cannot reach the region: also set unreachable")
	}
	for i, a := range n.From {
		if !a.Is4() || slices.Contains(n.From[:i], a) {
			return fmt.Errorf("from has %q: give IPv4 addresses, such as 127.100.255.1, each once", a)
		}
	}
	return nil
}

// outage returns a new outage, or nil if packets pass.
func (n Network) outage() *outage {
	if !n.Unreachable {
		return nil
	}
	return &outage{from: n.From, ended: make(chan struct{})}
}

// adminNetworks is GET /_sim/regions: the network of each region.
func (s *account) adminNetworks(*http.Request) (any, error) {
	all := map[string]Network{}
	for _, r := range catalogueRegions {
		all[r.Slug] = s.state.Networks[r.Slug]
	}
	return map[string]any{"regions": all}, nil
}

// adminSetNetwork is PUT /_sim/regions/{region}.
func (s *Sim) adminSetNetwork(r *http.Request) (any, error) {
	region := findRegion(r.PathValue("region"))
	if region == nil {
		return nil, fmt.Errorf("region %s: %w", r.PathValue("region"), errAdminNotFound)
	}
	var n Network
	if err := decodeAdmin(r, &n); err != nil {
		return nil, err
	}
	if err := n.validate(); err != nil {
		return nil, err
	}
	if err := s.applyNetwork(region.Slug, n); err != nil {
		return nil, errors.Join(err, s.applyNetwork(region.Slug, s.state.Networks[region.Slug]))
	}
	if s.state.Networks == nil {
		s.state.Networks = map[string]Network{}
	}
	s.state.Networks[region.Slug] = n
	s.log.Info("network changed", "region", region.Slug, "unreachable", n.Unreachable, "latency", n.Latency.String())
	return s.adminNetworks(r)
}

// applyNetwork gives a network to the droplets of a region that exist.
func (s *Sim) applyNetwork(region string, n Network) error {
	for _, d := range s.state.Droplets {
		if d.Region != region || d.app == nil {
			continue
		}
		if err := d.app.setNetwork(n, s.state.isIsolated(d)); err != nil {
			return fmt.Errorf("droplet %d: %w", d.ID, err)
		}
	}
	return nil
}
