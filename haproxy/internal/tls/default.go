package tls

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/haproxy/internal/certcopy"
	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/keyring/pki"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/inventory"
)

// convergeDefaultCertificate keeps the default certificate equal to the first valid one that is served. HAProxy also serves the default
// for all of its names, without filters, so it must not hide another certificate. An error means that HAProxy does not respond.
func (c *Sites) convergeDefaultCertificate(ctx context.Context, names rsaNames) error {
	for _, wanted := range c.desired.All {
		file := certificateFile(c.host.ConfigFile, wanted.Name)
		if c.listed[file] == "" {
			continue
		}
		content, _ := os.ReadFile(file) // a file that cannot be read is no candidate
		saved, err := NewCertificate(wanted.Name, string(content), content)
		if err != nil || saved.Fingerprint != c.has[file].Fingerprint || saved.Check(c.host.Now()) != nil {
			continue
		}
		if c.hidesAnother(saved, names) {
			continue
		}
		if isSet, err := c.setDefaultCertificate(ctx, []byte(saved.Content)); isSet || err != nil {
			c.wakeAt(saved.Ends)
			return err
		}
	}
	content, _ := os.ReadFile(config.DefaultCertificateFile(c.host.ConfigFile))
	if pair, err := tls.X509KeyPair(content, content); err != nil || len(pair.Leaf.DNSNames) > 0 {
		if content, err = newFallback(); err != nil {
			return err
		}
	}
	_, err := c.setDefaultCertificate(ctx, content)
	return err
}

// hidesAnother reports whether HAProxy would serve a default certificate in place of another valid one.
func (c *Sites) hidesAnother(candidate *Certificate, names rsaNames) bool {
	unfiltered := candidate.describe()
	if name := strayCommonName(candidate, unfiltered.Names); name != "" {
		unfiltered.Names = append(unfiltered.Names, name)
	}

	isReplaced := func(name string) bool { return c.wouldReplace(unfiltered, name) }
	return names.isAnyHiddenBy(unfiltered) || slices.ContainsFunc(unfiltered.Names, isReplaced)
}

// wouldReplace reports whether a name gets another valid certificate, its own or a wildcard, which loses to the unfiltered one.
func (c *Sites) wouldReplace(unfiltered runtime.LoadedCertificate, name string) bool {
	file := certificateFile(c.host.ConfigFile, name)
	if wildcard := hostcert.Wildcard(name); wildcard != "" && c.listed[file] == "" {
		return c.wouldReplace(unfiltered, wildcard)
	}
	own := c.has[file]
	if c.listed[file] == "" || own.Fingerprint == unfiltered.Fingerprint {
		return false
	}
	if unfiltered.IsRSA && !own.IsRSA {
		return false // HAProxy prefers ECDSA
	}
	return certcopy.IsValid(own.Begins, own.Ends, c.host.Now())
}

// strayCommonName returns a certificate's common name unless its names cover that. HAProxy selects by it, but clients ignore it.
func strayCommonName(c *Certificate, names []string) string {
	leaf, err := pki.DecodeCertificate([]byte(c.Content))
	if err != nil {
		return ""
	}
	common := strings.ToLower(leaf.Subject.CommonName)
	if slices.ContainsFunc(names, func(name string) bool { return inventory.CoversHost(name, common) }) {
		return ""
	}
	return common
}

// setDefaultCertificate changes the default certificate in HAProxy, if that uses one, and on disk.
func (c *Sites) setDefaultCertificate(ctx context.Context, content []byte) (isSet bool, err error) {
	file := config.DefaultCertificateFile(c.host.ConfigFile)
	pair, err := tls.X509KeyPair(content, content)
	if err != nil {
		return false, nil
	}
	before, _ := os.ReadFile(file)
	isWritten := string(before) == string(content) // the chain may differ although the leaf is the same
	if next := fingerprint(pair.Leaf); c.has[file].Fingerprint != "" && (c.has[file].Fingerprint != next || !isWritten) {
		err := c.host.Client.SetCertificate(ctx, file, string(content), false)
		if _, isRejected := errors.AsType[*runtime.CommandError](err); isRejected || errors.Is(err, runtime.ErrTooLong) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		c.has[file] = runtime.LoadedCertificate{Fingerprint: next}
	}
	if !isWritten {
		if err := writeSecret(file, content); err != nil {
			c.host.Logger.Warn("cannot write the default certificate", "error", err)
			c.wakeAt(c.host.Now().Add(retryCertificate))
		}
	}
	return true, nil
}
