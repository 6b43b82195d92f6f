package dosim

import (
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// peeringAPI serves VPC peerings.
type peeringAPI struct {
	vpcAPI
	applyIsolation func()
}

func (s peeringAPI) routes(api register) {
	api("GET", "/v2/vpcs/{vpc_id}/peerings", withResource(s.vpc, s.listPeerings))
	api("POST", "/v2/vpcs/{vpc_id}/peerings", withResource(s.vpc, s.createPeering))
}

var peeringName = lazyregexp.New(`^[a-zA-Z0-9-]+$`)

// peering routes private addresses between two VPCs, and no further.
type peering struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	VPCs      []string  `json:"vpc_ids"`
	Status    string    `json:"status"`
	CreatedAt time.Time `json:"created_at"`
}

func (s peeringAPI) listPeerings(r *request, v *vpc) answer {
	isOfOthers := func(p *peering) bool { return !slices.Contains(p.VPCs, v.ID) }
	return page(r, "peerings", slices.DeleteFunc(slices.Clone(s.state.Peerings), isOfOthers))
}

func (s peeringAPI) createPeering(r *request, v *vpc) answer {
	var body struct {
		Name string
		VPC  string `json:"vpc_id"`
	}
	if err := r.decode(&body); err != nil {
		return undecodable(err)
	}
	switch {
	case !peeringName.MatchString(body.Name):
		return unprocessable("name is invalid: only letters, numbers and dashes are allowed")
	case slices.ContainsFunc(s.state.Peerings, func(p *peering) bool { return p.Name == body.Name }):
		return unprocessable("name must be unique")
	case s.state.vpc(body.VPC) == nil:
		return unprocessable("vpc_id is invalid: give the ID of a VPC")
	case s.state.hasRoute(v.ID, body.VPC):
		return unprocessable("vpc_id is invalid: the VPCs are the same, or already peered")
	}

	p := &peering{ID: newUUID(), Name: body.Name, VPCs: []string{v.ID, body.VPC}, Status: "ACTIVE"}
	p.CreatedAt = r.now.UTC().Truncate(time.Second)
	s.state.Peerings = append(s.state.Peerings, p)
	s.applyIsolation()
	return answer{status: http.StatusAccepted, body: map[string]any{"peering": p}}
}

// hasRoute reports whether droplets in two VPCs reach each other's private addresses. No VPC spans regions.
// Source: docs.digitalocean.com/products/networking/vpc/details/limits.
func (st *state) hasRoute(from, to string) bool {
	return from == to || slices.ContainsFunc(st.Peerings, func(p *peering) bool {
		return slices.Contains(p.VPCs, from) && slices.Contains(p.VPCs, to)
	})
}

// isIsolated reports whether a droplet's private address drops all packets. Clients on loopback cannot be told apart, so they count as
// being in the VPCs of all hosted droplets. Without a hosted droplet, they reach every VPC.
func (st *state) isIsolated(d *droplet) bool {
	hasHosted := false
	for _, client := range st.Droplets {
		if client.Hosted && st.hasRoute(client.VPC, d.VPC) {
			return false
		}
		hasHosted = hasHosted || client.Hosted
	}
	return hasHosted
}

// unroutedFrom returns the private addresses that a droplet has no route to.
func (st *state) unroutedFrom(from *droplet) (all []netip.Addr) {
	for _, d := range st.Droplets {
		if !st.hasRoute(from.VPC, d.VPC) {
			all = append(all, d.Private)
		}
	}
	return all
}

// applyIsolation updates the droplets' networks after a change of the peerings or the hosted droplets.
func (s *Sim) applyIsolation() {
	for _, d := range s.state.Droplets {
		if d.app != nil {
			s.configureApp(d)
		}
	}
}
