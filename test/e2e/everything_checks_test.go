package e2e

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/inventory"
)

// snapshot is what a procedure must leave as it is.
type snapshot struct {
	backup   string
	droplets []string // of the pools, with their ids at DigitalOcean
	keys     []string // of all records
}

func (e *everything) snapshot() (s snapshot) {
	e.t.Helper()
	b := e.balancers()[0]
	s.backup = backupTime.ReplaceAllString(e.sh(b, "doproxy backup --allow-incomplete"), "")
	for _, d := range e.cloud.Droplets() {
		if e.cloud.Machine(d.ID) == nil {
			s.droplets = append(s.droplets, fmt.Sprint(d.Name, " ", d.ID))
		}
	}
	var list struct{ Records []struct{ Key string } }
	e.check(e.asJSON(b, "store records", &list))
	for _, r := range list.Records {
		s.keys = append(s.keys, r.Key)
	}
	return s
}

// awaitServing waits until three load balancers serve everything, are in DNS, and verify finds nothing.
func (e *everything) awaitServing() {
	e.t.Helper()
	eventually(e.t, "all load balancers serve", func() error {
		want, errs := []string{}, e.visit(e.address)
		for _, b := range e.balancers() {
			want, errs = append(want, b.public), errors.Join(errs, e.visit(b.public))
		}
		have, err := e.published()
		if slices.Sort(have); len(want) != 3 || !slices.Equal(have, slices.Sorted(slices.Values(want))) {
			errs = errors.Join(errs, fmt.Errorf("DNS has %v, and the load balancers are %v", have, want))
		}
		return errors.Join(errs, err)
	})
	e.await(e.balancers()[0], "doproxy verify")
}

// checkIntact fails unless the cluster has lost nothing since a snapshot, and every feature still works. column is the procedure's in
// the docs' table of what survives.
func (e *everything) checkIntact(before snapshot, column string) {
	e.t.Helper()
	e.awaitServing()
	renewed := e.startRenewal()
	e.checkFailover()
	renewed()
	e.checkCredentials()
	for _, b := range e.balancers() {
		eventually(e.t, b.name+" has its rules and TLS settings", func() error { return errors.Join(e.checkRules(b), e.checkTLS(b)) })
		eventually(e.t, b.name+" decrypts the secrets", func() error { return e.checkSecrets(b) })
	}
	after := e.snapshot()
	if after.backup != before.backup {
		e.t.Errorf("the backup was\n%s\nand is\n%s", before.backup, after.backup)
	}
	if !slices.Equal(after.droplets, before.droplets) {
		rerun.Forbid(e.t, rerun.ViolatedInvariant)
		e.t.Errorf("the droplets were %v, and are %v", before.droplets, after.droplets)
	}
	e.checkRecords(before.keys, after.keys, column)
	if out := e.sh(e.balancers()[0], "doproxy store get droplets/db/db-0"); !regexp.MustCompile(`"protected": ?true`).MatchString(out) {
		e.t.Errorf("db-0 is no longer protected: %s", out)
	}
	for _, b := range e.balancers() {
		if foreign := e.sh(b, "find /var/lib/doproxy /etc/haproxy/doproxy.cfg* ! -user doproxy"); foreign != "" {
			e.t.Errorf("%s: the agent's user does not own\n%s", b.name, foreign)
		}
	}
}

// checkRules returns an error unless a load balancer applies the shifted split and the access rules.
func (e *everything) checkRules(b balancer) error {
	for url, want := range map[string]string{
		"www.shop.test/": "200 web-", "www.shop.test/next": "200 api-", "www.shop.test/office": "403",
		"www.shop.test/admin": "401", "alice:open%20sesame@www.shop.test/admin": "200 web-",
	} {
		response, err := e.ca.client(b.public).Get("https://" + url)
		if err != nil {
			return err
		}
		response.Body.Close()
		if got := fmt.Sprint(response.StatusCode, " ", response.Header.Get("X-Droplet-Name")); !strings.HasPrefix(got, want) {
			return fmt.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
	return nil
}

// checkTLS returns an error unless a load balancer serves the custom certificate, and only with modern ciphers.
func (e *everything) checkTLS(b balancer) error {
	for cipher, want := range map[uint16]string{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "Origin CA", tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: "handshake failure",
	} {
		client := e.ca.client(b.public)
		client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{
			InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{cipher},
		}
		response, err := client.Get("https://example.com")
		got := fmt.Sprint(err)
		if err == nil {
			response.Body.Close()
			got = response.TLS.PeerCertificates[0].Issuer.CommonName
		}
		if !strings.Contains(got, want) {
			return fmt.Errorf("%s: got %q, want %q", tls.CipherSuiteName(cipher), got, want)
		}
	}
	return nil
}

// certificate returns the certificate that an address presents for a name, as PEM.
func (e *everything) certificate(address, name string) (string, error) {
	response, err := e.ca.client(address).Get("https://" + name)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: response.TLS.PeerCertificates[0].Raw})), nil
}

