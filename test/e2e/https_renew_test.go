package e2e

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/certificates/certificatestest"
)

// TestRenewAndRevoke: when either command returns, every node serves a new key. The cluster also has the longest possible name, and one
// that no CA accepts.
func TestRenewAndRevoke(t *testing.T) {
	t.Parallel()
	long := strings.Repeat(strings.Repeat("a", 63)+".", 3) + strings.Repeat("b", 57) + ".com"
	s := startSecured(t, certificatestest.Options{}, site, long, "my_app.example.com")
	s.served(0, site, len(s.Nodes))
	s.served(0, long, len(s.Nodes))
	if c, err := s.certificate(0, "my_app.example.com"); err != nil || c.GetSkipReason() == "" || c.GetReason() != "" {
		t.Errorf("listed as %v, %v", c, err)
	}
	leaf := func(n node) *x509.Certificate {
		res, err := s.client(n).Get("https://" + site + "/")
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		return res.TLS.PeerCertificates[0]
	}
	for _, args := range [][]string{{"https", "renew", site}, {"https", "revoke", site, "--yes"}} {
		before := leaf(s.Nodes[0])
		if r := s.run(0, args...); r.code != 0 {
			t.Fatalf("%v: %+v", args, r)
		}
		for _, n := range s.Nodes {
			if string(leaf(n).RawSubjectPublicKeyInfo) == string(before.RawSubjectPublicKeyInfo) {
				t.Errorf("%v: %s serves the previous key", args, n.Name)
			}
		}
		if got := s.authority.IsRevoked(before); got != (args[1] == "revoke") {
			t.Errorf("%v: revoked: %t", args, got)
		}
	}
	for _, args := range [][]string{{"https", "renew", "other.example.com"}, {"https", "revoke", site}} {
		if r := s.run(0, args...); r.code == 0 {
			t.Errorf("%v: %+v", args, r)
		}
	}
}

// TestSkippedHostIsNotedOnce applies a file twice that both turns HTTPS on and brings a host that no CA accepts.
func TestSkippedHostIsNotedOnce(t *testing.T) {
	t.Parallel()
	c, file := start(t, "--nodes", "1"), filepath.Join(t.TempDir(), "pools.yml")
	if err := os.WriteFile(file, []byte(`ingress: {https: {}}
pools:
  - {name: app, desired: 0, backend: {hosts: [app.local]}, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}}
`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{1, 0} {
		if r := c.run(0, "apply", "-f", file); r.code != 0 || strings.Count(r.stdout+r.stderr, "app.local gets no") != want {
			t.Errorf("want %d notes: %+v", want, r)
		}
	}
}
