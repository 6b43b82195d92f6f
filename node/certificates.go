package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// CertifiedHAProxy is what Certificates needs of the driver of this node's HAProxy; *haproxy.Sync is one.
type CertifiedHAProxy interface {
	// SetCertificates makes these what clients are shown; see haproxy.Sync.
	SetCertificates(certificates []*haproxy.Certificate, report func(problems map[string]haproxy.CertificateProblem))
}

// Unsealer opens what the integrated store keeps sealed.
type Unsealer interface {
	Unseal(ctx context.Context, sealed []byte) (secret []byte, err error)
}

// CertificatesOptions are what NewCertificates needs. All but Unsealer are required.
type CertificatesOptions struct {
	HAProxy  CertifiedHAProxy
	Unsealer Unsealer // nil if the store keeps secrets as they are
	Mirror   Mirror
	Reporter *Reporter
	Logger   *slog.Logger
}

// Certificates gives this node's HAProxy the certificates that the cluster got for the names of its clients. The node's copies outlive
// the store's: it keeps serving a valid certificate that the store has lost, cannot decrypt or has an older version of, and writes it back.
type Certificates struct {
	o CertificatesOptions

	// Run's own.
	sealed, secret []byte // the account's secret, as it was when it was opened, and open
	failures       int    // to open it, in a row
	opened         map[string]openedCertificate
	held           map[string]heldCertificate // nil before the disk was read
	given          *givenCertificates         // nil: HAProxy was given none
}

// givenCertificates is what HAProxy was last given, and what the node's report about them depends on.
type givenCertificates struct {
	all []*haproxy.Certificate // by name
	// numbers are those of the valid records, by name.
	numbers map[string]certificateNumbers
	// unopened says why the key of a record cannot be used, by name.
	unopened map[string]string
}

type certificateNumbers struct{ first, last int64 }

// openedCertificate is what became of a record: an error, if its key cannot be opened or does not fit.
type openedCertificate struct {
	chain       string
	key         []byte
	certificate *haproxy.Certificate
	err         error
}

// NewCertificates returns Certificates that do nothing until Run.
func NewCertificates(o CertificatesOptions) *Certificates {
	return &Certificates{o: o, opened: map[string]openedCertificate{}}
}

const (
	// unsealTimeout bounds one attempt to open the account's secret, for which another member of the store has to answer.
	unsealTimeout = 5 * time.Second
	// reopenInterval is the time from a failed attempt to open keys to the next.
	reopenInterval = 3 * time.Second
	// reportUnopened is how many attempts in a row must have failed before anybody hears of it: the other members may be starting.
	reportUnopened = 5
)

