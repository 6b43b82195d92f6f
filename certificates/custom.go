package certificates

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/certchain"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hostcert"
)

// customNotice is how long before its expiry a custom certificate is reported, but at most a quarter of its lifetime.
const customNotice = 30 * 24 * time.Hour

// reportCustom reports what the operator has to do about a custom certificate.
func (p *planner) reportCustom(d *draft) {
	const fix = "replace it with `doproxy https add`, or remove it with `doproxy https delete`"
	c := &d.next
	what, ends := "custom certificate", c.Ends
	if issuer := certchain.ShorterLivedIssuer(certchain.Parse(c.Chain)); issuer != nil {
		what, ends = "intermediate of the custom certificate", issuer.NotAfter
	}

	switch {
	case c.Chain == "":
		p.condition(condition.HTTPSNotServed, c.Name, "the key of the custom certificate of "+c.Name+" is lost").Fix = fix
	case p.waitUntil(ends.Add(-min(customNotice, c.Ends.Sub(c.Starts)/4))):
		verb := "expires"
		if p.waitUntil(ends) {
			verb = "expired"
		}
		p.condition(condition.HTTPSEnding, c.Name, fmt.Sprintf("the %s of %s %s on %s and is not renewed automatically",
			what, c.Name, verb, ends.Format(time.DateTime+" MST"))).Fix = fix
	}
	p.reportNodes(d)
}

// yieldToCustomWildcard removes an ACME certificate once a custom wildcard is served for its name. HAProxy would prefer the exact name.
func (p *planner) yieldToCustomWildcard(d *draft) {
	c := &d.next
	if p.hosts.IsOrdered(c.Name) {
		return
	}
	wildcard := p.State.SiteCertificates.Get(hostcert.Wildcard(c.Name))
	if !c.Custom && c.Chain != "" && wildcard.IsCustom() && wildcard.IsServed {
		d.next, d.changed = *c.Tombstone(wildcard.Directory, c.Number, p.now), true
	}
}

// IssuerName returns the name of the CA that signed the first certificate of a chain, or "" if it cannot be read.
func IssuerName(chain string) string {
	leaf, err := leafOf(chain)
	switch {
	case err != nil:
		return ""
	case len(leaf.Issuer.Organization) > 0:
		return leaf.Issuer.Organization[0]
	}
	return leaf.Issuer.CommonName
}
