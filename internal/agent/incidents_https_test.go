package agent_test

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	oneDay    = 24 * time.Hour
	endingKey = "https.ending/a.example.com"
)

// expectReceived waits for a notification that starts with a text.
func (c *onCall) expectReceived(path, want string) {
	c.t.Helper()
	c.Await(path+" gets "+want, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !slices.ContainsFunc(c.received[path], func(got string) bool { return strings.HasPrefix(got, want) }) {
			return errors.New(strings.Join(c.received[path], ", "))
		}
		return nil
	})
}

//test:tier full (slow)
func TestIncidentOfFailedRenewal(t *testing.T) {
	for condition, fault := range map[string]struct {
		step string
		err  error
	}{
		"https.refused":               {"order", &certificates.RefusedError{Message: "CAA forbids it"}},
		"https.authority_unavailable": {"order", errors.New("connection refused")},
		"https.elsewhere":             {"locate", errors.New("it resolves to 203.0.113.9")},
	} {
		t.Run(condition, func(t *testing.T) {
			var isBroken atomic.Bool
			runOnCall(t, agenttest.Options{Nodes: 1, CertificateFault: func(step string) error {
				if isBroken.Load() && step == fault.step {
					return fault.err
				}
				return nil
			}}, func(c *onCall) {
				c.Doproxy("apply", "--no-wait", "-f", c.file("ingress: {https: {names: [a.example.com], directory: 'https://authority.example/directory'}}"))
				c.expectReceived("events", "https.issued")
				isBroken.Store(true)
				c.Skip(70 * oneDay)
				c.expectReceived("action", condition)
				c.expectReceived("tickets", "incident.started "+condition)
				c.expectPages()
				c.Skip(15 * oneDay)
				c.expectPages("incident.started " + endingKey)
				c.expectReceived("action", "https.ending")
				if got := strings.Join(c.take("tickets"), ", "); strings.Contains(got, "resolved") {
					t.Errorf("resolved too early: %s", got)
				}
				isBroken.Store(false)
				c.Skip(oneDay)
				c.expectReceived("tickets", "incident.resolved "+condition)
				c.expectPages("incident.resolved " + endingKey)
			})
		})
	}
}

func TestIncidentOfExpiringCustomCertificate(t *testing.T) {
	runOnCall(t, agenttest.Options{Nodes: 1}, func(c *onCall) {
		add := func() (warnings string) {
			leaf := &x509.Certificate{DNSNames: []string{"a.example.com"}, NotBefore: time.Now(), NotAfter: time.Now().Add(10 * oneDay)}
			out, errs, exit := c.Try("https", "add", "--no-wait", c.file(string(testcert.New(leaf, nil).PEM())))
			if exit != 0 {
				t.Fatalf("https add: got exit %d, want 0: %s", exit, errs)
			}
			return oneLine(out + errs)
		}
		add()
		c.expectPages()
		c.Skip(8 * oneDay)
		c.expectPages("incident.started " + endingKey)
		c.expectReceived("action", "https.ending")
		if got, want := add(), "it replaces the certificate of a.example.com"; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		c.expectPages("incident.resolved " + endingKey)
	})
}
