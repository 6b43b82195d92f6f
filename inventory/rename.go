package inventory

import (
	"slices"
	"time"
)

// Rename is the last change of a pool's main host, the first of Backend.ClientHosts. A server records it together with the hosts.
// The leader adds what droplets respond to the new name, and removes it once no release that could still run is in doubt.
type Rename struct {
	// From is the old name, and To the new one. Both are canonical.
	From  string    `json:"from"`
	To    string    `json:"to"`
	Since time.Time `json:"since"`
	// Held are the newly redirected names that the pool still serves, because droplets may reject To. From is among them, if any is.
	Held []string `json:"held,omitempty"`
	// IsSwap means that To was redirected to From. That continues while any host is held.
	IsSwap bool `json:"swap,omitempty"`
	// Results are by Droplet.TemplateHash, or by the name of a server that has none.
	Results map[string]HostResult `json:"results,omitempty"`
}

// HostResult says how an application responds to a site's new name.
type HostResult string

// The results. HostUntested is only for the templates that ran when the name changed.
const (
	HostUntested     HostResult = "untested"
	HostAccepted     HostResult = "accepted"
	HostRejected     HostResult = "rejected"
	HostUnresponsive HostResult = "unresponsive"
)

// IsHolding reports whether some redirects wait. It is false for nil.
func (r *Rename) IsHolding() bool { return r != nil && len(r.Held) > 0 }

// healthHost returns the name that a template's health check carries in place of a configured one. Droplets that may reject the new name
// are checked with the old one, for as long as the pool serves that.
func (p *Pool) healthHost(configured, templateHash string) string {
	r := p.Rename
	if r == nil || CanonicalHost(configured) != r.To {
		return configured
	}

	isFrom := func(host string) bool { return CanonicalHost(host) == r.From }
	servesOld := r.IsHolding() || slices.ContainsFunc(p.Backend.Hosts, isFrom)
	mayReject := r.Results[templateHash] == HostUntested || r.Results[templateHash] == HostRejected
	if servesOld && mayReject {
		return r.From
	}
	return configured
}

// formerBackend returns the backend that the pool's droplets keep while next is tried. A health_host that never took effect is not kept.
func (p *Pool) formerBackend(next *Pool) Backend {
	b := p.Backend
	if next.Backend.HealthHost != b.HealthHost {
		b.HealthHost = p.healthHost(b.HealthHost, p.Template.Hashes()[0])
	}
	return b
}
