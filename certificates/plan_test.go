package certificates

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// scene is an input of Plan in which the account is open, registered, and all names were found to lead here.
func scene(names []string, records ...inventory.SiteCertificate) Input {
	s := &inventory.State{Listed: true, Meta: &inventory.Meta{UID: "u1", Schema: 1}, Settings: &inventory.Settings{Mod: 1}}
	s.Settings.Ingress.HTTPS = &inventory.HTTPS{Names: names}
	s.ACMEAccount = &inventory.ACMEAccount{Thumbprint: "abc", Accounts: map[string]string{
		inventory.LetsEncrypt: "account", inventory.LetsEncryptStaging: "account",
	}}
	for _, r := range records {
		s.SiteCertificates.Set(r.Name, &r)
	}
	f := NewFacts(noon.Add(-time.Hour))
	f.opened = "abc"
	f.registered[inventory.LetsEncrypt] = &registration{checked: noon}
	f.Observe(s)
	for _, n := range f.names {
		n.located, n.inquired = noon.Add(-time.Second), noon
	}
	return Input{Now: noon, UID: "u1", State: s, Facts: f, Directory: inventory.LetsEncrypt,
		Staging: map[string]string{inventory.LetsEncrypt: inventory.LetsEncryptStaging}}
}

// valid is the record of a name whose certificate is good for another month.
func valid(name string) inventory.SiteCertificate {
	return inventory.SiteCertificate{Name: name, Chain: "PEM", Number: 7, First: 7, Directory: inventory.LetsEncrypt, Issued: noon.Add(-time.Hour),
		Since: noon.Add(-time.Hour), Starts: noon.Add(-time.Hour), RenewAt: noon.Add(20 * 24 * time.Hour), Ends: noon.Add(30 * 24 * time.Hour), IsServed: true}
}

func changed(c inventory.SiteCertificate, change func(*inventory.SiteCertificate)) inventory.SiteCertificate {
	change(&c)
	return c
}

// outcome says in words what is decided.
func outcome(d Decision) string {
	var all []string
	for _, c := range d.Changes {
		switch x := c.Certificate; {
		case c.Delete:
			all = append(all, "delete "+x.Name)
		case c.NeedsKey:
			all = append(all, "order "+x.Name+" at "+AuthorityName(x.Order.Directory))
		case !x.Unwanted.IsZero():
			all = append(all, x.Name+" is not wanted")
		default:
			all = append(all, fmt.Sprintf("%s served: %t", x.Name, x.IsServed))
		}
	}
	for _, c := range d.Calls {
		all = append(all, string(c.Step)+" "+c.Name)
	}
	for _, c := range d.Conditions {
		all = append(all, string(c.Type))
	}
	return strings.Join(all, ", ")
}

