package certificates

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Revoker is an Authority that can revoke certificates.
type Revoker interface {
	// Revoke revokes a certificate for key compromise. It is safe to repeat. The request is signed with the certificate's key, or with
	// the account's if key is nil.
	Revoke(ctx context.Context, a Account, chain string, key crypto.Signer) error
}

// StepRevoke revokes the first of a record's Revocations.
const StepRevoke Step = "revoke a certificate"

// revocationGrace is how long a revocation waits for all nodes to serve the replacement.
const revocationGrace = 5 * time.Minute

// planRevocation works off the requested revocations of a name. Each is retried until its certificate expires.
func (p *planner) planRevocation(d *draft, isWanted bool) {
	c, tries := &d.next, d.f.revocation
	if len(c.Revocations) == 0 {
		return
	}
	r := c.Revocations[0]
	if d.f.revoked == r.Chain {
		d.Events = append(d.Events, event(condition.HTTPSRevoked, c.Name, AuthorityName(r.Directory)+" has revoked a certificate of "+c.Name))
	}
	if d.f.revoked == r.Chain || p.waitUntil(r.Ends) {
		c.Revocations, d.changed = c.Revocations[1:], true
		return
	}
	if tries.n > 2 {
		p.condition(condition.HTTPSRevocationFailed, c.Name,
			fmt.Sprintf("%s has not revoked the certificate of %s: %s", AuthorityName(r.Directory), c.Name, tries.err)).Fix =
			"the request is retried; if the error persists, ask the CA to revoke the certificate"
	}
	isReplaced := c.Chain != r.Chain && p.isOnAllNodes(&inventory.SiteCertificate{Name: c.Name, First: c.Number})
	if p.isReady && !tries.busy && (!isWanted || isReplaced || p.waitUntil(r.Requested.Add(revocationGrace))) && p.waitUntil(tries.until) {
		p.out.Calls = append(p.out.Calls, Call{Step: StepRevoke, Name: c.Name, Directory: r.Directory, About: d.was})
	}
}

func (c *controller) revokeCall(q Call) control.Call {
	r, n, keys := q.About.Revocations[0], c.facts.names[q.Name], c.keys
	account := accountOf(c.state, q.Directory, keys)
	return control.NewCall(string(q.Step), func(time.Time) { n.revocation.begin() },
		func(ctx context.Context) (none struct{}, err error) {
			revoker, ok := c.Authority.(Revoker)
			if !ok {
				return none, errors.ErrUnsupported
			}
			key, _ := keys.open(r.Key, q.Name) // without it, the account signs
			return none, revoker.Revoke(ctx, account, r.Chain, key)
		},
		func(a control.Answer[struct{}]) {
			if n.revocation.end(a.Ended, a.Err); a.Err == nil {
				n.revoked = r.Chain
			}
		}, "name", q.Name)
}
