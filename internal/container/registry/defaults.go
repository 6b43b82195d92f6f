package registry

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// A new container pool stores the defaults that suit web applications, and keeps them while its file omits them. Older pools therefore
// behave as they always have.

// defaultStreamDrain is the policy.stream_drain_deadline of a new pool.
const defaultStreamDrain = inventory.Duration(30 * time.Second)

// chooseDefaults fills in the settings of a pool that takes HTTP requests.
func (ch Change) chooseDefaults(spec *inventory.PoolSpec) {
	b, policy := &spec.Backend, &spec.Policy
	if b.TCPPort != 0 || spec.Worker {
		return
	}

	var omitted inventory.PoolSpec
	switch {
	case ch.isNew() && ch.HasPoolDefaults:
		omitted.Backend.HealthAsClient = new(true)
		omitted.Backend.GenerationAffinity = new(true)
		if policy.DrainDeadline == 0 { // a file that sets it has chosen how long WebSockets may stay
			omitted.Policy.StreamDrainDeadline = defaultStreamDrain
		}
	case ch.Stored != nil:
		omitted = ch.Stored.PoolSpec
	}
	b.HealthAsClient = cmp.Or(b.HealthAsClient, omitted.Backend.HealthAsClient)
	b.GenerationAffinity = cmp.Or(b.GenerationAffinity, omitted.Backend.GenerationAffinity)
	policy.StreamDrainDeadline = cmp.Or(policy.StreamDrainDeadline, omitted.Policy.StreamDrainDeadline)

	if b.HealthHost == "" && b.TLS == nil {
		b.HealthHost = ch.healthHost(b)
	}
}

// isNew reports whether the pool has no settings yet. That includes one that was rebuilt from its droplets' tags.
func (ch Change) isNew() bool { return ch.Stored == nil || ch.Stored.AwaitsSpec() }

// healthHost returns the name that a pool's health check carries, or "" for localhost, which Rails and Django reject in production. A
// name stays while the pool has it, or gets its requests from a split. An older pool that checks localhost continues to.
func (ch Change) healthHost(b *inventory.Backend) string {
	names := slices.DeleteFunc(slices.Clone(b.Hosts), isWildcard)
	if len(names) == 0 && b.ChecksAsClient() {
		names = ch.otherNames(b)
	}
	if ch.isNew() {
		return cmp.Or(names...)
	}

	old := &ch.Stored.Backend
	switch {
	case b.TargetOnly, slices.Contains(names, old.HealthHost):
		return old.HealthHost
	case b.ChecksAsClient(), slices.Contains(old.Hosts, old.HealthHost):
		return cmp.Or(names...)
	}
	return ""
}

// otherNames returns the names by which clients reach a pool that has no exact name in backend.hosts.
func (ch Change) otherNames(b *inventory.Backend) []string {
	hosts := slices.DeleteFunc(b.ClientHosts(), func(host string) bool { return slices.Contains(b.RedirectHosts, host) })
	names := slices.DeleteFunc(slices.Clone(hosts), isWildcard)
	for _, name := range ch.SiteNames {
		isCovered := slices.ContainsFunc(hosts, func(host string) bool { return inventory.CoversHost(host, name) })
		if !isWildcard(name) && (len(hosts) == 0 || isCovered) {
			names = append(names, name)
		}
	}
	return names
}

func isWildcard(host string) bool { return strings.Contains(host, "*") }