// Run gives HAProxy each change of certificates until ctx ends. Before the store has answered, HAProxy keeps what it has.
func (c *Certificates) Run(ctx context.Context) error {
	if c == nil {
		<-ctx.Done()
		return nil
	}
	wake, cancel := c.o.Mirror.Subscribe()
	defer cancel()
	var done certificatesBasis
	var retry <-chan time.Time
	for isDue := true; ; {
		state := c.o.Mirror.State()
		if state.Listed && state.Meta != nil {
			before := done
			if done = certificatesBasisOf(state, before); isDue || !done.isLike(before) {
				isDue = false
				retry = c.nextUpdate(c.update(ctx, state, done.names))
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-wake:
		case <-retry:
			isDue = true
		}
	}
}

// nextUpdate returns when to repeat an update: soon if it was incomplete, and otherwise when a certificate expires that has a wildcard
// to take its place. The result is nil for never.
func (c *Certificates) nextUpdate(isComplete bool) <-chan time.Time {
	if !isComplete {
		return time.After(reopenInterval)
	}
	var first time.Time
	for name, h := range c.held {
		if c.holdsWildcardFor(name) {
			first = timing.Sooner(first, h.Ends)
		}
	}
	if first.IsZero() {
		return nil
	}
	return time.After(first.Sub(c.o.Reporter.o.Now()))
}

func (c *Certificates) holdsWildcardFor(name string) bool {
	_, isHeld := c.held[hostcert.Wildcard(name)]
	return isHeld
}

// certificatesBasis is the part of a state that a node's certificates depend on.
type certificatesBasis struct {
	records inventory.Map[string, *inventory.SiteCertificate]
	account *inventory.ACMEAccount
	isOn    bool
	names   []string // that are to have a certificate

	// The names follow from these.
	settings *inventory.Settings
	pools    inventory.Pools
}

func certificatesBasisOf(state *inventory.State, before certificatesBasis) certificatesBasis {
	b := certificatesBasis{records: state.SiteCertificates, account: state.ACMEAccount, isOn: hasHTTPS(state), names: before.names,
		settings: state.Settings, pools: state.Pools}
	if b.settings != before.settings || b.pools != before.pools || b.records != before.records {
		b.names = state.SiteNames()
	}
	return b
}

func (b certificatesBasis) isLike(other certificatesBasis) bool {
	return b.records == other.records && b.account == other.account && b.isOn == other.isOn && slices.Equal(b.names, other.names)
}

// httpsOf returns what HAProxy has to know for the certificates that the cluster gets; nil: it gets none.
func httpsOf(state *inventory.State) *haproxy.HTTPS {
	if !hasHTTPS(state) {
		return nil
	}
	h := new(haproxy.HTTPS)
	if settings := state.Settings.Ingress.HTTPS; settings != nil {
		h.HSTS = time.Duration(settings.HSTS)
		h.PlainHTTP = settings.PlainHTTP
	}
	if settings := state.Settings.Ingress.HTTPS; state.ACMEAccount != nil && (settings == nil || !settings.CustomOnly) {
		h.Thumbprint = state.ACMEAccount.Thumbprint
	}
	for name, c := range state.SiteCertificates.All() {
		if c.IsServed && !state.Settings.Ingress.HTTPS.KeepsPlainHTTP(name) {
			h.Names = append(h.Names, name)
		}
	}
	slices.Sort(h.Names)
	return h
}

// hasHTTPS reports whether the cluster serves certificates. Deleting the settings record does not turn that off.
func hasHTTPS(state *inventory.State) bool {
	s := state.Settings
	return s != nil && (s.Ingress.HTTPS != nil || s.Mod == 0 && state.SiteCertificates.Len() > 0)
}

// update gives HAProxy the certificates of a state, and the store those that only this node has. It returns false if it has to be repeated.
func (c *Certificates) update(ctx context.Context, state *inventory.State, names []string) (isComplete bool) {
	if !hasHTTPS(state) {
		c.o.HAProxy.SetCertificates(nil, func(map[string]haproxy.CertificateProblem) {})
		c.o.Reporter.SetSiteCertificates(0, nil)
		c.o.Reporter.lacksCertificates.Store(true)
		c.opened, c.given, c.held = nil, nil, map[string]heldCertificate{}
		return true
	}
	c.readSaved()
	records := slices.Collect(state.SiteCertificates.Values())
	records = slices.DeleteFunc(records, func(r *inventory.SiteCertificate) bool { return r.Chain == "" })
	err := c.unsealFor(ctx, state.ACMEAccount)
	if c.failures++; err == nil {
		c.failures = 0
	} else {
		c.o.Logger.Warn("cannot decrypt certificate keys yet", "error", err)
	}
	isEarly := err != nil && c.failures < reportUnopened
	if isEarly && len(c.held) == 0 && len(records) > 0 {
		return false
	}
	now := c.o.Reporter.o.Now()
	c.openAll(records)
	own := c.hold(state, now)
	next := c.choose(records, withoutRemoved(state, names), now)
	next.addTombstones(state)
	isComplete = err == nil && len(next.unopened) == 0
	if isEarly {
		clear(next.unopened)
	}
	c.give(next)
	c.o.Reporter.lacksCertificates.Store(false)
	if err := c.writeBack(ctx, state, names, own, now); err != nil {
		if !errors.Is(err, inventory.ErrConflict) { // all nodes try, and one succeeds
			c.o.Logger.Warn("cannot write this node's certificates back to the store yet", "error", err)
		}
		return false
	}
	return isComplete
}

// openAll decrypts the keys of the records that have changed.
func (c *Certificates) openAll(records []*inventory.SiteCertificate) {
	opened := make(map[string]openedCertificate, len(records))
	for _, r := range records {
		o, isKnown := c.opened[r.Name]
		if !isKnown || o.err != nil || o.chain != r.Chain || !bytes.Equal(o.key, r.Key) || o.certificate.Directory != r.Directory {
			o = openedCertificate{chain: r.Chain, key: r.Key}
			o.certificate, o.err = c.open(r)
		}
		opened[r.Name] = o
	}
	c.opened = opened
}

// choose returns what HAProxy is to serve. A name without a usable certificate gets an empty one, so that HAProxy reports whether it
// has any.
func (c *Certificates) choose(records []*inventory.SiteCertificate, names []string, now time.Time) *givenCertificates {
	g := &givenCertificates{numbers: map[string]certificateNumbers{}, unopened: map[string]string{}}
	chosen := map[string]*haproxy.Certificate{}
	for _, name := range names {
		if !c.holdsWildcardFor(name) {
			chosen[name] = &haproxy.Certificate{Name: name}
		}
	}
	for _, r := range records {
		if !r.IsValid(now) && c.holdsWildcardFor(r.Name) {
			continue // HAProxy would prefer the exact name, although it has expired
		}
		o := c.opened[r.Name]
		chosen[r.Name] = cmp.Or(o.certificate, &haproxy.Certificate{Name: r.Name})
		if o.err != nil {
			g.unopened[r.Name] = o.err.Error()
		}
		if r.IsValid(now) {
			g.numbers[r.Name] = certificateNumbers{r.First, r.Number}
		}
	}
	for name, h := range c.held {
		chosen[name] = h.Certificate
	}
	for _, certificate := range lists.ByKey(chosen) {
		g.all = append(g.all, certificate)
	}
	return g
}

// withoutRemoved omits the names whose certificate was removed, and that get no other. With an empty one, HAProxy would keep the old.
func withoutRemoved(state *inventory.State, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		r := state.SiteCertificates.Get(name)
		return r.IsTombstone() && !r.Unwanted.IsZero()
	})
}

