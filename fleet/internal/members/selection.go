package members

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// maxMembers limits tags and host names as the schema limits addresses.
const maxMembers = 200

// selection has the servers that a pool should have, by ID. Only the fields that identify a server are used.
type selection map[int64]inventory.Upstream

// addressID returns a stable ID above those of droplets. It is a hash because sticky cookies show it to clients.
func addressID(uid, address string) int64 {
	sum := sha256.Sum256([]byte(uid + address))
	return 1<<48 | int64(binary.BigEndian.Uint64(sum[:])>>16)
}

// selectAddresses also reports whether every entry has an address.
func (p *planner) selectAddresses() (all selection, isComplete bool) {
	all, isComplete = selection{}, true
	add := func(name string, a netip.Addr, port uint16) {
		all[addressID(p.view.State.Meta.UID, name)] = inventory.Upstream{Name: name, Address: a, Port: port}
	}
	for _, entry := range p.pool.Members.Addresses {
		host, port := inventory.SplitMember(entry)
		if a, err := netip.ParseAddr(host); err == nil {
			add(entry, a, port)
			continue
		}
		addresses := p.resolve(entry, port, p.lookups[host])
		isComplete = isComplete && len(addresses) > 0
		for _, a := range addresses {
			add(entry+"="+a.String(), a, port)
		}
	}
	if len(all) > maxMembers {
		p.reportf(condition.MemberExcluded, "remove entries or DNS records", "it has over %d addresses, so the members do not change", maxMembers)
		return nil, false
	}
	return all, isComplete
}

// selectTagged returns nothing if the list is unusable, so that the pool keeps its members.
func (p *planner) selectTagged(l listing) selection {
	tag, all, rejected := p.pool.Members.Tag, selection{}, slices.Clone(l.gone)
	if l.failures > 1 || l.failures > 0 && len(p.servers) == 0 {
		p.reportf(condition.MemberListFailed, "check the token and DigitalOcean's status",
			"cannot list tag %s, so the members do not change: %v", tag, l.err)
	}
	if !l.isKnown {
		return nil
	}
	for i := range l.droplets {
		switch d := &l.droplets[i]; {
		case p.isManaged(d):
			rejected = append(rejected, d.ID)
		case d.Problem != "":
			p.reportf(condition.MemberExcluded, "", "the list's entry for %s is ignored: %s", d.Name, d.Problem)
		case !d.PrivateIPv4.IsValid(): // it is still being created
		case !p.isReachable(d, l):
			rejected = append(rejected, d.ID)
			p.reportf(condition.MemberExcluded, "remove its tag, or set backend.remote_address to private if the VPCs are peered",
				"%s has the tag %s, but is not in the load balancers' VPC", d.Name, tag)
		default:
			all[d.ID] = inventory.Upstream{Name: d.Name, Tag: tag, Address: d.PrivateIPv4, PublicIPv4: d.PublicIPv4, Region: d.Region}
		}
	}
	if len(all) == 0 || len(all) > maxMembers {
		p.reportf(condition.MemberListFailed, fmt.Sprintf("tag 1 to %d droplets, or correct members.tag", maxMembers),
			"tag %s selects %d usable droplets, so the members do not change", tag, len(all))
		return nil
	}
	for _, d := range p.servers {
		if _, isListed := all[d.ID]; !isListed && d.Upstream.Tag == tag && !d.Upstream.IsRemoved && !slices.Contains(rejected, d.ID) {
			all[d.ID] = *d.Upstream
		}
	}
	return all
}

// isManaged reports whether a droplet is a load balancer, or belongs to a pool with a template. Such droplets often share a tag with the
// members, for a firewall or a database.
func (p *planner) isManaged(d *cloud.Droplet) bool {
	return d.Pool != "" || p.view.State.LoadBalancer(d.ID, d.PrivateIPv4, d.PublicIPv4) != "" ||
		slices.ContainsFunc(d.Tags, func(tag string) bool { return strings.HasPrefix(tag, "doproxy-lb:") })
}

// isReachable reports whether the load balancers have a route to a droplet. If their VPC is unknown, health checks decide.
func (p *planner) isReachable(d *cloud.Droplet, l listing) bool {
	vpcs, b := slices.Collect(maps.Values(l.vpcs)), &p.pool.Backend
	if d.VPC == "" || len(vpcs) == 0 || slices.Contains(vpcs, "") || slices.Contains(vpcs, d.VPC) {
		return true
	}
	for node := range p.view.State.Members.Values() {
		if b.UsesPublicAddresses() && d.IsRemote(node.Region) {
			return true
		}
	}
	return b.RemoteAddress == inventory.RemotePrivate
}
