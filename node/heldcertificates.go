package node

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// certificateSaver is a CertifiedHAProxy that keeps certificates on disk; *haproxy.Sync is one.
type certificateSaver interface {
	SavedCertificates() []*haproxy.Certificate
}

// heldCertificate is the best valid certificate that this node has for a name.
type heldCertificate struct {
	*haproxy.Certificate

	// isUnwanted says that the leader was about to delete its record, so that a missing record is no loss.
	isUnwanted bool
}

const (
	// writeBackBatch is how many certificates go into one transaction. The next follow when the mirror shows these.
	writeBackBatch   = 50
	writeBackTimeout = 5 * time.Second
)

// readSaved begins with the certificates that the previous agent left on disk.
func (c *Certificates) readSaved() {
	if c.held != nil {
		return
	}
	c.held = map[string]heldCertificate{}
	if saver, ok := c.o.HAProxy.(certificateSaver); ok {
		for _, certificate := range saver.SavedCertificates() {
			c.held[certificate.Name] = heldCertificate{Certificate: certificate}
		}
	}
}

// hold updates the held certificates from the opened records. It returns, sorted, the names for which the node has a better one than the
// store.
func (c *Certificates) hold(state *inventory.State, now time.Time) (own []string) {
	for name, o := range c.opened {
		r := state.SiteCertificates.Get(name)
		h, isHeld := c.held[name]
		if o.err == nil && r.IsValid(now) && (!isHeld || !now.Before(h.Ends) || !r.IsOlder(h.Directory, h.Begins)) {
			c.held[name] = heldCertificate{Certificate: o.certificate}
		}
	}
	for name, h := range c.held {
		r := state.SiteCertificates.Get(name)
		if r.IsTombstone() && !r.IsOlder(h.Directory, h.Begins) {
			delete(c.held, name)
			continue
		}
		if r != nil {
			h.isUnwanted = !r.Unwanted.IsZero()
			c.held[name] = h
		} else if h.isUnwanted {
			delete(c.held, name)
			continue
		}
		if !now.Before(h.Ends) {
			delete(c.held, name)
		} else if stored := c.opened[name].certificate; stored == nil || stored.Fingerprint != h.Fingerprint {
			own = append(own, name)
		}
	}
	slices.Sort(own)
	return own
}

// writeBack stores the held certificates of own, for names that are wanted or have a record. It waits for an account whose secret is open:
// the leader creates one.
func (c *Certificates) writeBack(ctx context.Context, state *inventory.State, names, own []string, now time.Time) error {
	o, account := c.o.Reporter.o, state.ACMEAccount
	var copies []inventory.CertificateCopy
	for _, name := range own {
		_, isWanted := slices.BinarySearch(names, name)
		isWanted = isWanted || inventory.IsCustomDirectory(c.held[name].Directory) // no setting names it
		guard, _ := inventory.Delete(o.Keys, &inventory.SiteCertificate{Name: name})
		_, isQuarantined := state.Unreadable[guard.Key]
		if (isWanted || state.SiteCertificates.Get(name) != nil) && !isQuarantined && len(copies) < writeBackBatch {
			copies = append(copies, copyOf(c.held[name].Certificate))
		}
	}
	if len(copies) == 0 || account == nil {
		return nil
	}
	if _, err := account.OpenKey(c.secret); err != nil || state.Err != nil {
		return errors.Join(err, state.Err)
	}
	records, err := state.RestoreCertificates(c.secret, copies, now)
	if err != nil || len(records) == 0 {
		return err
	}
	// The keys must be encrypted for the account that is stored, and a store that the inventory has left takes no change.
	sameAccount, _ := inventory.Put(o.Keys, account)
	txn := inventory.Txn{Guards: []inventory.Guard{sameAccount, {Key: o.Keys.Meta(), Mod: state.Meta.Mod}}}
	for _, r := range records {
		r.IsServed = true // its clients are redirected to HTTPS already
		txn.Add(inventory.Put(o.Keys, r))
	}
	ctx, cancel := context.WithTimeout(ctx, writeBackTimeout)
	defer cancel()
	if _, err := o.Store.Commit(ctx, txn); err != nil {
		return err
	}
	c.o.Logger.Info("wrote certificates back to the store", "count", len(records))
	return nil
}

// copyOf splits a certificate's content into chain and key.
func copyOf(c *haproxy.Certificate) inventory.CertificateCopy {
	key := strings.LastIndex(c.Content, "-----BEGIN ")
	return inventory.CertificateCopy{Name: c.Name, Directory: c.Directory, Chain: c.Content[:key], Key: c.Content[key:]}
}
