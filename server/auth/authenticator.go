package auth

import (
	"cmp"
	"crypto/tls"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Roles gives roles to those whom other means than a token identify. The keys are "user:NAME" and "group:NAME" of who calls over
// the Unix socket, also by number, and "certificate:NAME" of who shows a client certificate with that common name. NAME may be
// "*" for all others. A user's own entry counts before those of its groups, and of these the greatest.
type Roles map[string]inventory.Role

// DefaultRoles lets the members of the group doproxy do everything. Root, and the user that the agent runs as, always may.
var DefaultRoles = Roles{"group:doproxy": inventory.RoleAdmin}

// Connection is what is known of who is at the other end of a connection.
type Connection struct {
	Address string               // empty on a Unix socket
	Peer    *SocketPeer          // nil on other connections than a Unix socket
	TLS     *tls.ConnectionState // nil without TLS
}

// Authenticator finds out who makes a call. Its methods may be called from any goroutine.
type Authenticator struct {
	Roles Roles
	// Worker is the user of HAProxy's workers, who has no role whatever Roles say: they read what strangers send. It is empty if
	// they have no user of their own.
	Worker string
	// State returns the inventory, which has the tokens.
	State func() *inventory.State
	Now   func() time.Time
}

// Identify returns who makes a call on a connection. authorization is the call's header of that name, empty for none. A token
// counts before whatever else identifies the caller. The error is UNAUTHENTICATED.
func (a *Authenticator) Identify(c Connection, authorization string) (Identity, error) {
	identity, err := a.identify(c, authorization)
	identity.Address, identity.isLocal = c.Address, c.Peer != nil
	return identity, err
}

func (a *Authenticator) identify(c Connection, authorization string) (Identity, error) {
	switch {
	case authorization != "":
		scheme, token, _ := strings.Cut(authorization, " ")
		if !strings.EqualFold(scheme, "Bearer") { // RFC 9110, 11.1: the scheme's case does not count
			return Identity{}, errNoCredentials()
		}
		return identifyToken(a.State(), strings.TrimSpace(token), a.Now())
	case c.Peer != nil:
		identity := a.Roles.ofUser(*c.Peer)
		if a.Worker != "" && identity.Name == "user:"+a.Worker && !c.Peer.isOwner() {
			identity.Role = inventory.RoleNone
		}
		return identity, nil
	case c.TLS != nil && isIssued(c.TLS.VerifiedChains):
		return identifyCertificate(a.State(), c.TLS.PeerCertificates[0], a.Now())
	case c.TLS != nil && len(c.TLS.VerifiedChains) > 0:
		identity := a.Roles.ofCertificate(c.TLS.PeerCertificates[0].Subject.CommonName)
		identity.check = func(st *inventory.State, _ time.Time) error { return checkMember(st) }
		return identity, identity.check(a.State(), a.Now())
	}
	return Identity{}, errNoCredentials()
}

func (r Roles) ofUser(p SocketPeer) Identity {
	name, own := p.names()
	if p.isOwner() {
		return Identity{Name: name, Role: inventory.RoleAdmin}
	}
	for _, key := range own {
		if role, ok := r[key]; ok {
			return Identity{Name: name, Role: role}
		}
	}
	role := inventory.RoleNone
	for _, key := range p.groupNames() {
		if given := r[key]; given != inventory.RoleNone && given.Includes(role) {
			role = given
		}
	}
	return Identity{Name: name, Role: cmp.Or(role, r["user:*"])}
}

func (r Roles) ofCertificate(name string) Identity {
	role, ok := r["certificate:"+name]
	if !ok {
		role = r["certificate:*"]
	}
	return Identity{Name: "certificate:" + name, Role: role}
}
