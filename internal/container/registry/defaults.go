package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// chooseDefaults fills in the settings that the file of a web container omits.
func (ch Change) chooseDefaults(spec *inventory.PoolSpec) {
	if !spec.IsWebContainer() {
		return
	}

	b, policy := &spec.Backend, &spec.Policy
	if ch.isNew() {
		b.HealthAsClient = cmp.Or(b.HealthAsClient, new(true))
	} else {
		b.HealthAsClient = cmp.Or(b.HealthAsClient, ch.Stored.Backend.HealthAsClient)
		b.GenerationAffinity = cmp.Or(b.GenerationAffinity, ch.Stored.Backend.GenerationAffinity)
		policy.StreamDrainDeadline = cmp.Or(policy.StreamDrainDeadline, ch.Stored.Policy.StreamDrainDeadline)
	}

	if b.HealthHost == "" && b.TLS == nil {
		b.HealthHost = ch.healthHost(b)
	}
}

// nameHealthCheckOfRelease gives a new image's health check the site's name. The name belongs to the release, so old droplets keep
// their check and a rollback restores it. The scheme stays: it would reach them too, and could mark them all down.
func (ch Change) nameHealthCheckOfRelease(spec *inventory.PoolSpec) {
	b := &spec.Backend
	checksLocalhost := b.HealthAsClient == nil && b.HealthHost == "" && b.TLS == nil
	isJudged := ch.IsGuarded && (ch.Mode == Apply || ch.Mode == Deploy)
	if spec.IsWebContainer() && checksLocalhost && isJudged {
		b.HealthHost = cmp.Or(ch.healthNames(b)...)
	}
}

// isNew reports whether the pool has no settings yet. That includes one that was rebuilt from its droplets' tags.
func (ch Change) isNew() bool { return ch.Stored == nil || ch.Stored.AwaitsSpec() }

// healthHost returns the name that a pool's health check carries, or "" for localhost, which Rails and Django reject in production. A
// name stays while the pool has it, or gets its requests from a split. A pool without health_as_client that checks localhost
// continues to.
func (ch Change) healthHost(b *inventory.Backend) string {
	names := ch.healthNames(b)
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

// healthNames returns the names that a pool's health check may carry, the preferred one first.
func (ch Change) healthNames(b *inventory.Backend) []string {
	names := slices.DeleteFunc(slices.Clone(b.Hosts), isWildcard)
	isTurnedOff := b.HealthAsClient != nil && !*b.HealthAsClient
	if len(names) == 0 && !isTurnedOff {
		return ch.otherNames(b)
	}
	return names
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
