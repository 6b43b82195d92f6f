package server_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/pki"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestCustomCertificateKeyIsNotLogged(t *testing.T) {
	c := newCluster(t, 1)
	c.trail.take()
	const key = "c2VjcmV0IGtleQ"
	_, err := pb.NewCustomCertificateServiceClient(c.nodes[0].conn).AddCustomCertificate(t.Context(),
		&pb.AddCustomCertificateRequest{Chain: key, PrivateKey: key})
	if got := c.trail.take(); err == nil || len(got) == 0 || strings.Contains(string(got[0].Request)+err.Error(), key) {
		t.Errorf("error %v, audit log %+v", err, got)
	}
}

// TestCustomCertificateThatClientsCannotUse: adding a certificate that clients reject is no plain success.
func TestCustomCertificateThatClientsCannotUse(t *testing.T) {
	p256 := must(pki.NewKey())
	p521 := must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader))
	rsaKey := must(rsa.GenerateKey(rand.Reader, 2048))
	later := time.Now().Add(time.Hour)
	issue := func(names string, key crypto.Signer, ends time.Time, usages ...x509.ExtKeyUsage) *pb.AddCustomCertificateRequest {
		pair := testcert.ForKey(key, &x509.Certificate{DNSNames: strings.Fields(names), NotAfter: ends, ExtKeyUsage: usages}, nil)
		return &pb.AddCustomCertificateRequest{Chain: string(pair.CertPEM()), PrivateKey: string(pair.KeyPEM())}
	}
	stored := func(name string, key crypto.Signer, ends time.Time) *inventory.SiteCertificate {
		return &inventory.SiteCertificate{Name: name, Chain: issue(name, key, ends).Chain, Key: []byte("key"), Ends: ends, Number: 1}
	}
	expired := stored("*.b.test", p256, time.Now().Add(-time.Hour))
	const host = "a.b.test"

	for name, test := range map[string]struct {
		stored       *inventory.SiteCertificate
		add          *pb.AddCustomCertificateRequest
		err, warning string
	}{
		"only for clients":     {add: issue(host, p256, later, x509.ExtKeyUsageClientAuth), err: "serverAuth"},
		"also for clients":     {add: issue(host, p256, later, x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth)},
		"P-521 for a new name": {add: issue(host, p521, later), warning: "P-521"},
		"P-521 replaces P-256": {stored: stored(host, p256, later), add: issue(host, p521, later), warning: "P-521"},
		"RSA below expired":    {stored: expired, add: issue(host, rsaKey, later)},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1)
			client := pb.NewCustomCertificateServiceClient(c.nodes[0].conn)
			must(client.AddCustomCertificate(t.Context(), issue("other.test", p256, later))) // turns on HTTPS
			if test.stored != nil {
				c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, test.stored, 0)}})
			}

			res, err := client.AddCustomCertificate(t.Context(), test.add)
			if (err == nil) != (test.err == "") || !strings.Contains(fmt.Sprint(err), test.err) {
				t.Errorf("got error %v, want %q", err, test.err)
			}
			if got := strings.Join(res.GetWarnings(), "; "); (got == "") != (test.warning == "") || !strings.Contains(got, test.warning) {
				t.Errorf("got warnings %q, want %q", got, test.warning)
			}
		})
	}
}
