package conflict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// RoutesFix gives running load balancers the routes of a new peering, which a droplet gets only when its network service starts.
// Source: docs.digitalocean.com/products/networking/vpc/how-to/update-peering-routes.
const RoutesFix = "run `systemctl restart systemd-networkd` on each load balancer, one at a time"

// Unreachable is a region of a pool to whose private addresses no load balancer has a route.
type Unreachable struct {
	Field        string // that names the region
	Problem, Fix string
}

// Text returns the problem and its fix.
func (u Unreachable) Text() string { return u.Problem + ": " + u.Fix }

// FindUnreachable returns the regions of a pool that have no load balancer, and are not known to be peered with one's VPC. Listing peerings
// would take another scope, so the evidence is backend.remote_address, or a droplet that serves there. It reads Members and Droplets.
func FindUnreachable(st *inventory.State, p *inventory.PoolSpec) (all []Unreachable) {
	hasRoute := p.Backend.RemoteAddress == inventory.RemotePrivate || p.Backend.UsesPublicAddresses()
	if hasRoute || p.Members != nil {
		return nil
	}
	near := balancerRegions(st)
	if len(near) == 0 {
		return nil
	}

	checked := append([]string{""}, near...) // a pool without a region gets that of the load balancers
	for i, v := range p.Template.Resolve() {
		if slices.Contains(checked, v.Region) || isServingIn(st, p.Name, v.Region) {
			continue
		}
		checked = append(checked, v.Region)
		field := p.Template.FieldOf(i, "template.region")
		all = append(all, Unreachable{
			Field:   field,
			Problem: fmt.Sprintf("%s is unreachable from the load balancers in %s without VPC peering", v.Region, strings.Join(near, ", ")),
			Fix:     fmt.Sprintf("set %s to %s; or peer the VPCs, set backend.remote_address to private, and %s", field, near[0], RoutesFix),
		})
	}
	return all
}

// NeedsPeering reports whether a load balancer reaches a droplet only through a peering that no droplet of its pool has shown to work.
func NeedsPeering(st *inventory.State, p *inventory.PoolSpec, d *inventory.Droplet) bool {
	if p.Backend.UsesPublicAddresses() || isServingIn(st, p.Name, d.Region) {
		return false
	}
	return slices.ContainsFunc(balancerRegions(st), d.IsRemote)
}

// balancerRegions returns the sorted regions of the load balancers, or none if one of them is unknown.
func balancerRegions(st *inventory.State) (regions []string) {
	for m := range st.Members.Values() {
		if m.Region == "" {
			return nil
		}
		regions = append(regions, m.Region)
	}
	return lists.Set(regions)
}

func isServingIn(st *inventory.State, pool, region string) bool {
	return slices.ContainsFunc(st.PoolDroplets(pool), func(d *inventory.Droplet) bool {
		return d.Region == region && d.Phase == inventory.Serving
	})
}
