package firewall

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

const enableFix = "apply `firewalls: {managed: true}`"

func newCondition(kind inventory.EventType, subject, pool, message, fix string) inventory.Condition {
	return inventory.Condition{Key: fmt.Sprint(kind, " ", subject, " ", pool), Type: kind, Pool: pool, Message: message, Fix: fix}
}

// admits reports whether a rule that matches allows a port, and none that matches denies it.
func admits(rules []Rule, port uint16, matches func(Rule) bool) (isAllowed bool) {
	for _, r := range rules {
		if covers(r, port) && matches(r) {
			if r.Deny {
				return false
			}
			isAllowed = true
		}
	}
	return isAllowed
}

func hasNetwork(r Rule, matches func(netip.Prefix) bool) bool {
	return slices.ContainsFunc(r.From, func(text string) bool { return matches(parseNetwork(text)) })
}

// blocksClients describes why no client can reach a port of a load balancer. A port that a user has narrowed is not blocked.
func (in *input) blocksClients(port uint16, overIPv6 bool) (problem, fix string) {
	tag := in.balancerTag()
	isForClients := func(r Rule) bool {
		if r.Deny || overIPv6 {
			return hasNetwork(r, func(n netip.Prefix) bool { return n.Addr().Is6() == overIPv6 && (!r.Deny || n.Bits() == 0) })
		}
		return r.Ports != allPorts || len(r.From) > 0 || tag == "" || r.FromTag != tag // that rule is for the nodes among themselves
	}
	for i := range in.balancers {
		names, rules := in.filter(&in.balancers[i])
		if len(names) == 0 || admits(rules, port, isForClients) {
			continue
		}
		problem = fmt.Sprintf("firewall %s drops connections to port %d of %s", strings.Join(names, ", "), port, in.balancers[i].Name)
		fix = fmt.Sprintf("allow TCP port %d in that firewall", port)
		if overIPv6 {
			return problem + " over IPv6", fix + " from ::/0"
		}
		if !in.isManaged && in.balancerFirewall() != nil && !slices.Contains(in.httpPorts, port) {
			fix += ", or " + enableFix
		}
		return problem, fix
	}
	return "", ""
}

// blocksBalancers describes why a load balancer cannot reach a droplet of a pool.
func (in *input) blocksBalancers(p pool) (problem, fix string) {
	for i := range in.droplets {
		d := &in.droplets[i]
		if d.Pool != p.name {
			continue
		}
		names, rules := in.filter(d)
		for j := 0; j < len(in.balancers) && len(names) > 0; j++ {
			from := &in.balancers[j]
			for _, port := range p.ports {
				if admits(rules, port, func(r Rule) bool { return hasSource(r, from) }) {
					continue
				}
				fix = fmt.Sprintf("allow TCP port %d from the load balancers in that firewall", port)
				if !in.isManaged {
					fix += ", or " + enableFix
				}
				return fmt.Sprintf("firewall %s drops connections from %s to port %d of %s", strings.Join(names, ", "), from.Name, port, d.Name), fix
			}
		}
	}
	return "", ""
}

func hasSource(r Rule, d *cloud.Droplet) bool {
	sources := r.Sources()
	return slices.Contains(sources.DropletIDs, int(d.ID)) ||
		slices.ContainsFunc(sources.Tags, func(tag string) bool { return containsFold(d.Tags, tag) }) ||
		hasNetwork(r, func(n netip.Prefix) bool { return n.Contains(d.PrivateIPv4) || n.Contains(d.PublicIPv4) })
}

// audit returns the conditions that concern the whole cluster.
func (in *input) audit() (all []inventory.Condition) {
	for _, port := range in.httpPorts {
		problem, fix := in.blocksClients(port, false)
		if problem == "" && in.usesIPv6 {
			problem, fix = in.blocksClients(port, true)
		}
		if problem != "" {
			all = append(all, newCondition(condition.FirewallBlocked, fmt.Sprint(port), "", problem, fix))
		}
	}
	if tag := in.balancerTag(); tag != "" && (in.isManaged || !in.isDecided) && in.balancerFirewall() == nil {
		if names, _ := in.filter(&in.balancers[0]); len(names) == 0 {
			all = append(all, newCondition(condition.FirewallExposed, "load balancers", "", "the load balancers have no cloud firewall",
				"run `doproxy launch --name "+strings.TrimPrefix(tag, balancerTagPrefix)+"` to recreate it"))
		}
	}
	if in.isDecided {
		return all
	}
	var exposed []string
	for _, p := range in.pools {
		if ports := in.exposedPorts(p); ports != "" {
			exposed = append(exposed, fmt.Sprintf("%s (%s)", p.name, ports))
		}
	}
	const most = 5
	exposed = prose.Shorten(exposed, most)
	if len(exposed) > 0 {
		all = append(all, newCondition(condition.FirewallExposed, "pools", "", "no cloud firewall keeps the internet from the droplets of "+
			strings.Join(exposed, ", "), enableFix+" to admit only the load balancers, or set it to false to accept this"))
	}
	return all
}

// exposedPorts describes the SSH, application and health ports of a pool that anyone can reach.
func (in *input) exposedPorts(p pool) (text string) {
	isPublic := func(r Rule) bool { return hasNetwork(r, func(n netip.Prefix) bool { return n.Bits() == 0 }) }
	for i := range in.droplets {
		d := &in.droplets[i]
		if d.Pool != p.name || !d.PublicIPv4.IsValid() && !d.PublicIPv6.IsValid() {
			continue
		}
		names, rules := in.filter(d)
		if len(names) == 0 {
			return "all ports"
		}
		var open []string
		for _, port := range append([]uint16{sshPort}, p.ports...) {
			if admits(rules, port, isPublic) {
				open = append(open, fmt.Sprint("port ", port))
			}
		}
		text = cmp.Or(text, strings.Join(open, ", "))
	}
	return text
}
