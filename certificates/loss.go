package certificates

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// returnGrace is how long no order begins after the store may have lost certificates: nodes are writing theirs back.
const returnGrace = 5 * time.Second

// keyFacts say whether the account's secret decrypts the keys of a name's record.
type keyFacts struct {
	record  *inventory.SiteCertificate // that they are about; nil is none
	account string                     // likewise, by its keyID

	isUnreadable, isOrderUnreadable bool
}

func (k keyFacts) hasCertificate() bool {
	return k.record != nil && k.record.Chain != "" && !k.isUnreadable
}

// observeKeys tries the keys of changed records, once the account is open.
func (f *Facts) observeKeys(s *inventory.State, keys *keyring, now time.Time) {
	if s.ACMEAccount == nil || keyID(s.ACMEAccount) != f.opened {
		return
	}
	for name, n := range f.names {
		before, c := n.keys, s.SiteCertificates.Get(name)
		if before.record == c && before.account == f.opened {
			continue
		}
		n.keys = keyFacts{record: c, account: f.opened}
		if c != nil {
			n.keys.isUnreadable = c.Chain != "" && !keys.canDecrypt(c.Key, name)
			n.keys.isOrderUnreadable = c.Order != nil && !keys.canDecrypt(c.Order.Key, name)
		}
		isIssued := before.record != nil && before.record.Order != nil && n.keys.hasCertificate()
		if before.account == f.opened && before.hasCertificate() != n.keys.hasCertificate() && !isIssued {
			f.unsettled = now
		}
	}
}

// repairRecord completes a record that was restored from a copy, and clears what a lost secret has made useless.
func (p *planner) repairRecord(d *draft) {
	c := &d.next
	if c.Chain != "" && c.RenewAt.IsZero() {
		c.Directory = cmp.Or(c.Directory, p.directory)
		c.RenewAt, d.changed = renewAt(c, Window{}), true
	}
	if account := p.State.ACMEAccount; c.Order != nil && account != nil && keyID(account) == p.f.lost {
		c.Order, d.changed = nil, true // the next account cannot finish it
	}
	if !p.isReady {
		return
	}
	if d.f.keys.isOrderUnreadable {
		c.Order, d.changed = nil, true
	}
	if d.f.keys.isUnreadable && p.waitUntil(p.f.unsettled.Add(returnGrace)) && p.isOnNoNode(c) {
		// While the record has it, nodes count as lacking a certificate, and clients are redirected to the fallback.
		c.Chain, c.Key, c.First, c.IsServed, d.changed = "", nil, 0, false, true
		c.Issued, c.Starts, c.Ends, c.RenewAt = time.Time{}, time.Time{}, time.Time{}, time.Time{}
	}
}

// isOnNoNode reports whether every node has said that it lacks a certificate. A node of an earlier version keeps serving one whose key
// it cannot decrypt, but only while the record has it.
func (p *planner) isOnNoNode(c *inventory.SiteCertificate) bool {
	for n := range p.State.Nodes.Values() {
		if n.SiteCertificates >= c.First || len(n.CertificateErrors) == 0 {
			return false
		}
	}
	return p.State.Nodes.Len() > 0
}

// fallbackNodes returns the nodes that serve a name with the self-signed fallback, sorted.
func fallbackNodes(s *inventory.State, name string, now time.Time) (nodes []string) {
	c := s.SiteCertificates.Get(name)
	for n := range s.Nodes.Values() {
		// A node that cannot load a renewed certificate has an error too, but still has the previous one.
		lacksStored := c.IsValid(now) && n.CertificateErrors[name] != "" && n.SiteCertificates < c.First
		if n.HAProxy == "running" && (lacksStored || lacksAny(s, n, name, now)) {
			nodes = append(nodes, n.Name)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// lacksAny reports whether neither the store nor a node has a certificate for a name. Names that wait for DNS may fill the node's report,
// and must not hide one that has clients, so the store answers for the names that did not fit.
func lacksAny(s *inventory.State, n *inventory.Node, name string, now time.Time) bool {
	key := inventory.FallbackKey(name)
	if n.CertificateErrors[key] != "" {
		return true
	}
	if len(n.CertificateErrors) < inventory.MaxCertificateErrors {
		return false
	}

	wildcard := cmp.Or(inventory.WildcardOf(name), name)
	if s.SiteCertificates.Get(name).IsValid(now) || s.SiteCertificates.Get(wildcard).IsValid(now) {
		return false
	}
	for reported := range n.CertificateErrors {
		if reported > key {
			return false // it would have fit
		}
	}
	return !slices.ContainsFunc(n.CertificateFiles, func(f inventory.CertificateFile) bool {
		return slices.Contains(f.Names, name) || slices.Contains(f.Names, wildcard)
	})
}

// observeFallbacks notes since when names are served with the self-signed fallback.
func (f *Facts) observeFallbacks(s *inventory.State, now time.Time) {
	for name, n := range f.names {
		if len(fallbackNodes(s, name, now)) == 0 {
			n.fallbackSince = time.Time{}
		} else if n.fallbackSince.IsZero() {
			n.fallbackSince = now
		}
	}
}