func TestPlan(t *testing.T) {
	node := func(in *Input, number int64, errors map[string]string) {
		in.State.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "running", SiteCertificates: number, CertificateErrors: errors})
	}
	www, star := valid("www.example.com"), valid("*.example.com")
	for _, test := range []struct {
		name    string
		names   []string
		records []inventory.SiteCertificate
		change  func(*Input)
		want    string
	}{
		{"a name without a certificate", []string{"www.example.com"}, nil, nil, "order www.example.com at Let's Encrypt"},
		{"it leads elsewhere", []string{"www.example.com"}, nil, func(in *Input) {
			n := in.Facts.names["www.example.com"]
			n.elsewhere, n.elsewhereSince, n.until = "it leads to 192.0.2.1", noon.Add(-time.Minute), noon.Add(time.Minute)
		}, "https.elsewhere"},
		{"nobody has looked yet", []string{"www.example.com"}, nil, func(in *Input) { in.Facts.names["www.example.com"].located = time.Time{} },
			"find out where a name leads www.example.com"},
		{"a valid certificate", []string{"www.example.com"}, []inventory.SiteCertificate{www}, nil, ""},
		{"it is due", []string{"www.example.com"}, []inventory.SiteCertificate{www}, func(in *Input) { in.Now = www.RenewAt; in.Facts.names[www.Name].located = in.Now },
			"order www.example.com at Let's Encrypt"},
		{"it ends soon", []string{"www.example.com"}, []inventory.SiteCertificate{changed(www, func(c *inventory.SiteCertificate) {
			c.RetryAt, c.Reason, c.Failures = c.Ends, "no", 3
		})}, func(in *Input) { in.Now = www.Ends.Add(-time.Hour) }, "https.ending, https.refused"},
		{"it has ended", []string{"www.example.com"}, []inventory.SiteCertificate{changed(www, func(c *inventory.SiteCertificate) { c.RetryAt = c.Ends.Add(time.Hour) })},
			func(in *Input) { in.Now = www.Ends }, "www.example.com served: false, https.ending"},
		{"a star covers a name", []string{"*.example.com", "www.example.com"}, nil, nil, "order *.example.com at Let's Encrypt"},
		{"the star has one", []string{"*.example.com", "www.example.com"}, []inventory.SiteCertificate{star}, nil, ""},
		{"the star gets none", []string{"*.example.com", "www.example.com"}, []inventory.SiteCertificate{{Name: "*.example.com", Failures: 1, RetryAt: noon.Add(time.Hour)}}, nil,
			"order www.example.com at Let's Encrypt"},
		{"after a failure", []string{"www.example.com"}, []inventory.SiteCertificate{{Name: "www.example.com", Failures: 1}}, nil,
			"order www.example.com at Let's Encrypt's staging environment"},
		{"after a rehearsal", []string{"www.example.com"}, []inventory.SiteCertificate{{Name: "www.example.com", Failures: 1, Rehearsed: true}}, nil,
			"order www.example.com at Let's Encrypt"},
		{"after a failure, near expiry", []string{"www.example.com"}, []inventory.SiteCertificate{changed(www, func(c *inventory.SiteCertificate) {
			c.Failures, c.RenewAt, c.Ends = 1, noon.Add(-20*24*time.Hour), noon.Add(10*24*time.Hour)
		})}, nil, "order www.example.com at Let's Encrypt, https.ending"},
		{"a rehearsal hangs", []string{"www.example.com"}, []inventory.SiteCertificate{{Name: "www.example.com", Failures: 1,
			Order: &inventory.CertificateOrder{Directory: inventory.LetsEncryptStaging, URL: "order", Began: noon.Add(-rehearsalLife)}}},
			nil, "www.example.com served: false"},
		{"nodes may still write it back", []string{"www.example.com"}, nil, func(in *Input) { in.Facts.unsettled = noon }, ""},
		{"its key is lost, and a node has it", []string{"www.example.com"}, []inventory.SiteCertificate{www}, func(in *Input) {
			in.Facts.names[www.Name].keys.isUnreadable, in.Facts.names[www.Name].busy = true, true
			node(in, 7, map[string]string{www.Name: "another secret"})
		}, ""},
		{"its key is lost, and no node has it", []string{"www.example.com"}, []inventory.SiteCertificate{www}, func(in *Input) {
			in.Facts.names[www.Name].keys.isUnreadable, in.Facts.names[www.Name].busy = true, true
			node(in, 6, map[string]string{www.Name: "another secret"})
		}, "www.example.com served: false"},
		{"a node serves the fallback", []string{"www.example.com"}, []inventory.SiteCertificate{www}, func(in *Input) {
			node(in, 6, map[string]string{www.Name: "no space left"})
			in.Facts.observeFallbacks(in.State, noon.Add(-fallbackGrace))
		}, "https.not_served, https.self_signed"},
		{"a node serves the previous certificate", []string{"www.example.com"}, []inventory.SiteCertificate{www}, func(in *Input) {
			node(in, 7, map[string]string{www.Name: "no space left"})
			in.Facts.observeFallbacks(in.State, noon.Add(-fallbackGrace))
		}, "https.not_served"},
		{"the fallback during the first order", []string{"www.example.com"}, nil, func(in *Input) {
			node(in, 0, map[string]string{inventory.FallbackKey(www.Name): "none"})
			in.Facts.observeFallbacks(in.State, noon)
		}, "order www.example.com at Let's Encrypt"},
		{"a name that had a certificate resolves elsewhere", []string{www.Name}, []inventory.SiteCertificate{{Name: www.Name, Number: 7, RetryAt: www.Ends}},
			func(in *Input) {
				node(in, 0, map[string]string{inventory.FallbackKey(www.Name): "none"})
				in.Facts.observeFallbacks(in.State, noon.Add(-fallbackGrace))
				in.Facts.names[www.Name].elsewhere = "it has no A or AAAA record"
			}, "https.elsewhere, https.self_signed"},
		{"a lookup fails after clients have arrived", []string{www.Name}, []inventory.SiteCertificate{{Name: www.Name, RetryAt: www.Ends}}, func(in *Input) {
			node(in, 0, map[string]string{inventory.FallbackKey(www.Name): "none"})
			in.Facts.observeFallbacks(in.State, noon.Add(-fallbackGrace))
			in.Facts.names[www.Name].clients.observe(noon, nil)
			in.Facts.names[www.Name].clients.observe(noon, errLookup)
		}, "https.self_signed"},
		{"the previous CA was asked often", []string{www.Name}, []inventory.SiteCertificate{{Name: www.Name, OrderedFrom: inventory.LetsEncryptStaging,
			Failures: paceFailures, Orders: slices.Repeat([]time.Time{noon}, paceFailures)}}, nil, "order www.example.com at Let's Encrypt"},
		{"an older version stored the previous CA's delay", []string{www.Name}, []inventory.SiteCertificate{{Name: www.Name, Reason: "no", RetryAt: www.Ends}},
			func(in *Input) { in.Facts.observeDirectory(in.State, inventory.LetsEncryptStaging) }, "order www.example.com at Let's Encrypt"},
		{"the settings record is deleted", nil, []inventory.SiteCertificate{www}, func(in *Input) { in.State.Settings.Mod = 0 }, "https.no_settings"},
		{"the secret cannot be opened for now", []string{"www.example.com"}, []inventory.SiteCertificate{www}, func(in *Input) {
			in.Facts.opened, in.Facts.account.n = "", 100
		}, "open the secret of certificates , https.account_locked"},
		{"a name is taken out", nil, []inventory.SiteCertificate{www}, nil, "www.example.com is not wanted"},
		{"a week ago", nil, []inventory.SiteCertificate{changed(www, func(c *inventory.SiteCertificate) { c.Unwanted = noon.Add(-keepUnwanted) })}, nil, "delete www.example.com"},
		{"a week ago, with a simulated cloud", nil, []inventory.SiteCertificate{changed(www, func(c *inventory.SiteCertificate) { c.Unwanted = noon.Add(-keepUnwanted) })},
			func(in *Input) { in.Directory = "" }, "delete www.example.com"},
		{"nodes have it", []string{"www.example.com"}, []inventory.SiteCertificate{changed(www, func(c *inventory.SiteCertificate) { c.IsServed = false })},
			func(in *Input) { node(in, 7, nil) }, "www.example.com served: true"},
		{"a node has not", []string{"www.example.com"}, []inventory.SiteCertificate{changed(www, func(c *inventory.SiteCertificate) { c.IsServed = false })},
			func(in *Input) { node(in, 6, nil) }, ""},
		{"a node cannot load it", []string{"www.example.com"}, []inventory.SiteCertificate{changed(www, func(c *inventory.SiteCertificate) { c.IsServed = false })},
			func(in *Input) { node(in, 7, map[string]string{"www.example.com": "no space left"}) }, "https.not_served"},
		{"a simulated cloud, and no authority", []string{"www.example.com"}, nil, func(in *Input) { in.Directory = "" }, "https.authority_unavailable"},
		{"a pause and a star", []string{"*.example.com"}, nil, func(in *Input) { in.State.Pause = &inventory.Pause{} }, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := scene(test.names, test.records...)
			if test.names == nil {
				in.State.Settings.Ingress.HTTPS = nil
			}
			if test.change != nil {
				test.change(&in)
			}
			if got := outcome(Plan(in)); got != test.want {
				t.Errorf("%s; want %s", got, test.want)
			}
		})
	}
}

