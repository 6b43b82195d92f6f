package certificates

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
)

// world is a cluster of two nodes whose names lead here and elsewhere, and an authority and a cloud whose calls go wrong.
type world struct {
	*controltest.World

	life  time.Duration // of certificates
	names []string
	away  map[string]bool // names that lead elsewhere
	nodes map[string]bool // whether each loads certificates
	zone  string          // the operator's DNS records, as NAME/TYPE

	orders  map[string]*simOrder // by address
	invalid map[string][]time.Time
	texts   map[int64]cloud.DNSRecord
	nextID  int64
	issued  int
	plans   int
}

type simOrder struct {
	directory, name string
	status          string // pending, valid or invalid
	key             crypto.PublicKey
	chain           string
	ends            time.Time
}

func newWorld(t *rapid.T) *world {
	w := &world{
		life: 90 * 24 * time.Hour, names: []string{"a.example.com", "b.example.com", "*.example.org"},
		away: map[string]bool{}, nodes: map[string]bool{"lb-1": true, "lb-2": true},
		orders: map[string]*simOrder{}, invalid: map[string][]time.Time{}, texts: map[int64]cloud.DNSRecord{},
	}
	if rapid.Bool().Draw(t, "lives are short") {
		w.life = 6 * 24 * time.Hour
	}
	w.World = controltest.NewWorld(t, func() control.Controller {
		o := Options{Keys: w.Keys, UID: controltest.UID, Authority: w, Locator: w, Texts: w, Sealer: inventory.PlainSealer{}, Directory: inventory.LetsEncrypt,
			Staging: map[string]string{inventory.LetsEncrypt: inventory.LetsEncryptStaging}}
		return newController(o, w.plan)
	})
	w.Committed = w.checkCommit
	w.want(w.names...)
	return w
}

func (w *world) want(names ...string) {
	w.Put(w.Keys.Settings(), inventory.Settings{Ingress: inventory.Ingress{HTTPS: &inventory.HTTPS{Names: names}}})
}

// plan is Plan, which must be pure. Every eighth call looks whether it is.
func (w *world) plan(in Input) Decision {
	if w.plans++; w.plans%8 != 0 {
		return Plan(in)
	}
	state, facts := controltest.Fingerprint(in.State), dumpFacts(in.Facts)
	d := Plan(in)
	if controltest.Fingerprint(in.State) != state || dumpFacts(in.Facts) != facts {
		w.T.Fatalf("Plan changed its input")
	}
	if again := Plan(in); !reflect.DeepEqual(d, again) {
		w.T.Fatalf("Plan of the same input differs:\n%s\n%s", dump(d), dump(again))
	}
	return d
}

func dumpFacts(f *Facts) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%v %v %+v", f.opened, f.repaired, f.account)
	for _, name := range slices.Sorted(maps.Keys(f.names)) {
		fmt.Fprintf(&text, "%s %+v", name, *f.names[name])
	}
	for _, name := range slices.Sorted(maps.Keys(f.held)) {
		fmt.Fprintf(&text, "%s %+v", name, *f.held[name])
	}
	for _, name := range slices.Sorted(maps.Keys(f.registered)) {
		fmt.Fprintf(&text, "%s %+v", name, *f.registered[name])
	}
	return text.String()
}

func dump(d Decision) string {
	text, _ := json.Marshal(d)
	return string(text)
}

// checkCommit checks that numbers grow, and that no certificate makes place for one that has ended.
func (w *world) checkCommit(before *inventory.State, _ inventory.Txn) {
	after := w.State()
	highest := int64(0)
	for c := range before.SiteCertificates.Values() {
		highest = max(highest, c.Number)
	}
	for c := range after.SiteCertificates.Values() {
		was := before.SiteCertificates.Get(c.Name)
		if was != nil && was.Number == c.Number || c.Number == 0 {
			continue
		}
		if c.Number <= highest {
			w.T.Fatalf("%s has number %d, and there was %d", c.Name, c.Number, highest)
		}
		if !w.Now.Before(c.Ends) {
			w.T.Fatalf("%s got a certificate that has ended", c.Name)
		}
	}
}

// record returns that of a name, which a call must find as it is to be.
func (w *world) record(name string) *inventory.SiteCertificate {
	c := w.State().SiteCertificates.Get(name)
	if c == nil {
		w.T.Fatalf("a call is about %s, which has no record", name)
	}
	return c
}

var errLost = errors.New("the answer is lost")

func (w *world) Register(_ context.Context, a Account) (string, error) {
	if w.Fault("register") != "" {
		return "", errLost
	}
	return a.Directory + "/account", nil
}

// fault returns what goes wrong with a call to an authority.
func (w *world) fault(call string) error {
	w.Answer(w.Delay(5 * time.Second))
	switch w.Fault(call) {
	case "limited":
		return &RefusedError{Message: "slow down", Limited: true, RetryAfter: 20 * time.Minute}
	case "refused":
		return &RefusedError{Message: "no"}
	case "unavailable":
		return errLost
	}
	return nil
}

