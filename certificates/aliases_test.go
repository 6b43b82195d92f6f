package certificates

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// resolves reports whether a name within example.org has an address, by the rules of RFC 4592.
func resolves(records []cloud.DNSRecord, name string) bool {
	exists := func(name string) bool {
		isAtOrBelow := func(r cloud.DNSRecord) bool { return strings.HasSuffix("."+r.Name, "."+name) }
		return name == "" || slices.ContainsFunc(records, isAtOrBelow)
	}
	source := name
	for !exists(name) {
		_, name, _ = strings.Cut(name, ".")
		source = strings.TrimSuffix("*."+name, ".")
	}
	return slices.ContainsFunc(records, func(r cloud.DNSRecord) bool {
		if r.Name == source && r.Type == "CNAME" {
			return resolves(records, strings.TrimSuffix(r.Data, ".example.org."))
		}
		return r.Name == source && r.Type == "A"
	})
}

// renewingWorld returns a world in which the certificates of names are about to be renewed by DNS-01.
func renewingWorld(t *rapid.T, names []string) *world {
	w := newWorld(t)
	w.Calm()
	w.Put(w.Keys.Settings(), inventory.Settings{Ingress: inventory.Ingress{HTTPS: &inventory.HTTPS{DNSChallenge: names}}})
	w.awaitCertificates(names, 0)
	for _, name := range names {
		c := *w.record(name)
		c.RenewNumber = c.Number
		w.Put(inventory.Overwrite(w.Keys, &c, 0).Key, c)
		w.away[name] = !strings.HasPrefix(name, "*.") // so that HTTP-01 is no alternative
	}
	return w
}

// awaitCertificates waits until each name has a certificate with a higher number than after, and no challenge record.
func (w *world) awaitCertificates(names []string, after int64) {
	isWaiting := func(name string) bool {
		c := w.State().SiteCertificates.Get(name)
		return c == nil || c.Number <= after || c.Record != nil
	}
	for range 200 {
		w.Pass(5 * time.Second)
		w.Lead()
		if !slices.ContainsFunc(names, isWaiting) {
			return
		}
	}
	w.T.Fatalf("got unfinished orders for some of %v, want none", names)
}

// finishRenewals fails unless the names get new certificates, and no record of doproxy remains.
func (w *world) finishRenewals(names []string) {
	w.awaitCertificates(names, int64(len(names)))
	if len(w.texts) > 0 {
		w.T.Fatalf("got the remaining records %v, want none", slices.Collect(maps.Values(w.texts)))
	}
}

func TestRenewalKeepsNamesResolving(t *testing.T) {
	all := []string{"shop.example.org", "*.shop.example.org", "eu.shop.example.org", "blog.example.org"}
	rapid.Check(t, func(t *rapid.T) {
		names := rapid.SampledFrom([][]string{all[:1], all[1:2], all[2:3], all[:2], {all[0], all[2], all[3]}}).Draw(t, "names")
		w := renewingWorld(t, names)
		w.zone = rapid.SampledFrom([]string{"*/A", "*/A shop/A *.shop/A"}).Draw(t, "zone")
		w.Committed = func(*inventory.State, inventory.Txn) {
			records, _ := w.AllRecords(t.Context(), "example.org")
			for _, host := range []string{"shop", "us.shop", "eu.shop", "www.eu.shop", "blog"} {
				if !resolves(records, host) {
					t.Fatalf("%s: got no address from %v, want one", host, records)
				}
			}
		}
		w.finishRenewals(names)
	})
}

func TestUnreadableZoneOnlyDelaysRenewal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names := []string{"*.shop.example.org"}
		w := renewingWorld(t, names)
		w.zone = "unreadable"
		w.finishRenewals(names)
	})
}