// TestPace keeps orders below Let's Encrypt's limits, and only there.
func TestPace(t *testing.T) {
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprintf("n%d.example.co.uk", i))
	}
	fresh := func(n int, since time.Duration) (all []inventory.SiteCertificate) {
		for _, name := range names[:n] {
			all = append(all, changed(valid(name), func(c *inventory.SiteCertificate) { c.Since = noon.Add(-since) }))
		}
		return all
	}
	busy := changed(valid("busy.example.org"), func(c *inventory.SiteCertificate) {
		c.Orders = slices.Repeat([]time.Time{noon.Add(-time.Hour)}, paceOrders)
	})
	tried := inventory.SiteCertificate{Name: "tried.example.org", Failures: 1, Rehearsed: true, Orders: slices.Repeat([]time.Time{noon.Add(-time.Minute)}, paceFailures)}
	for _, test := range []struct {
		name      string
		records   []inventory.SiteCertificate
		more      []string
		directory string
		orders    int
		isWaiting bool
	}{
		{"few at once", nil, nil, "", atOnce, false},
		{"the week's certificates of a domain are given", fresh(paceNew, time.Hour), nil, "", 0, true},
		{"a week later", fresh(paceNew, paceNewWindow), nil, "", atOnce, false},
		{"other names than those", fresh(paceNew, time.Hour), []string{"www.example.org"}, "", 1, true},
		{"the orders of three hours are used up", []inventory.SiteCertificate{busy}, []string{"busy.example.org"}, "", 0, true},
		{"a name was tried often", append(fresh(100, paceNewWindow), tried), []string{"tried.example.org"}, "", 0, true},
		{"another authority", []inventory.SiteCertificate{busy}, []string{"busy.example.org"}, "https://ca.example/dir", atOnce, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := scene(append(slices.Clone(names), test.more...), test.records...)
			if test.directory != "" {
				in.State.Settings.Ingress.HTTPS.Directory = test.directory
				in.State.ACMEAccount.Accounts[test.directory] = "account"
			}
			d := Plan(in)
			orders, waiting := 0, false
			for _, c := range d.Changes {
				if c.NeedsKey {
					orders++
				}
			}
			for _, c := range d.Conditions {
				waiting = waiting || c.Type == condition.HTTPSWaiting
			}
			if orders != test.orders || waiting != test.isWaiting {
				t.Errorf("%d orders, waiting: %t; %v", orders, waiting, d.Conditions)
			}
		})
	}
}

