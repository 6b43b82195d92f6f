package launch

import (
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/controller/firewall"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// firewallSettings returns those of a new cluster. Its firewalls are managed unless the file says otherwise.
func (w *spec) firewallSettings() *inventory.FirewallSettings {
	if f := w.shared.Settings.Firewalls; f != nil && f.Managed != nil {
		return f
	}
	return &inventory.FirewallSettings{Managed: new(true)}
}

// clientPorts returns the ports that launch opens. A new cluster's leader opens those of TCP pools, so that it may also close them.
func (pl *planner) clientPorts() []int {
	if pl.folder.read().UID != "" || !*pl.firewallSettings().Managed {
		return pl.shared.Ports()
	}
	return slices.DeleteFunc(pl.shared.Ports(), func(port int) bool {
		return slices.ContainsFunc(pl.shared.Pools, func(p config.Pool) bool { return int(p.Backend.TCPPort) == port })
	})
}

// addPoolPorts adds the ports that the leader would open for a running cluster's TCP pools, for a firewall that is created again.
func (w *spec) addPoolPorts(pools []*pb.Pool, others []cloudaccess.Firewall) {
	for _, p := range pools {
		port := int(p.GetBackend().GetTcpPort())
		if port != 0 && !slices.Contains(w.ports, port) && !firewall.HasPortRule(others, tagOf(w.name), uint16(port)) {
			w.ports = append(w.ports, port)
		}
	}
}

// findPoolFirewalls finds the firewalls that the leader created, and their tags. One that protects a remaining droplet stays.
func (r *remains) findPoolFirewalls(cluster string, s *observed) {
	var own, needed []string
	if r.uid != "" {
		for _, pool := range s.tagsAfter(firewall.PoolTag(r.uid, "")) {
			own = append(own, firewall.PoolTag(r.uid, pool))
		}
	}
	isInUse := func(tag string) bool {
		return s.tags[tag] > len(slices.DeleteFunc(slices.Clone(r.pooled), func(d cloud.Droplet) bool { return !slices.Contains(d.Tags, tag) }))
	}
	for _, f := range s.firewalls {
		switch tag := firewall.OwnTag(&f, tagOf(cluster), r.uid); {
		case tag == "":
		case firewall.IsShared(&f) || isInUse(tag):
			r.others = append(r.others, keptFirewall(f.Name))
			needed = append(needed, tag)
			for _, rule := range f.Rules {
				needed = append(needed, rule.FromTag)
			}
		default:
			r.poolFirewalls, own = append(r.poolFirewalls, f), append(own, tag)
		}
	}
	r.tags = append(r.tags, slices.DeleteFunc(own, isInUse)...)
	r.tags = slices.DeleteFunc(r.tags, func(tag string) bool { return slices.Contains(needed, tag) })
	slices.Sort(r.tags)
	r.tags = slices.Compact(r.tags)
}

func keptFirewall(name string) string {
	return "firewall " + name + ": it protects droplets that stay. Add a rule or delete it to reach them"
}

// firewalls returns all firewalls to delete.
func (r *remains) firewalls() []cloudaccess.Firewall {
	if r.firewall == nil {
		return r.poolFirewalls
	}
	return append(slices.Clip(r.poolFirewalls), *r.firewall)
}