func (w *world) Order(_ context.Context, a Account, name, _, _ string) (string, error) {
	if c := w.record(name); c.Order == nil || c.Order.URL != "" || len(c.Order.Key) == 0 {
		w.T.Fatalf("%s is ordered, and the record does not say so: %+v", name, c.Order)
	}
	if err := w.fault("order"); err != nil {
		return "", err
	}
	if a.URL == "" {
		w.T.Fatalf("an order for %s without an account", name)
	}
	url := fmt.Sprintf("%s/order/%d", a.Directory, len(w.orders)+1)
	w.orders[url] = &simOrder{directory: a.Directory, name: name, status: "pending"}
	if w.Fault("order answer") != "" {
		return "", errLost
	}
	return url, nil
}

func (w *world) Proof(_ context.Context, _ Account, order string) (string, error) {
	return "proof of " + order, w.fault("proof")
}

func (w *world) Finish(_ context.Context, a Account, order, name string, key crypto.Signer) (Issued, error) {
	if err := w.fault("finish"); err != nil {
		return Issued{}, err
	}
	o := w.orders[order]
	if o == nil || o.name != name || o.directory != a.Directory {
		w.T.Fatalf("order %s of %s is unknown", order, name)
	}
	if o.status == "pending" {
		o.status = "valid"
		isProved := !w.away[name]
		if isWildcard := strings.HasPrefix(name, "*"); isWildcard || a.ByDNS {
			isProved = (isProved || !isWildcard) && slices.ContainsFunc(slices.Collect(maps.Values(w.texts)), func(r cloud.DNSRecord) bool {
				return r.Data == "proof of "+order && r.Name+".example.org" == "_acme-challenge."+strings.TrimPrefix(name, "*.")
			})
		}
		if !isProved {
			o.status = "invalid"
			w.countInvalid(a.Directory, name)
		}
		o.key, o.ends = key.Public(), w.Now.Add(w.life)
		o.chain = chainFor(name, o.key, w.Now, o.ends)
	}
	if o.status == "invalid" {
		return Issued{}, &RefusedError{Message: "it leads elsewhere"}
	}
	if !o.key.(*ecdsa.PublicKey).Equal(key.Public()) {
		w.T.Fatalf("%s: the order goes on with another key", name)
	}
	w.issued++
	if w.Fault("finish answer") != "" {
		return Issued{}, errLost
	}
	return Issued{Chain: o.chain, Starts: o.ends.Add(-w.life), Ends: o.ends}, nil
}

// countInvalid checks that Let's Encrypt's limit for failed validations is kept.
func (w *world) countInvalid(directory, name string) {
	if directory != inventory.LetsEncrypt {
		return
	}
	all := slices.DeleteFunc(w.invalid[name], func(t time.Time) bool { return w.Now.Sub(t) >= time.Hour })
	if w.invalid[name] = append(all, w.Now); len(all) >= 4 {
		w.T.Fatalf("%s has failed %d times within an hour", name, len(all)+1)
	}
}

func (w *world) RenewalWindow(context.Context, Account, string) (Window, error) {
	return Window{}, w.fault("window")
}

func (w *world) Locate(_ context.Context, q Question) error {
	w.Answer(w.Delay(time.Second))
	if w.away[q.Name] {
		return errors.New("it leads to another machine")
	}
	return nil
}

func (w *world) AwaitText(context.Context, string, string, string) {}

func (w *world) Texts(_ context.Context, domain, name string) (all []cloud.DNSRecord, err error) {
	if err := w.fault("texts"); err != nil {
		return nil, err
	}
	if domain != "example.org" {
		return nil, cloud.ErrNotFound
	}
	for _, id := range slices.Sorted(maps.Keys(w.texts)) {
		if w.texts[id].Name == name {
			all = append(all, w.texts[id])
		}
	}
	return all, nil
}

func (w *world) CreateRecord(_ context.Context, _ string, r cloud.DNSRecord) (cloud.DNSRecord, error) {
	if r.Type == "TXT" {
		order := w.orders[strings.TrimPrefix(r.Data, "proof of ")]
		if c := w.record(order.name); c.Record == nil || c.Record.Data != r.Data {
			w.T.Fatalf("a DNS record is created that is not on record: %+v", r)
		}
	}
	w.nextID++
	r.ID = w.nextID
	w.texts[r.ID] = r
	if w.Fault("create answer") != "" {
		return r, errLost
	}
	return r, nil
}

func (w *world) DeleteRecord(_ context.Context, _ string, id int64) error {
	if _, isThere := w.texts[id]; !isThere {
		return cloud.ErrNotFound
	}
	delete(w.texts, id)
	if w.Fault("delete answer") != "" {
		return errLost
	}
	return nil
}

// report has each node report that it has all certificates, if it loads them.
func (w *world) report() {
	last := int64(0)
	for c := range w.State().SiteCertificates.Values() {
		last = max(last, c.Number)
	}
	for _, name := range slices.Sorted(maps.Keys(w.nodes)) {
		was := w.State().Nodes.Get(name)
		if was != nil && (was.SiteCertificates == last || !w.nodes[name]) {
			continue
		}
		w.Put(w.Keys.Node(name), inventory.Node{Name: name, HAProxy: "running", HTTP: []string{"http://*:80"}, SiteCertificates: last})
	}
}

var (
	testKey, _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	serial     int64
)

// chainFor returns a certificate for a name, as PEM.
func chainFor(name string, key crypto.PublicKey, starts, ends time.Time) string {
	serial++
	c := &x509.Certificate{SerialNumber: big.NewInt(serial), DNSNames: []string{name}, NotBefore: starts, NotAfter: ends}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key, testKey)
	if err != nil {
		panic(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}
