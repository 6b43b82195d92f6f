package simulation

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	cryptorand "crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	siteDomain = "example.com"
	siteName   = "www." + siteDomain
	// A certificate with shortLife is renewed during a history, and expires if the CA fails for long enough.
	shortLife, longLife = 6 * time.Minute, 90 * 24 * time.Hour
	// maxClockSkew is how far a node's clock may be set.
	maxClockSkew = time.Hour
	// distributionTime is how long a certificate may take from one working node to another.
	distributionTime = time.Minute
)

// sites models HTTPS. w.mu guards its fields.
type sites struct {
	w       *world
	life    time.Duration
	faults  map[string]error // of the CA, by step
	removed map[string]bool  // names whose removal was requested; they are not added again
	// reverted has the names that `doproxy restore` took out of the settings, for as long as they stay out.
	reverted map[string]bool
	// served is what each HAProxy had at the last check, and lacking since when it lacks a certificate of another working node.
	served  map[*agenttest.Node]map[string]*haproxy.Certificate
	lacking map[*agenttest.Node]time.Time
}

func startCertificates(w *world, random *rand.Rand) hooks {
	s := &sites{
		w: w, life: []time.Duration{shortLife, longLife}[random.IntN(2)], faults: map[string]error{}, removed: map[string]bool{},
		served: map[*agenttest.Node]map[string]*haproxy.Certificate{}, lacking: map[*agenttest.Node]time.Time{}, reverted: map[string]bool{},
	}
	return hooks{
		options: func(o *agenttest.Options) { o.CertificateFault, o.CertificateLife = s.faultOf, s.nextLife },
		configure: func(_ string, f *config.File) {
			f.Ingress.HTTPS = &inventory.HTTPS{Names: []string{siteName}, Directory: "https://ca.example/directory"}
		},
		setup:  w.createDomain,
		events: 6, kinds: []kind{{4, s.failCA}, {3, s.changeNames}, {2, s.renew}, {3, s.changeCustom}, {1, s.loseRecords}},
		check: s.check, repair: s.repair, verify: s.verify,
	}
}

// createDomain hosts siteDomain at DigitalOcean, unless it is there already.
func (w *world) createDomain() {
	if _, _, err := w.API.Domains.Get(w.Context(), siteDomain); err != nil {
		_, _, err := w.API.Domains.Create(w.Context(), &godo.DomainCreateRequest{Name: siteDomain})
		w.must(err)
	}
}

// applySection applies one section of the cluster's settings.
func (w *world) applySection(key string, value any) {
	text, err := json.Marshal(value)
	w.must(err)
	w.try("apply", "--no-wait", "-f", w.file(fmt.Sprintf("%s: %s\n", key, text)))
}

func (s *sites) faultOf(step string) error {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	return s.faults[step]
}

func (s *sites) nextLife() time.Duration {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	return s.life
}

func (s *sites) failCA(w *world) (string, func()) {
	step, d := []string{"register", "locate", "order", "finish"}[w.random.IntN(4)], time.Minute+w.span()
	err := []error{
		errors.New("connection refused"),
		&certificates.RefusedError{Message: "validation failed"},
		&certificates.RefusedError{Message: "rate limited", Limited: true, RetryAfter: time.Minute},
	}[w.random.IntN(3)]
	return fmt.Sprintf("the ACME step %s fails for %s: %v", step, d, err), func() {
		w.locked(func() { s.faults[step] = err })
		w.endAfter(d, "the ACME step "+step+" works", func() { w.locked(func() { delete(s.faults, step) }) })
	}
}

func (s *sites) changeNames(w *world) (string, func()) {
	name, ingress := []string{"shop.", "*.apps."}[w.random.IntN(2)]+siteDomain, w.State().Settings.Ingress
	if s.removed[name] || ingress.HTTPS == nil {
		return "", nil
	}
	https := new(*ingress.HTTPS)
	isRemoval := slices.Contains(https.Names, name)
	if https.Names = slices.DeleteFunc(slices.Clone(https.Names), func(other string) bool { return other == name }); !isRemoval {
		https.Names = append(https.Names, name)
	}
	ingress.HTTPS = https
	return fmt.Sprint("apply ingress.https.names ", https.Names), func() {
		w.locked(func() { s.removed[name] = isRemoval })
		w.applySection("ingress", ingress)
	}
}

func (*sites) renew(w *world) (string, func()) {
	return w.ask("https", "renew", siteName, "--no-wait")
}

// changeCustom adds or removes the operator's own certificate. siteName stays wanted without one, because ACME takes over.
func (s *sites) changeCustom(w *world) (string, func()) {
	name := []string{siteName, "own." + siteDomain}[w.random.IntN(2)]
	switch stored := w.State().SiteCertificates.Get(name); {
	case s.removed[name]:
		return "", nil
	case stored != nil && stored.Custom && w.random.IntN(3) > 0:
		return "https remove " + name, func() {
			w.locked(func() { s.removed[name] = name != siteName })
			w.try("https", "remove", name, "--yes", "--no-wait")
		}
	}
	return "https add " + name, func() { w.try("https", "add", "--no-wait", w.file(s.selfSigned(name))) }
}