// addTombstones counts removals like certificates, so that the node's report shows when HAProxy has applied them.
func (g *givenCertificates) addTombstones(state *inventory.State) {
	for name, r := range state.SiteCertificates.All() {
		if r.IsTombstone() && !slices.ContainsFunc(g.all, func(c *haproxy.Certificate) bool { return c.Name == name }) {
			g.numbers[name] = certificateNumbers{r.Number, r.Number}
		}
	}
}

// give hands HAProxy the certificates unless it has these already, and reports what comes of them.
func (c *Certificates) give(g *givenCertificates) {
	if before := c.given; before != nil && maps.Equal(g.numbers, before.numbers) && maps.Equal(g.unopened, before.unopened) &&
		slices.EqualFunc(g.all, before.all, func(a, b *haproxy.Certificate) bool { return *a == *b }) {
		return
	}
	c.given = g
	c.o.HAProxy.SetCertificates(g.all, func(found map[string]haproxy.CertificateProblem) {
		reasons := maps.Clone(g.unopened)
		for name, problem := range found {
			if _, isStored := g.numbers[name]; !isStored && problem.IsMissing {
				reasons[inventory.FallbackKey(name)] = "no valid certificate"
			}
			if reasons[name] == "" && problem.Reason != "" {
				reasons[name] = problem.Reason
			}
		}
		unexplained := maps.Clone(found)
		maps.DeleteFunc(unexplained, func(name string, _ haproxy.CertificateProblem) bool { return reasons[name] != "" })
		c.o.Reporter.setSiteCertificates(lastComplete(g.numbers, found), lastComplete(g.numbers, unexplained), reasons)
	})
}

// open returns the certificate of a record with its key.
func (c *Certificates) open(r *inventory.SiteCertificate) (*haproxy.Certificate, error) {
	if c.secret == nil {
		return nil, errors.New("the secret that encrypts its key cannot be unsealed")
	}
	key, err := inventory.DecryptKey(c.secret, r.Key, r.Name)
	if err != nil {
		return nil, err
	}
	certificate, err := haproxy.NewCertificate(r.Name, r.Chain, key)
	if err == nil {
		certificate.Directory = r.Directory
	}
	return certificate, err
}

// unsealFor opens the account's secret, unless that is open already: the store seals the same secret again when its members change.
func (c *Certificates) unsealFor(ctx context.Context, account *inventory.ACMEAccount) error {
	if account == nil || bytes.Equal(account.Secret, c.sealed) {
		return nil
	}
	if _, err := account.OpenKey(c.secret); err == nil {
		return nil
	}
	secret := account.Secret
	if c.o.Unsealer != nil {
		ctx, cancel := context.WithTimeout(ctx, unsealTimeout)
		defer cancel()
		var err error
		if secret, err = c.o.Unsealer.Unseal(ctx, secret); err != nil {
			return err
		}
	}
	c.sealed, c.secret = account.Secret, secret
	c.opened = nil // keys that the previous secret decrypted may be unreadable for other nodes
	return nil
}

// lastComplete returns the highest number up to which HAProxy has a certificate of each name. A name whose newest one has a problem keeps
// the one before, and does not hold up others.
func lastComplete(numbers map[string]certificateNumbers, problems map[string]haproxy.CertificateProblem) (last int64) {
	for _, n := range numbers {
		last = max(last, n.last)
	}
	for name, n := range numbers {
		if problems[name].IsMissing {
			last = min(last, n.first-1)
		}
	}
	return last
}
