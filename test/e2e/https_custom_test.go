package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/certificates/certificatestest"
)

// originCertificate writes a certificate like Cloudflare's, for example.com and its wildcard. It returns the command that adds it.
func originCertificate(t testing.TB, file func(name, text string) string, serial int64, left time.Duration) []string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	leaf := &x509.Certificate{SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: "Origin Certificate"},
		DNSNames: []string{"*.example.com", "example.com"}, NotBefore: time.Now().AddDate(-int(serial), 0, 0), NotAfter: time.Now().Add(left)}
	der, err := x509.CreateCertificate(rand.Reader, leaf, &x509.Certificate{Subject: pkix.Name{CommonName: "Origin CA"}}, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(err, keyErr); err != nil {
		t.Fatal(err)
	}
	write := func(suffix, kind string, der []byte) string {
		return file(fmt.Sprint(serial, suffix), string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
	return []string{"https", "add", write(".pem", "CERTIFICATE", der), "--key-file", write(".key", "PRIVATE KEY", keyDER), "--yes"}
}

// presents returns an error unless all nodes serve a serial number for a name. With ciphers, it uses TLS 1.2.
func (c *cluster) presents(name string, serial int64, ciphers ...uint16) error {
	config := &tls.Config{ServerName: name, InsecureSkipVerify: true, CipherSuites: ciphers}
	if len(ciphers) > 0 {
		config.MaxVersion = tls.VersionTLS12
	}
	for _, n := range c.Nodes {
		conn, err := tls.Dial("tcp", net.JoinHostPort(hostOf(c.t, n), "8443"), config)
		if err != nil {
			return err
		}
		got := conn.ConnectionState().PeerCertificates[0].SerialNumber
		conn.Close()
		if got.Cmp(big.NewInt(serial)) != 0 {
			return fmt.Errorf("%s serves serial number %v for %s", n.Name, got, name)
		}
	}
	return nil
}

func TestCustomCertificate(t *testing.T) {
	t.Parallel()
	c := start(t, "--store", "etcd", "--etcd-members", "1", "--nodes", "2")
	serves := func(serial int64, ciphers ...uint16) {
		t.Helper()
		if err := errors.Join(c.presents(site, serial, ciphers...), c.presents("example.com", serial, ciphers...)); err != nil {
			t.Fatal(err)
		}
	}
	first, second := originCertificate(t, c.file, 1, 24*time.Hour), originCertificate(t, c.file, 2, 15*365*24*time.Hour)
	c.ok(0, first...)
	serves(1)
	c.says(0, `custom certificate of \S+ expires`)
	reloads := c.reloads()
	for want, args := range map[string][]string{
		"expired on":     originCertificate(t, c.file, 3, -time.Hour),
		"no PEM key":     first[:3],
		"does not match": {"https", "add", first[2], "--key-file", second[4]},
		"at its CA":      {"https", "renew", "example.com"},
		"no custom":      {"https", "remove", "example.org", "--yes"},
		"needs HTTPS":    {"apply", "-f", c.file("off.yml", "ingress: {max_header_kib: 20}\n")},
	} {
		if r := c.run(0, args...); r.code == 0 || !strings.Contains(r.stderr, want) {
			t.Errorf("%v: want %q, got %+v", args, want, r)
		}
	}
	for range 2 {
		c.ok(1, second...)
		serves(2)
	}
	if _, err := c.etcd().Delete(t.Context(), "/doproxy/dev/site-certificates/example.com"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a node writes the lost record back", func() error {
		if out := c.ok(0, "https"); strings.Count(out, "served (custom)") != 2 || !strings.Contains(out, "Origin CA") {
			return errors.New(out)
		}
		return nil
	})
	backup := filepath.Join(c.dir, "backup.yml")
	c.ok(0, "backup", "--secrets", "-f", backup)
	for range 2 {
		c.ok(0, "https", "remove", "example.com", "--yes")
		if c.presents(site, 2) == nil {
			t.Error("the removed certificate is still served")
		}
	}
	c.ok(0, "restore", "-f", backup, "--yes")
	eventually(t, "the restored certificate is served", func() error { return errors.Join(c.presents(site, 2), c.presents("example.com", 2)) })
	if got := c.reloads(); !maps.Equal(got, reloads) {
		t.Errorf("reloads: %v, before %v", got, reloads)
	}

	const cbc = tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA
	serves(2, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)
	if c.presents(site, 2, cbc) == nil {
		t.Error("a new cluster accepts a CBC cipher")
	}
	c.ok(0, "apply", "-f", c.file("old.yml", "ingress: {https: {custom_only: true, ciphers: compatible}}\n"))
	eventually(t, "old clients connect", func() error { return c.presents(site, 2, cbc) })
}

// TestCustomCertificateAndACME: a custom certificate takes names over from the CA, and its removal returns them.
func TestCustomCertificateAndACME(t *testing.T) {
	t.Parallel()
	s := startSecured(t, certificatestest.Options{}, site, "example.com")
	s.served(0, site, len(s.Nodes))
	s.served(0, "example.com", len(s.Nodes))
	s.ok(0, originCertificate(t, s.file, 1, time.Hour)...) // an ACME certificate would be due for renewal
	eventually(t, "the wildcard is served", func() error { return s.presents("other.example.com", 1) })
	s.says(0, `custom certificate of \S+ expires`)
	if _, err := fetch(s.client(s.Nodes[1]), site); err != nil {
		t.Errorf("got %v, want the listed name to keep its certificate from the CA", err)
	}
	if n, err := s.authority.Count("Issued certificate serial"), s.presents("example.com", 1); n != 2 || err != nil {
		t.Errorf("%d certificates were issued: %v", n, err)
	}
	s.ok(0, "https", "remove", "*.example.com", "--yes")
	s.served(0, site, len(s.Nodes))
	for _, name := range []string{"example.com", site} {
		if _, err := fetch(s.client(s.Nodes[1]), name); err != nil {
			t.Error(err)
		}
	}
}
