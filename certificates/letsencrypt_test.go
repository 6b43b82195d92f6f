package certificates_test

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/certificates/certificatestest"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

const www = "www.example.com"

// TestReplicaLag: the order is kept while the CA returns 404 for it, for its authorization and for its certificate.
func TestReplicaLag(t *testing.T) {
	need.Time(t)
	t.Parallel()
	c := newCluster(t, certificatestest.Options{}, www, "*.example.org")
	c.SetReplicaLag(500 * time.Millisecond)
	c.lead(&certificates.ACME{})
	c.await(time.Minute, "both names are served", allServed(www, "*.example.org"))
	if n := c.Count("Added order"); n != 2 {
		t.Errorf("the CA got %d orders for 2 names", n)
	}
}

// TestStagingFails: after a failure, production is tried although its staging environment is down or rejects every order.
func TestStagingFails(t *testing.T) {
	t.Parallel()
	for name, breakStaging := range map[string]func(*certificatestest.Pebble){
		"outage": func(p *certificatestest.Pebble) { p.SetDown(true) },
		"CAA":    (*certificatestest.Pebble).RejectCAA,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, certificatestest.Options{}, www)
			staging := certificatestest.Start(t, certificatestest.Options{HTTPPort: c.port})
			staging.SetAddresses(www, "127.0.0.1")
			breakStaging(staging)
			c.staging = map[string]string{c.Directory: staging.Directory}
			c.put(&inventory.Settings{Ingress: inventory.Ingress{HTTPS: &inventory.HTTPS{
				Names: []string{www}, Directory: c.Directory, DirectoryCA: c.CA + staging.CA,
			}}})
			c.put(&inventory.SiteCertificate{Name: www, Failures: 1, Reason: "a failure at production"})
			c.lead(&certificates.ACME{})
			c.await(40*time.Second, "it is served", func(s *inventory.State) bool {
				if x := s.SiteCertificates.Get(www); x != nil && !x.RetryAt.IsZero() { // minutes pass
					next := *x
					next.RetryAt = time.Time{}
					var txn inventory.Txn
					txn.Add(inventory.Put(c.keys, &next))
					_, _ = c.store.Commit(t.Context(), txn)
				}
				return allServed(www)(s)
			})
		})
	}
}

// hasCondition returns a check that the leader reports a condition with a fix, which verify reports too.
func hasCondition(kind inventory.EventType, text string) func(*inventory.State) bool {
	return func(s *inventory.State) bool {
		return s.Report != nil && slices.ContainsFunc(s.Report.Conditions, func(c inventory.Condition) bool {
			return c.Type == kind && strings.Contains(c.Message, text) && c.Fix != "" && condition.Of(kind).Has(condition.FailsVerify)
		})
	}
}

// TestRenewalCannotHappen: two months before a certificate is due, the leader reports a name that no longer resolves to the cluster, and an
// account that the CA has deactivated right after its automatic replacement. A repair replaces that too.
func TestRenewalCannotHappen(t *testing.T) {
	t.Parallel()
	c := newCluster(t, certificatestest.Options{}, www)
	c.lead(&certificates.ACME{})
	c.await(30*time.Second, "it is served", allServed(www))
	first := c.mirror.State().ACMEAccount
	c.deactivate(first)
	c.put(&inventory.Verify{ID: "0", Time: time.Now()})
	c.await(time.Minute, "the account is replaced", func(s *inventory.State) bool {
		return s.ACMEAccount.Thumbprint != first.Thumbprint && s.ACMEAccount.Accounts[c.Directory] != ""
	})
	before := c.mirror.State().ACMEAccount
	c.deactivate(before)
	c.SetAddresses(www, "127.0.0.9")
	c.put(&inventory.Verify{ID: "1", Time: time.Now()})
	c.await(30*time.Second, "the verify is answered", func(s *inventory.State) bool { return s.Report != nil && s.Report.Verified == "1" })
	if s := c.mirror.State(); !hasCondition(condition.HTTPSAuthorityUnavailable, "deactivated")(s) ||
		!hasCondition(condition.HTTPSElsewhere, "cannot be renewed")(s) {
		t.Errorf("the answer lacks the account or the name: %+v", s.Report.Conditions)
	}

	c.SetAddresses(www, "127.0.0.1")
	c.put(&inventory.Verify{ID: "2", Time: time.Now(), Repair: true})
	c.await(time.Minute, "a new account works", func(s *inventory.State) bool {
		return s.ACMEAccount.Thumbprint != before.Thumbprint && s.ACMEAccount.Accounts[c.Directory] != "" && len(s.Report.Conditions) == 0
	})
}

// deactivate has the CA deactivate an account.
func (c *cluster) deactivate(record *inventory.ACMEAccount) {
	c.t.Helper()
	client, account := c.clientOf(record)
	account.Status = acme.StatusDeactivated
	if _, err := client.UpdateAccount(c.t.Context(), account); err != nil {
		c.t.Fatal(err)
	}
}

// clientOf returns what a test needs to act as an account.
func (c *cluster) clientOf(record *inventory.ACMEAccount) (*acme.Client, acme.Account) {
	c.t.Helper()
	text, err := record.OpenKey(record.Secret)
	if err != nil {
		c.t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		c.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(c.CA))
	client := acme.Client{Directory: c.Directory, HTTPClient: &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots},
	}}}
	return &client, acme.Account{PrivateKey: key.(crypto.Signer), Location: record.Accounts[c.Directory]}
}
