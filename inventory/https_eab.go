package inventory

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory/secret"
)

// EABKey returns EABSecret as unpadded base64url. CAs hand it out in either alphabet, with or without padding.
func (h *HTTPS) EABKey() string {
	return strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(strings.TrimSpace(h.EABSecret), "="))
}

// Violations implements schema.Checker. They never contain the secret.
func (h *HTTPS) Violations() []Violation {
	var all violations
	const needsBoth = "is missing: external account binding needs both eab_key_id and eab_secret"
	all.check(h.EABKeyID != "" || h.EABSecret == "", "eab_key_id", "", needsBoth)
	all.check(h.EABKeyID == "" || h.EABKey() != "", "eab_secret", "", needsBoth)
	_, err := base64.RawURLEncoding.DecodeString(h.EABKey())
	all.check(err == nil || secret.IsHash(h.EABSecret), "eab_secret", "", "is not base64: give the HMAC key exactly as the CA shows it")
	all.check(!h.CustomOnly || len(h.Names)+len(h.DNSChallenge) == 0, "custom_only", true,
		"orders no certificates: remove it, or remove names and dns_challenge")
	all.check(!slices.Contains(h.PlainHTTP, "*"), "plain_http", "*", "is not a host: list names or wildcards such as *.example.com")
	all.check(!slices.Contains(h.DNSChallenge, "*"), "dns_challenge", "*", "is not a host: list each name")
	return all
}

// withSecrets is the part of Settings.WithSecrets for ingress.https, which may be nil.
func (h *HTTPS) withSecrets(replace func(field, text string) string) *HTTPS {
	if h == nil || h.EABSecret == "" {
		return h
	}
	next := *h
	next.EABSecret = replace("ingress.https.eab_secret", h.EABSecret)
	return &next
}
