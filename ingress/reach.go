package ingress

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/prose"
)

// reportReach reports the nodes that lack a part of the network.
func (p *pass) reportReach() {
	var closed []string
	for _, name := range p.nodes.order {
		st := p.nodes.status(name)
		p.reportUnreachablePools(name, st)
		if st.Cause == eligibility.CutOff {
			p.condition("no internet "+name, condition.NodeNoInternet, name,
				name+" is cut off from the internet: other nodes cannot connect to its "+
					"public address, no client arrives, and DigitalOcean's API does not respond to it").Fix =
				"check its public network interface and firewall from DigitalOcean's console"
			continue
		}
		if st.LacksAPI {
			p.reportNoAPI(name)
		}
		if st.IsClosedToPeers {
			closed = append(closed, name)
		}
	}
	p.reportClosed(closed)
}

func (p *pass) reportUnreachablePools(name string, st nodeStatus) {
	const mostPools = 5
	if len(st.Unreachable) == 0 {
		return
	}
	what := "any server of pool " + prose.List(st.Unreachable, mostPools)
	fix := "check that it is in the droplets' VPC and that their firewall allows it"
	if m := p.State.Members.Get(name); m != nil && m.NoCloud {
		fix = "check its route to those servers, and that their firewall allows it"
	} else if st.ReachesNoPool {
		what = "any droplet"
	}
	message := fmt.Sprintf("%s cannot reach %s, but other nodes can", name, what)
	isForced := func(address netip.Addr) bool {
		a := p.State.Assignments.Get(address)
		return a != nil && a.Node == name && a.Forced == name
	}
	addresses := p.State.Settings.Ingress.ReservedIPs
	if i := slices.IndexFunc(addresses, isForced); i >= 0 {
		message += fmt.Sprintf("; it keeps %s because of a forced failover", addresses[i])
		fix += fmt.Sprintf("; to end the override, run `doproxy failover %s`", addresses[i])
	}
	p.condition("cut off "+name, condition.NodeCutOff, name, message).Fix = fix
}

func (p *pass) reportNoAPI(name string) {
	message := fmt.Sprintf("DigitalOcean's API does not respond to %s, but does to other nodes", name)
	fix := "check its DNS resolver, its outbound firewall rules, and whether Cloudflare or a proxy blocks it"
	if name == p.State.Leader.Name {
		message += ": scaling and failover are suspended while it leads"
		fix += "; to elect another leader now, run `doproxy node restart " + name + "`"
	}
	p.condition("no API "+name, condition.NodeNoAPI, name, message).Fix = fix
}

// reportClosed reports the nodes to whose public addresses no peer connects. If that is so for all, a firewall probably admits only a CDN.
func (p *pass) reportClosed(closed []string) {
	if len(closed) == 0 {
		return
	}
	isOpen := func(name string) bool { return eligibility.IsPublicAddressOpen(p.State, name) }
	if !slices.ContainsFunc(p.nodes.order, isOpen) {
		p.condition("probes blocked", condition.NodeProbesBlocked, "",
			"the nodes cannot connect to each other's public addresses, so it takes up to "+
				"10s longer to notice one that is cut off from the internet").Fix = "allow the nodes' public addresses on the HTTP port in the firewall"
		return
	}
	for _, name := range closed {
		p.condition("unreachable "+name, condition.NodeUnreachable, name,
			fmt.Sprintf("other nodes cannot connect to %s's public address, so clients "+
				"may not either; it keeps its traffic", name)).Fix = "check its firewall and its load; to move its traffic, run `doproxy node drain " +
			name + "`"
	}
}
