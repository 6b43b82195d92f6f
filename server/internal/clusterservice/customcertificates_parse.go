package clusterservice

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/certchain"
	"github.com/doproxy/doproxy/internal/keyring/pki"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// maxCustomBytes keeps a chain and its key within one command of HAProxy's runtime API, so that loading it needs no reload.
const maxCustomBytes = 14 << 10

// customCertificate is a validated certificate. Its PEM is encoded again, so that the chain, which is not encrypted, holds no key.
type customCertificate struct {
	chain, key string
	names      []string
	leaf       *x509.Certificate
	warnings   []string
}

func parseCustomCertificate(chain, key string, now time.Time) (*customCertificate, error) {
	switch {
	case !strings.Contains(chain, "-----BEGIN CERTIFICATE-----"):
		return nil, api.Invalid("chain", nil, "has no PEM certificate: convert DER or PKCS #12 files with openssl")
	case !strings.Contains(key, "PRIVATE KEY-----"):
		return nil, api.Invalid("private_key", "", "has no PEM key: pass the key file with --key-file")
	case strings.Contains(key, "BEGIN ENCRYPTED"), strings.Contains(key, ",ENCRYPTED"):
		return nil, api.Invalid("private_key", "", "has a passphrase: remove it with `openssl pkey`")
	}
	pair, err := tls.X509KeyPair([]byte(chain), []byte(key))
	if err != nil {
		return nil, api.Invalid("chain", nil, "cannot be used ("+err.Error()+"): put your site's certificate first, and give its own key")
	}
	if problem := leafProblem(pair.Leaf, now); problem != "" {
		return nil, api.Invalid("chain", nil, problem)
	}
	var encoded []byte
	var members []*x509.Certificate
	for _, der := range pair.Certificate {
		member, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, api.Invalid("chain", nil, "has a damaged intermediate ("+err.Error()+"): download it again")
		}
		members = append(members, member)
		encoded = append(encoded, pki.EncodeCertificates(der)...)
	}
	c := &customCertificate{chain: string(encoded), leaf: pair.Leaf}
	if c.warnings, err = checkChain(members, now); err != nil {
		return nil, err
	}
	if certchain.IsP521(pair.Leaf) { // other clients accept it
		c.warnings = append(c.warnings, "it has a P-521 key, which Chrome rejects: request a certificate with a P-256, P-384 or RSA key")
	}
	c.key = string(pki.EncodeKey(pair.PrivateKey))
	if size := len(c.chain) + len(c.key); size > maxCustomBytes {
		return nil, api.Invalid("chain", nil, fmt.Sprintf("has %d bytes with its key, and the limit is %d: omit root CAs", size, maxCustomBytes))
	}
	for _, name := range pair.Leaf.DNSNames {
		c.names = append(c.names, inventory.CanonicalHost(name))
	}
	c.names = lists.Set(c.names)
	return c, nil
}

// leafProblem returns why HAProxy or its clients would reject a certificate, or "".
func leafProblem(leaf *x509.Certificate, now time.Time) string {
	rsaKey, isRSA := leaf.PublicKey.(*rsa.PublicKey)
	ecKey, isEC := leaf.PublicKey.(*ecdsa.PublicKey)
	switch {
	case !now.Before(leaf.NotAfter):
		return "expired on " + leaf.NotAfter.Format(time.DateTime+" MST") + ": request a new certificate"
	case now.Before(leaf.NotBefore):
		return "is not valid before " + leaf.NotBefore.Format(time.DateTime+" MST") + ": add it then"
	case len(leaf.DNSNames) == 0, slices.Contains(leaf.DNSNames, "*"):
		return "names no host: request a certificate with DNS subject alternative names"
	case len(leaf.DNSNames) > maxRestoredCertificates:
		return fmt.Sprintf("has %d names, and the limit is %d: split it, or use a wildcard", len(leaf.DNSNames), maxRestoredCertificates)
	case leaf.SignatureAlgorithm == x509.SHA1WithRSA, leaf.SignatureAlgorithm == x509.ECDSAWithSHA1:
		return "is signed with SHA-1: request a new certificate"
	case !certchain.AllowsServerAuth(leaf):
		return "is not for servers, so clients reject it: request a certificate whose extended key usage includes serverAuth"
	case isRSA && rsaKey.N.BitLen() >= 2048, isEC && ecKey.Params().BitSize >= 256:
		return ""
	}
	return "has a weak or unsupported key: use RSA with at least 2048 bits, or ECDSA with at least 256"
}
