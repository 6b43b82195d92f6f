package agenttest

import (
	"maps"
	"slices"

	"github.com/doproxy/doproxy/haproxy"
)

// SetCertificates follows the contract of haproxy.Sync: a name without content keeps its certificate, and an omitted name loses it.
func (d *driver) SetCertificates(all []*haproxy.Certificate, report func(map[string]haproxy.CertificateProblem)) {
	h := d.haproxy
	next, problems := map[string]*haproxy.Certificate{}, map[string]haproxy.CertificateProblem{}
	h.mu.Lock()
	for _, c := range all {
		switch previous := h.certificates[c.Name]; {
		case c.Content != "":
			next[c.Name] = c
		case previous != nil:
			next[c.Name] = previous
		default:
			problems[c.Name] = haproxy.CertificateProblem{IsMissing: true}
		}
	}
	h.certificates = next
	if h.onCertificates != nil {
		h.onCertificates(all)
	}
	h.mu.Unlock()
	report(problems)
}

// SavedCertificates returns the certificates on the node's disk, which outlive the agent.
func (d *driver) SavedCertificates() []*haproxy.Certificate {
	return slices.Collect(maps.Values(d.haproxy.Certificates()))
}

// Certificates returns the TLS certificates that HAProxy serves, by name. The caller must not change the map.
func (h *HAProxy) Certificates() map[string]*haproxy.Certificate {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.certificates
}

// OnCertificates has a function receive each later set of certificates that the agent gives HAProxy. It must not call h.
func (h *HAProxy) OnCertificates(receive func([]*haproxy.Certificate)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.onCertificates = receive
}