// selfSigned returns a new certificate and its key as PEM.
func (s *sites) selfSigned(name string) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), cryptorand.Reader)
	s.w.must(err)
	leaf := &x509.Certificate{DNSNames: []string{name}, NotBefore: time.Now().Add(-maxClockSkew), NotAfter: time.Now().Add(longLife)}
	der, err := x509.CreateCertificate(cryptorand.Reader, leaf, leaf, key.Public(), key)
	s.w.must(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	s.w.must(err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

func (*sites) loseRecords(w *world) (string, func()) {
	prefix := []string{"site-certificates/", "acme"}[w.random.IntN(2)]
	return "the records " + prefix + " vanish", func() { w.DeleteRecords(prefix) }
}

// isValid reports whether a certificate, which may be nil, is valid by every node's clock. w.mu is held.
func (w *world) isValid(c *haproxy.Certificate) bool {
	return c != nil && time.Until(c.Ends) > 0 && (len(w.clocks) == 0 || time.Until(c.Ends) > maxClockSkew)
}

// check verifies that no node drops a valid certificate for a wanted name, and that working nodes get each other's.
func (s *sites) check(state *inventory.State) {
	w, now := s.w, time.Now()
	for name, c := range state.SiteCertificates.All() {
		s.reverted[name] = w.hasRestoredFile && !c.Unwanted.IsZero() && !c.Custom
	}
	for _, name := range append(state.SiteNames(), siteName) {
		delete(s.reverted, name)
	}
	var working []*agenttest.Node
	for _, n := range w.CurrentNodes() {
		served := n.HAProxy.Certificates()
		for name, before := range s.served[n] {
			if c := served[name]; w.isValid(before) && !s.removed[name] && !s.reverted[name] && (c == nil || now.After(c.Ends)) {
				w.failf("%s dropped the certificate of %s, which is valid for another %s", n.Name, name, before.Ends.Sub(now))
			}
		}
		s.served[n] = served
		if leader := w.Node(state.Leader.Name); leader != nil && now.After(w.away.end(leader)) && now.After(w.away.end(n)) {
			working = append(working, n)
		} else {
			delete(s.lacking, n)
		}
	}
	for _, n := range working {
		switch name := s.missingName(state, n, working); {
		case name == "" || s.lacking[n].IsZero():
			s.lacking[n] = now
		case now.Sub(s.lacking[n]) > distributionTime:
			w.failf("%s has lacked a certificate for %s for %s, although another node has one", n.Name, name, distributionTime)
			s.lacking[n] = now.Add(time.Hour) // report it once
		}
	}
}

// missingName returns a wanted name for which only other nodes have a valid certificate, or "".
func (s *sites) missingName(state *inventory.State, n *agenttest.Node, others []*agenttest.Node) string {
	for _, other := range others {
		for name, c := range s.served[other] {
			if own := s.served[n][name]; (own == nil || time.Now().After(own.Ends)) && s.w.isValid(c) && !s.removed[name] &&
				(inventory.IsCustomDirectory(c.Directory) || slices.Contains(state.SiteNames(), name)) {
				return name
			}
		}
	}
	return ""
}

// repair ends the backoff of failed orders and registrations, which may last for hours: see docs/https.md#renewal.
func (s *sites) repair() {
	w := s.w
	w.locked(func() { s.life = longLife })
	w.insist("every wanted name has a certificate", func() bool {
		state := w.State()
		isCAFailing := slices.ContainsFunc(w.Conditions(), func(c inventory.Condition) bool {
			return c.Type == condition.HTTPSAuthorityUnavailable
		})
		if !isCAFailing && !slices.ContainsFunc(state.SiteNames(), func(name string) bool {
			c := state.SiteCertificates.Get(name)
			return !c.IsValid(time.Now()) || c.Failures > 0
		}) {
			return true
		}
		w.locked(func() { w.allowCalls(callsPerLeader, workLife) }) // it reads everything
		w.try("verify", "--repair")
		return false
	})
}

// verify checks that all nodes serve the same valid certificate for each wanted name.
func (s *sites) verify() {
	w, nodes := s.w, s.w.CurrentNodes()
	for _, name := range append(w.State().SiteNames(), siteName) {
		w.await("all nodes serve one valid certificate for "+name, func() error {
			for _, n := range nodes {
				c := n.HAProxy.Certificates()[name]
				if c == nil || c.Check(time.Now()) != nil || c.Fingerprint != nodes[0].HAProxy.Certificates()[name].Fingerprint {
					return fmt.Errorf("%s does not", n.Name)
				}
			}
			return nil
		})
	}
}
