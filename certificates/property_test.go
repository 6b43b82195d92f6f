package certificates

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
)

// TestEveryNameGetsItsCertificate lets everything go wrong for a while, and then nothing: in the end each name that leads here must have a
// valid certificate, and no DNS record may be left.
func TestEveryNameGetsItsCertificate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		fail := func(call string, how ...string) func() {
			return func() { w.Fail(call, controltest.Pick(w.World, "how", how...)) }
		}
		answers := []string{"limited", "refused", "unavailable"}
		w.Repeat(w.step, map[string]func(){
			"a registration fails":      fail("register", "lost"),
			"an order fails":            fail("order", answers...),
			"an order is not confirmed": fail("order answer", "lost"),
			"a proof fails":             fail("proof", answers...),
			"a validation fails":        fail("finish", answers...),
			"an issue is not confirmed": fail("finish answer", "lost"),
			"a list fails":              fail("texts", "unavailable"),
			"a create is not confirmed": fail("create answer", "lost"),
			"a delete is not confirmed": fail("delete answer", "lost"),
			"a name goes elsewhere": func() {
				name := controltest.Pick(w.World, "name", w.names...)
				w.away[name] = !w.away[name]
			},
			"a node loads none": func() { w.nodes["lb-2"] = !w.nodes["lb-2"] },
			"a name is wanted no more": func() {
				if rapid.Bool().Draw(w.T, "all") {
					w.want(w.names...)
				} else {
					w.want(w.names[1:]...)
				}
			},
			"the secret is lost": func() {
				if account := w.State().ACMEAccount; account != nil {
					damaged := *account
					damaged.Secret, damaged.Key = inventory.NewSecret(), inventory.NewSecret()
					w.Put(w.Keys.Prefix()+"acme", damaged)
				}
			},
			"time passes": func() { w.Pass(w.life / 7) },
		})
		w.converge()
	})
}

// step is some minutes, in which the leader looks now and then.
func (w *world) step() {
	w.report()
	for range 4 {
		w.Pass(time.Duration(w.Number("seconds", 0, 200)) * time.Second)
		w.Lead()
	}
}

func (w *world) converge() {
	w.Calm()
	clear(w.away)
	w.nodes["lb-2"] = true
	w.want(w.names...)
	for range 2000 {
		w.Pass(30 * time.Second)
		w.report()
		if w.Lead(); w.Quiet() && w.unlike() == "" {
			return
		}
	}
	w.T.Fatalf("not converged: %s", w.unlike())
}

// unlike says what is not as it is to be; empty is that all is.
func (w *world) unlike() string {
	for _, name := range w.names {
		c := w.State().SiteCertificates.Get(name)
		switch {
		case c == nil:
			return name + " has no record"
		case c.Chain == "" || !w.Now.Before(c.Ends):
			return fmt.Sprintf("%s has no certificate: %+v %+v", name, *c, c.Order)
		case !(&keyring{secret: w.State().ACMEAccount.Secret}).canDecrypt(c.Key, name):
			return name + " has a key that cannot be decrypted"
		case !c.IsServed || c.Order != nil || c.Record != nil:
			return fmt.Sprintf("%s is under way: %+v", name, *c)
		}
	}
	if len(w.texts) > 0 {
		return fmt.Sprint("DNS records are left: ", w.texts)
	}
	return ""
}

// TestManyLivesOfCertificates counts what quiet times cost, and that no certificate comes near its end, however long it lives.
func TestManyLivesOfCertificates(t *testing.T) {
	const lives = 6
	for _, days := range []int{90, 64, 6} {
		isDone := false
		rapid.Check(t, func(t *rapid.T) {
			if isDone {
				return // there is nothing to draw
			}
			isDone = true
			w := newWorld(t)
			w.life = time.Duration(days) * 24 * time.Hour
			w.Calm()
			w.converge()
			w.issued = 0
			for range lives * 50 {
				w.Pass(w.life / 50)
				for range 6 {
					w.report()
					w.Pass(10 * time.Second)
					w.Lead()
				}
				for c := range w.State().SiteCertificates.Values() {
					if left := c.Ends.Sub(w.Now); left < w.life/4 || !c.IsServed {
						t.Fatalf("%s has %s left of %s; served: %t", c.Name, left, w.life, c.IsServed)
					}
				}
			}
			if most := len(w.names) * (lives*3/2 + 1); w.issued > most {
				t.Fatalf("%d certificates in %d lives, more than %d", w.issued, lives, most)
			}
		})
	}
}

// TestManyNames gets certificates for 500 names within Let's Encrypt's limits, which take some hours.
//
//test:tier full (slow)
func TestManyNames(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long under the race detector, where the other tests of its world run")
	}
	isDone := false
	rapid.Check(t, func(t *rapid.T) {
		if isDone {
			return // there is nothing to draw
		}
		isDone = true
		w := newWorld(t)
		w.names = nil
		for i := range 500 {
			w.names = append(w.names, fmt.Sprintf("www.shop-%d.example", i))
		}
		w.converge()
	})
}

// TestStagingComesFirstAfterAFailure: a name that failed is tried at the staging environment before it is ordered again.
func TestStagingComesFirstAfterAFailure(t *testing.T) {
	isDone := false
	rapid.Check(t, func(t *rapid.T) {
		if isDone {
			return // there is nothing to draw
		}
		isDone = true
		w := newWorld(t)
		w.want("a.example.com")
		w.Calm()
		w.Fail("finish", "refused")
		for range 200 {
			w.Pass(10 * time.Second)
			w.Lead()
		}
		var all []string
		for i := range len(w.orders) {
			for url, o := range w.orders {
				if strings.HasSuffix(url, fmt.Sprintf("/%d", i+1)) {
					all = append(all, AuthorityName(o.directory))
				}
			}
		}
		const want = "Let's Encrypt, Let's Encrypt's staging environment, Let's Encrypt"
		if got := strings.Join(all, ", "); got != want {
			t.Fatalf("orders went to %s", got)
		}
		if c := w.State().SiteCertificates.Get("a.example.com"); c.Directory != inventory.LetsEncrypt || c.Failures != 0 {
			t.Fatalf("%+v", *c)
		}
	})
}
