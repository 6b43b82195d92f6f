package inventory

import (
	"slices"
	"strings"
)

// UsesDNSChallenge reports whether a name is validated with DNS-01. h may be nil.
func (h *HTTPS) UsesDNSChallenge(name string) bool {
	return strings.HasPrefix(name, "*.") ||
		h != nil && slices.ContainsFunc(h.DNSChallenge, func(listed string) bool { return CanonicalHost(listed) == name })
}

// KeepsPlainHTTP reports whether a host is exempt from the automatic redirect to HTTPS, and from HSTS. h may be nil.
func (h *HTTPS) KeepsPlainHTTP(host string) bool {
	return h != nil && slices.ContainsFunc(h.PlainHTTP, func(listed string) bool { return CoversHost(CanonicalHost(listed), host) })
}

// UsesModernCiphers reports whether clients need TLS 1.2 or later, with forward secrecy and an AEAD cipher.
func (s *State) UsesModernCiphers() bool {
	h := s.Settings.Ingress.HTTPS
	return h == nil || h.Ciphers != "compatible"
}
