package https_test

import (
	"crypto/x509"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/keyring/pki"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

var (
	sequenceCount = flag.Uint64("sequences.count", 8, "how many sequences TestGeneratedSequences runs")
	sequenceSeed  = flag.Uint64("sequences.seed", 1, "the seed of the first sequence")
)

const sequenceLength = 12

// TestGeneratedSequences changes hosts, names and certificates at random. The commands and the agent run in simulated time, where
// expiry costs nothing. One real HAProxy then gets what the agent gave its simulated one, and is checked after each step.
//
//test:schedule normal (real HAProxy)
func TestGeneratedSequences(t *testing.T) {
	h := startHAProxy(t)
	for seed := *sequenceSeed; seed < *sequenceSeed+*sequenceCount; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { replay(t, h, simulate(t, seed)) })
	}
}

// step is an action and its results.
type step struct {
	action

	deliveries []delivery
	state      *inventory.State
	at         time.Time
	routed     []string
}

func simulate(t *testing.T, seed uint64) (steps []step) {
	// With latency, an agent that starts sees an unwanted certificate's record before it deletes that as the leader. A node that never
	// saw the record keeps the certificate until it expires, because the store may have lost it.
	runWith(t, agenttest.Options{Nodes: 1, StoreLatency: time.Millisecond}, func(c *cluster) {
		c.skipsDryRuns = seed%5 != 0 // they take a quarter of the time
		_, _, err := c.API.Domains.Create(c.Context(), &godo.DomainCreateRequest{Name: "example.com"})
		c.must(err)
		var deliveries []delivery
		c.Nodes[0].HAProxy.OnCertificates(func(all []*haproxy.Certificate) {
			c.mu.Lock()
			defer c.mu.Unlock()
			deliveries = append(deliveries, delivery{time.Now(), all})
		})

		o := &operator{cluster: c, random: rand.New(rand.NewPCG(seed, 0)), hosts: slices.Clone(drawnHosts[:2])}
		record := func(a action) {
			s := step{action: a, state: c.State(), at: time.Now(), routed: slices.Concat(o.hosts, o.redirected)}
			c.mu.Lock()
			defer c.mu.Unlock()
			s.deliveries = deliveries
			deliveries = nil
			steps = append(steps, s)
		}
		record(o.toggleHost())
		for range sequenceLength {
			record(o.act())
		}
	})
	return steps
}

func replay(t *testing.T, h *realHAProxy, steps []step) {
	h.deliver(t, delivery{at: steps[0].at})   // removes the certificates of the previous sequence
	working := map[string]*x509.Certificate{} // the last valid certificate of each routed host
	for _, s := range steps {
		t.Log(s.text)
		for _, d := range s.deliveries {
			h.deliver(t, d)
		}
		for _, host := range drawnHosts {
			valid := s.checkHandshake(t, host, h.handshake(t, host))
			if !slices.Contains(s.routed, host) {
				valid = nil
			} else if had := working[host]; had != nil {
				s.checkAnnounced(t, host, had, valid)
			}
			working[host] = valid
		}
	}
}

func describe(c *x509.Certificate) string {
	if c == nil {
		return "none"
	}
	return fmt.Sprintf("%v (%s, from %q, until %s)", c.DNSNames, c.PublicKeyAlgorithm, c.Issuer.CommonName, c.NotAfter)
}

// checkHandshake compares a handshake with package hostcert. It returns the host's valid certificate, or nil.
func (s step) checkHandshake(t *testing.T, host string, got *x509.Certificate) *x509.Certificate {
	t.Helper()
	isValid := got.VerifyHostname(host) == nil && s.at.Before(got.NotAfter)
	predicted := hostcert.New(s.state, s.at).Of(host)
	if !predicted.IsValid {
		// The host gets the default certificate, which is that of another name, and may happen to cover this one too.
		if isValid && !s.isStored(got) {
			t.Fatalf("%s: got the removed certificate %s, want none", host, describe(got))
		}
		return nil
	}

	want, err := pki.DecodeCertificate([]byte(s.state.SiteCertificates.Get(predicted.Current.Name).Chain))
	check(t, err)
	if !got.Equal(want) || !isValid {
		t.Fatalf("%s at %s: got %s, want a valid %s", host, s.at, describe(got), describe(want))
	}
	return got
}

func (s step) isStored(c *x509.Certificate) bool {
	return slices.ContainsFunc(slices.Collect(s.state.SiteCertificates.Values()), func(r *inventory.SiteCertificate) bool {
		return strings.HasPrefix(r.Chain, string(pki.EncodeCertificates(c.Raw)))
	})
}

// checkAnnounced fails if a routed host loses its certificate without a problem, or if a command takes it away or replaces it with an
// untrusted one without naming the host.
func (s step) checkAnnounced(t *testing.T, host string, had, has *x509.Certificate) {
	t.Helper()
	if has == nil && !s.hasCriticalProblem(host) {
		t.Fatalf("%s has lost %s: got the problems %v, want a critical one", host, describe(had), s.state.Report.Conditions)
	}
	if isHarmless := has != nil && (has.Equal(had) || has.Issuer.CommonName != untrustedCA); isHarmless {
		return
	}
	for _, output := range s.outputs {
		if !slices.Contains(strings.Fields(strings.ReplaceAll(output, ",", " ")), host) {
			t.Fatalf("%s went from %s to %s: got the warnings %q, want its name", host, describe(had), describe(has), output)
		}
	}
}

func (s step) hasCriticalProblem(host string) bool {
	return slices.ContainsFunc(s.state.Report.Conditions, func(c inventory.Condition) bool {
		isCritical := c.Type == condition.HTTPSSelfSigned || c.Type == condition.HTTPSEnding
		return isCritical && inventory.CoversHost(c.Parameters[condition.ParameterHost], host)
	})
}