// startRenewal has the CA ask for the renewal of every certificate. The returned function waits until all load balancers present the next
// ones, and the webhook has heard of it.
func (e *everything) startRenewal() (wait func()) {
	e.t.Helper()
	old, events := map[string]string{}, e.events.Load()
	for _, name := range everythingNames {
		var err error
		old[name], err = e.certificate(e.address, name)
		e.check(err)
		e.ca.requestRenewal(old[name])
	}
	return func() {
		e.t.Helper()
		for _, b := range e.balancers() {
			for _, name := range everythingNames {
				eventually(e.t, b.name+" has a renewed certificate for "+name, func() error {
					now, err := e.certificate(b.public, name)
					if now == old[name] {
						return errors.New("it has the old one")
					}
					return err
				})
			}
		}
		eventually(e.t, "the webhook receives the renewal", func() error {
			if e.events.Load() == events {
				return errors.New("it has not")
			}
			return nil
		})
	}
}

// checkFailover stops the agent of the reserved IP's holder until another load balancer serves there.
func (e *everything) checkFailover() {
	e.t.Helper()
	holder := e.byRole()[0]
	e.sh(holder, "systemctl stop doproxy")
	eventually(e.t, "the reserved IP fails over", func() error {
		if e.holder() == holder.id {
			return errors.New(holder.name + " still holds it")
		}
		return e.visit(e.address)
	})
	e.sh(holder, "systemctl start doproxy")
	e.awaitServing()
}

// checkCredentials calls the API of every load balancer with the token and with the client certificate. The operator's context must work
// as it is.
func (e *everything) checkCredentials() {
	e.t.Helper()
	ca, alice := e.write("ca.crt", e.sh(e.balancers()[0], "doproxy certs authority")), filepath.Join(e.home, "alice", "alice")
	for _, b := range e.balancers() {
		for who, flags := range map[string][]string{
			"token:ci, operator":               {"--token-file", e.write("token", e.token)},
			"issued-certificate:alice, viewer": {"--cert-file", alice + ".crt", "--key-file", alice + ".key"},
		} {
			eventually(e.t, b.name+" authenticates "+who, func() error {
				out, err := capture(e.command(e.t.Context(), append(flags, "--server", b.public+":7475", "--ca-file", ca, "whoami")...))
				if err == nil && !strings.Contains(out, who) {
					err = errors.New(out)
				}
				return err
			})
		}
	}
	e.output("status")
}

// checkRecords compares the records before and after a procedure with what the docs say survives it.
func (e *everything) checkRecords(before, after []string, column string) {
	e.t.Helper()
	kindOf := func(key string) string {
		kind, _ := inventory.ParseKey(key)
		if kind == nil {
			e.t.Fatalf("%s is no record of doproxy's", key)
		}
		return kind.Layout
	}
	fates := survivalTable(e.t)
	for _, key := range before {
		switch fate := fates[kindOf(key)][column]; {
		case fate == "kept" && !slices.Contains(after, key),
			fate == "recreated" && !slices.ContainsFunc(after, func(other string) bool { return kindOf(other) == kindOf(key) }):
			rerun.Forbid(e.t, rerun.ViolatedInvariant)
			e.t.Errorf("%s is gone; the docs say that it is %s after %s", key, fate, column)
		}
	}
}

// requestRenewal has the CA answer that a certificate is to be renewed now (RFC 9773).
func (ca *hubCA) requestRenewal(certificate string) {
	ca.t.Helper()
	window := fmt.Sprintf(`{"suggestedWindow": {"start": %q, "end": %q}}`,
		time.Now().Add(-time.Minute).Format(time.RFC3339), time.Now().Format(time.RFC3339))
	body, err := json.Marshal(map[string]string{"Certificate": certificate, "ARIResponse": window})
	if err != nil {
		ca.t.Fatal(err)
	}
	ca.hub.Run("curl", "-sSfk", "--data-binary", string(body), "https://"+machine.HubAddress.String()+":15000/set-renewal-info/")
}