func TestRenewAt(t *testing.T) {
	for _, days := range []int{90, 6} {
		c := &inventory.SiteCertificate{Name: "www.example.com", Starts: noon, Ends: noon.Add(time.Duration(days) * 24 * time.Hour)}
		life := c.Ends.Sub(c.Starts)
		if got := renewAt(c, Window{}); !got.Equal(noon.Add(life * 2 / 3)) {
			t.Errorf("%d days: %s", days, got)
		}
		w := Window{noon.Add(life / 2), noon.Add(life/2 + time.Hour)}
		if got := renewAt(c, w); got.Before(w.Start) || got.After(w.End) {
			t.Errorf("%d days: %s is not within %v", days, got, w)
		}
		if got := renewAt(c, Window{c.Ends, c.Ends.Add(time.Hour)}); !got.Before(c.Ends) {
			t.Errorf("%d days: renewed on %s, after the end", days, got)
		}
	}
}

func TestChallengeNames(t *testing.T) {
	for _, test := range []struct{ name, zone, want string }{
		{"*.example.com", "example.com", "_acme-challenge"},
		{"*.eu.shop.example.com", "example.com", "_acme-challenge.eu.shop"},
		{"*.eu.shop.example.com", "shop.example.com", "_acme-challenge.eu"},
	} {
		if got := challengeName(test.name, test.zone); got != test.want {
			t.Errorf("%s in %s: %s", test.name, test.zone, got)
		}
	}
	if got := strings.Join(zonesOf("*.eu.example.com"), " "); got != "eu.example.com example.com" {
		t.Error(got)
	}
}

func TestRetryAfter(t *testing.T) {
	for header, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "": 0, "-1": 0, "soon": 0, "Sun, 01 Mar 2026 12:10:00 GMT": 10 * time.Minute, "Sun, 01 Mar 2026 11:00:00 GMT": 0,
	} {
		if got := retryAfter(header, noon); got != want {
			t.Errorf("%q: %s", header, got)
		}
	}
}

// TestFastClockDoesNotProlongWait: the previous leader's clock was an hour ahead when the CA asked for a minute's wait.
func TestFastClockDoesNotProlongWait(t *testing.T) {
	c := inventory.SiteCertificate{Name: "www.example.com", Failures: 1, FailedAt: noon.Add(time.Hour), RetryAt: noon.Add(61 * time.Minute)}
	if d := Plan(scene([]string{c.Name}, c)); len(d.Changes) != 1 || !d.Changes[0].Certificate.RetryAt.Equal(noon.Add(time.Minute)) {
		t.Error(dump(d))
	}
}

// TestRegistrationIsRetriedWithoutOrders: only a success ends the condition of a failed one.
func TestRegistrationIsRetriedWithoutOrders(t *testing.T) {
	for failures := range 2 {
		in := scene(nil)
		in.Facts.registered[inventory.LetsEncrypt].n = failures
		if d := Plan(in); len(d.Calls) != failures {
			t.Errorf("after %d failures: %q", failures, outcome(d))
		}
	}
}
