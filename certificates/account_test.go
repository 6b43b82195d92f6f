package certificates_test

import (
	"bytes"
	"encoding/base64"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/certificates/certificatestest"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

func (c *cluster) changeHTTPS(change func(*inventory.HTTPS)) {
	https := *c.mirror.State().Settings.Ingress.HTTPS
	change(&https)
	c.put(&inventory.Settings{Ingress: inventory.Ingress{HTTPS: &https}})
}

// TestAccountLifecycle registers at a CA that requires external account binding, changes the contact, and renews a certificate after the
// CA has deactivated the account.
func TestAccountLifecycle(t *testing.T) {
	need.Time(t)
	t.Parallel()
	key := bytes.Repeat([]byte{0xfb}, 32)
	c := newCluster(t, certificatestest.Options{EABKeys: map[string]string{"kid": base64.RawURLEncoding.EncodeToString(key)}}, www)
	c.lead(&certificates.ACME{})
	c.await(time.Minute, "the setting is named", hasCondition(condition.HTTPSAuthorityUnavailable, "eab_key_id"))
	c.changeHTTPS(func(h *inventory.HTTPS) { h.EABKeyID, h.EABSecret = "kid", base64.StdEncoding.EncodeToString(key)+"\n" })
	c.await(time.Minute, "it is served", allServed(www))

	before := c.mirror.State().ACMEAccount
	client, account := c.clientOf(before)
	c.changeHTTPS(func(h *inventory.HTTPS) { h.Email = "new@doproxy.test" })
	c.await(time.Minute, "the CA has the new contact", func(*inventory.State) bool {
		found, err := client.GetAccount(t.Context(), account)
		return err == nil && slices.Equal(found.Contact, []string{"mailto:new@doproxy.test"})
	})

	c.deactivate(before)
	record := *c.mirror.State().SiteCertificates.Get(www)
	record.RenewNumber = record.Number
	c.put(&record)
	c.await(time.Minute, "it is renewed", func(s *inventory.State) bool { return s.SiteCertificates.Get(www).Number > record.Number })
	if after := c.mirror.State().ACMEAccount; after.Thumbprint == before.Thumbprint || !bytes.Equal(after.Secret, before.Secret) {
		t.Error("want a new account with the same secret")
	}
}
