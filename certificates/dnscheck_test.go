package certificates

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

func (w *world) AllRecords(context.Context, string) (all []cloud.DNSRecord, err error) {
	if w.zone == "unreadable" {
		return nil, errLost
	}
	for record := range strings.FieldsSeq(w.zone) {
		name, kind, _ := strings.Cut(record, "/")
		all = append(all, cloud.DNSRecord{Name: name, Type: kind})
	}
	for _, id := range slices.Sorted(maps.Keys(w.texts)) {
		all = append(all, w.texts[id])
	}
	return all, nil
}

// nextChallenge returns the challenge type of a name's next order, or "none" if none begins within a minute.
func (w *world) nextChallenge(name string) string {
	challenge := "none"
	w.Committed = func(*inventory.State, inventory.Txn) {
		if c := w.State().SiteCertificates.Get(name); c != nil && c.Order != nil && challenge == "none" {
			challenge = map[bool]string{true: "DNS-01", false: "HTTP-01"}[c.Order.ByDNS]
		}
	}
	for range 30 {
		w.Pass(2 * time.Second)
		w.Lead()
	}
	return challenge
}

func TestChallengeHidesNoWildcardRecord(t *testing.T) {
	cases := []struct {
		name, zone, want  string
		isAway, isRenewal bool
		failures          int
	}{
		{name: "shop.", zone: "*/A", isAway: true, want: "none"},
		{name: "a.b.", zone: "*.B/CNAME", isAway: true, want: "none"},
		{name: "*.shop.", zone: "*/AAAA _acme-challenge.shop/TXT", want: "none"},
		{name: "shop.", zone: "unreadable", isAway: true, want: "none"},
		{name: "shop.", zone: "*/A", want: "HTTP-01"},
		{name: "shop.", zone: "*/A shop/CNAME", want: "DNS-01"},
		{name: "*.shop.", zone: "*/A *.shop/A", want: "DNS-01"},
		{name: "a.b.", zone: "*/A b/A", want: "DNS-01"},
		{name: "shop.", zone: "*/TXT", want: "DNS-01"},
		{name: "*.", zone: "*/A", want: "DNS-01"},
		{name: "shop.", zone: "*/A", isRenewal: true, want: "HTTP-01"},
		{name: "shop.", zone: "*/A", isRenewal: true, failures: 1, want: "DNS-01"},
		{name: "shop.", zone: "*/A", isRenewal: true, isAway: true, want: "DNS-01"},
		{name: "shop.", zone: "unreadable", isRenewal: true, want: "DNS-01"},
	}
	rapid.Check(t, func(t *rapid.T) {
		for _, test := range cases {
			w, name := newWorld(t), test.name+"example.org"
			w.Calm()
			w.Put(w.Keys.Settings(), inventory.Settings{Ingress: inventory.Ingress{HTTPS: &inventory.HTTPS{DNSChallenge: []string{name}}}})
			if test.isRenewal {
				for range 5 {
					w.nextChallenge(name)
				}
				c := *w.record(name)
				c.RenewNumber = c.Number
				c.Failures = test.failures
				w.Put(inventory.Overwrite(w.Keys, &c, 0).Key, c)
			}
			w.zone = test.zone
			w.away[name] = test.isAway

			if got := w.nextChallenge(name); got != test.want {
				t.Errorf("%+v: got challenge %s, want %s", test, got, test.want)
			}
		}
	})
}
