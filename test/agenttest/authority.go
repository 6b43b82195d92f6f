package agenttest

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/certificates"
)

// certificateLife is that of Let's Encrypt.
const certificateLife = 90 * 24 * time.Hour

// authority stands in for an authority of certificates and for DNS: every name leads to the load balancers, and gets a certificate that
// its own key has signed.
type authority struct {
	fault   func(step string) error
	life    func() time.Duration
	locate  func(ctx context.Context, name string) error
	resolve func(name string) ([]netip.Addr, error)
}

func (ca authority) errorOf(step string) error {
	if ca.fault == nil {
		return nil
	}
	return ca.fault(step)
}

func (ca authority) Locate(ctx context.Context, q certificates.Question) error {
	if err := ca.errorOf("locate"); err != nil || ca.locate == nil {
		return err
	}
	return ca.locate(ctx, q.Name)
}

func (ca authority) Resolve(_ context.Context, name string) ([]netip.Addr, error) {
	if ca.resolve == nil {
		return nil, nil
	}
	return ca.resolve(name)
}

func (authority) AwaitText(context.Context, string, string, string) {}

func (ca authority) Register(_ context.Context, a certificates.Account) (string, error) {
	if err := ca.errorOf("register"); err != nil {
		return "", err
	}
	return a.Directory + "/account", nil
}

func (ca authority) Order(_ context.Context, a certificates.Account, name, _, _ string) (string, error) {
	if err := ca.errorOf("order"); err != nil {
		return "", err
	}
	return a.Directory + "/order/" + name, nil
}

func (authority) Proof(_ context.Context, _ certificates.Account, order string) (string, error) {
	return order, nil
}

func (ca authority) Finish(_ context.Context, _ certificates.Account, _, name string, key crypto.Signer) (certificates.Issued, error) {
	if err := ca.errorOf("finish"); err != nil {
		return certificates.Issued{}, err
	}
	starts := time.Now().UTC().Truncate(time.Second)
	ends := starts.Add(certificateLife)
	if ca.life != nil {
		starts, ends = starts.Add(-time.Hour), starts.Add(ca.life())
	}
	c := &x509.Certificate{DNSNames: []string{name}, NotBefore: starts, NotAfter: ends}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return certificates.Issued{Chain: string(chain), Starts: c.NotBefore, Ends: c.NotAfter}, err
}

func (authority) RenewalWindow(context.Context, certificates.Account, string) (certificates.Window, error) {
	return certificates.Window{}, nil
}
