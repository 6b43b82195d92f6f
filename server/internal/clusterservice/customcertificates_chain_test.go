package clusterservice

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/pki"
)

func TestCustomCertificateChain(t *testing.T) {
	key, _ := rsa.GenerateKey(rand.Reader, 2048)
	otherKey, _ := rsa.GenerateKey(rand.Reader, 2048)
	weakKey, _ := rsa.GenerateKey(rand.Reader, 1024)
	var starts time.Time
	ends := time.Now().Add(time.Hour)
	issue := func(subject, issuer string, key *rsa.PrivateKey, algorithm x509.SignatureAlgorithm) string {
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: subject}, DNSNames: []string{"a.test"}, NotAfter: ends,
			IsCA: subject != "leaf", BasicConstraintsValid: true, SignatureAlgorithm: algorithm, NotBefore: starts,
		}, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	leaf, issuer, other := issue("leaf", "issuer", key, 0), issue("issuer", "root", key, 0), issue("other", "root", otherKey, 0)
	root := issue("root", "root", key, x509.SHA1WithRSA)
	ends = time.Now().Add(30 * time.Minute)
	expiring := issue("issuer", "root", key, 0)
	ends = time.Now().Add(-time.Hour)
	expired, crossSigned := issue("issuer", "root", key, 0), issue("root", "old", key, 0)
	ends = time.Now().Add(time.Hour)
	starts = time.Now().Add(30 * time.Minute)
	future := issue("issuer", "root", key, 0)
	starts = time.Time{}
	encoded := string(pki.EncodeKey(key))
	for name, c := range map[string]struct{ chain, err, warning string }{
		"complete":                  {chain: leaf + issuer},
		"unordered, with extras":    {chain: leaf + root + other + issuer},
		"self-signed":               {chain: issue("leaf", "leaf", key, 0)},
		"origin":                    {chain: issue("leaf", "CloudFlare Origin SSL Certificate Authority", key, 0)},
		"no intermediate":           {chain: leaf, warning: "lacks its issuer (CN=issuer)"},
		"only the root":             {chain: leaf + root, warning: "lacks its issuer (CN=issuer)"},
		"another intermediate":      {chain: leaf + other, err: "certificate 2 (CN=other) did not sign"},
		"another key of the issuer": {chain: leaf + issue("issuer", "root", otherKey, 0), err: "wrong intermediate"},
		"SHA-1 intermediate":        {chain: leaf + issue("issuer", "root", key, x509.SHA1WithRSA), err: "(SHA1-RSA) in certificate 2 (CN=issuer)"},
		"expired intermediate":      {chain: leaf + expired, err: "intermediate (CN=issuer) that expired"},
		"expiring intermediate":     {chain: leaf + expiring, warning: "before your certificate"},
		"renewed intermediate":      {chain: leaf + expired + issuer, warning: "certificate 2 (CN=issuer) expired"},
		"expired cross-signature":   {chain: leaf + issuer + crossSigned, warning: "certificate 3 (CN=root) expired"},
		"future intermediate":       {chain: leaf + future, err: "(CN=issuer) that is not valid before"},
		"expired and future":        {chain: leaf + expired + future, err: "not valid before"},
		"future and current":        {chain: leaf + future + issuer},
		"weak root":                 {chain: leaf + issuer + issue("old", "old", weakKey, 0), err: "1024-bit RSA key in certificate 3 (CN=old)"},
	} {
		got, err := parseCustomCertificate(c.chain, encoded, time.Now())
		if (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s: error %v, want %q", name, err, c.err)
		}
		if err == nil && ((got.warnings == nil) != (c.warning == "") || !strings.Contains(fmt.Sprint(got.warnings), c.warning)) {
			t.Errorf("%s: warnings %q, want %q", name, got.warnings, c.warning)
		}
	}
}
