package hostcert

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// IsRetired reports whether a record, which may be nil, has a custom certificate that was deleted and is served until it is replaced.
func IsRetired(r *inventory.SiteCertificate) bool {
	return r != nil && !r.Custom && sourceOf(r).Kind == Custom
}

// Dependents returns the hosts for which the removal of a name's certificate waits, sorted. They have no other, and one is being ordered.
func (t *Table) Dependents(name string) []string {
	if !t.st.SiteCertificates.Get(name).IsValid(t.now) {
		return nil
	}
	without := *t.st
	without.SiteCertificates.Delete(name)
	return New(&without, t.now).AwaitedUnder(name)
}

// AwaitedUnder returns the hosts that a name covers, and that have no certificate until an order is done, sorted.
func (t *Table) AwaitedUnder(name string) []string {
	return slices.DeleteFunc(t.hosts(), func(host string) bool { return !inventory.CoversHost(name, host) || !t.isAwaited(host) })
}

func (t *Table) isAwaited(host string) bool {
	return t.Of(host).Planned.Kind == Automatic && !IsServed(t.st, host)
}

// hosts returns the routed hosts and the listed names, sorted.
func (t *Table) hosts() []string { return lists.Set(slices.Collect(maps.Keys(t.pools)), t.listed) }

// HeldRedirects returns the redirect_hosts that their pools serve for now, sorted. Each has a certificate and a new target, whose
// certificate is being ordered. It goes by what the leader has recorded, and not by a clock, so that all nodes agree.
func HeldRedirects(st *inventory.State) (held []string) {
	for host, target := range lists.ByKey(redirectTargets(st)) {
		if isNewRedirect(st, host, target) {
			held = append(held, host)
		}
	}
	if len(held) == 0 {
		return nil // nodes ask at every change of the inventory, so the usual case builds no table
	}

	t := New(st, time.Time{})
	return slices.DeleteFunc(held, func(host string) bool {
		target := t.targets[host]
		return !t.isAwaited(target) || t.https.KeepsPlainHTTP(target) || routing.WouldExpose(st.Pools, host, target)
	})
}

// WithoutRedirects returns pools that serve some of their redirect_hosts, such as the HeldRedirects, as they serve the targets.
func WithoutRedirects(pools inventory.Pools, hosts []string) inventory.Pools {
	if len(hosts) == 0 {
		return pools
	}
	for _, host := range hosts {
		for p := range pools.Values() { // two pools may redirect different paths of a host
			if routing.HasHost(p.Backend.RedirectHosts, host) {
				pools = routing.WithAlias(pools, host, inventory.CanonicalHost(cmp.Or(p.Backend.Hosts...)))
			}
		}
	}
	return pools
}

// isUnheld reports whether a host with a certificate is redirected to one whose certificate is still being ordered, because waiting for
// it would go around an access rule or a denial.
func (t *Table) isUnheld(host string) bool {
	target := t.targets[host]
	if target == "" || !t.isAwaited(target) || t.https.KeepsPlainHTTP(target) {
		return false
	}
	return IsServed(t.st, host) && routing.WouldExpose(t.st.Pools, host, target)
}

// Target returns the host to which redirect_hosts sends a host's clients, or "".
func (t *Table) Target(host string) string { return t.targets[host] }

// isNewRedirect reports whether a host has a certificate, and has so far not been redirected to this target.
func isNewRedirect(st *inventory.State, host, target string) bool {
	r := recordWithHost(st, host)
	return r != nil && r.Hosts[host] != target && IsServed(st, host)
}

func redirectTargets(st *inventory.State) map[string]string {
	targets := map[string]string{}
	for p := range st.Pools.Values() {
		target := inventory.CanonicalHost(cmp.Or(p.Backend.Hosts...))
		for _, host := range p.Backend.RedirectHosts {
			host = inventory.CanonicalHost(host)
			targets[host] = max(targets[host], target) // pools have no order, and two may redirect different paths of a host
		}
	}
	return targets
}

// recordWithHost returns the record whose Hosts has a host, or nil.
func recordWithHost(st *inventory.State, host string) *inventory.SiteCertificate {
	for _, r := range recordsOf(st, host) {
		if _, found := r.Hosts[host]; found {
			return r
		}
	}
	return nil
}

// HostsByRecord returns the next SiteCertificate.Hosts of each record that is to have some.
func (t *Table) HostsByRecord() map[string]map[string]string {
	all := map[string]map[string]string{}
	held := HeldRedirects(t.st)
	for host := range t.pools {
		name := t.lastRecordOf(host)
		if name == "" {
			continue
		}
		if all[name] == nil {
			all[name] = map[string]string{}
		}
		all[name][host] = t.targets[host]
		if contains(held, host) {
			all[name][host] = recordWithHost(t.st, host).Hosts[host]
		}
	}
	return all
}

// lastRecordOf returns the name of the record whose certificate a host has or has lost, or "".
func (t *Table) lastRecordOf(host string) string {
	switch c := t.Of(host); {
	case c.Current.Kind == File:
		return ""
	case c.IsValid:
		return c.Current.Name
	}
	if r := recordWithHost(t.st, host); r != nil && t.needsCertificate(host) {
		return r.Name
	}
	return ""
}
