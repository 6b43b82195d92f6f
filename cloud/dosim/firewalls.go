package dosim

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// firewallAPI serves firewalls and their rules.
type firewallAPI struct {
	*account
	timeline      *timeline
	applyMachines func()
}

func (s firewallAPI) routes(api register) {
	api("GET", "/v2/firewalls", s.listFirewalls)
	api("POST", "/v2/firewalls", s.createFirewall)
	api("GET", "/v2/firewalls/{firewall_id}", withResource(s.firewall, s.getFirewall))
	api("PUT", "/v2/firewalls/{firewall_id}", withResource(s.firewall, s.updateFirewall))
	api("DELETE", "/v2/firewalls/{firewall_id}", withResource(s.firewall, s.deleteFirewall))
	api("POST", "/v2/firewalls/{firewall_id}/rules", s.addFirewallRules)
	api("DELETE", "/v2/firewalls/{firewall_id}/rules", s.removeFirewallRules)
}

var firewallName = lazyregexp.New(`^[a-zA-Z0-9][a-zA-Z0-9.-]+$`)

// firewall is a cloud firewall, in the API's own form. It filters only the traffic of machines.
type firewall struct {
	ID            string          `json:"id"`
	Status        string          `json:"status"`
	CreatedAt     time.Time       `json:"created_at"`
	Pending       []pendingChange `json:"pending_changes"`
	Name          string          `json:"name"`
	InboundRules  []firewallRule  `json:"inbound_rules"`
	OutboundRules []firewallRule  `json:"outbound_rules"`
	DropletIDs    []int           `json:"droplet_ids"`
	Tags          []string        `json:"tags"`

	// previous is the version that droplets have until due, or nil.
	previous *firewall
	due      time.Time
}

func (s firewallAPI) firewall(r *request) *firewall {
	i := slices.IndexFunc(s.state.Firewalls, func(f *firewall) bool { return f.ID == r.http.PathValue("firewall_id") })
	if i < 0 {
		return nil
	}
	return s.state.Firewalls[i]
}

func (s firewallAPI) listFirewalls(r *request) answer {
	return pageOf(r, "firewalls", s.state.Firewalls, s.firewallBody)
}

func (s firewallAPI) getFirewall(_ *request, f *firewall) answer {
	return ok(map[string]any{"firewall": s.firewallBody(f)})
}

// define reads what a request says of a firewall. refusal is not nil if DigitalOcean would not take it.
func (s firewallAPI) define(r *request, f *firewall) (refusal *answer) {
	var given firewall
	if err := r.decode(&given); err != nil {
		return new(undecodable(err))
	}
	given.ID, given.Status, given.CreatedAt, given.Pending = f.ID, "succeeded", f.CreatedAt, []pendingChange{}
	isTaken := slices.ContainsFunc(s.state.Firewalls, func(other *firewall) bool { return other.ID != f.ID && other.Name == given.Name })
	switch {
	case !firewallName.MatchString(given.Name):
		return new(badRequest("name is invalid: only letters, numbers, dashes and periods are allowed"))
	case len(given.InboundRules)+len(given.OutboundRules) == 0:
		return new(badRequest("must have at least one rule"))
	case isTaken:
		return new(refuse(409, "conflict", "duplicate name"))
	case slices.ContainsFunc(given.DropletIDs, func(id int) bool { return s.state.droplet(id) == nil }):
		return new(badRequest("one or more droplets were not found"))
	}
	if refusal := cmp.Or(s.checkTagsExist(r.now, given.Tags), s.acceptRules(r.now, given.InboundRules, given.OutboundRules)); refusal != nil {
		return refusal
	}
	return s.replaceFirewall(r.now, f, given) // as at DigitalOcean, whatever a PUT omits is reset
}

func (s firewallAPI) createFirewall(r *request) answer {
	f := &firewall{ID: newUUID(), CreatedAt: r.now.UTC().Truncate(time.Second)}
	if refusal := s.define(r, f); refusal != nil {
		return *refusal
	}
	s.state.Firewalls = append(s.state.Firewalls, f)
	s.startLag(r.now, varFirewall, f.ID)
	return accepted(map[string]any{"firewall": s.firewallBody(f)})
}

func (s firewallAPI) updateFirewall(r *request, f *firewall) answer {
	if refusal := s.define(r, f); refusal != nil {
		return *refusal
	}
	return ok(map[string]any{"firewall": s.firewallBody(f)})
}

func (s firewallAPI) deleteFirewall(_ *request, f *firewall) answer {
	deleteFrom(&s.state.Firewalls, f)
	return noContent
}
