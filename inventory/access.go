package inventory

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Role says what a caller of the API may do.
type Role string

// The roles. RoleViewer, RoleOperator and RoleAdmin include those before them; RoleNode stands alone.
const (
	// RoleNone may do nothing.
	RoleNone Role = ""
	// RoleViewer sees everything but secrets.
	RoleViewer Role = "viewer"
	// RoleOperator changes sizes, droplets and where traffic goes.
	RoleOperator Role = "operator"
	// RoleAdmin may do everything.
	RoleAdmin Role = "admin"
	// RoleNode is that of the cluster's agents, for what they ask of each other.
	RoleNode Role = "node"
)

// GrantedRoles are those that people and programs can have, the least first.
var GrantedRoles = []Role{RoleViewer, RoleOperator, RoleAdmin}

// Includes says whether a role may do what another one may.
func (r Role) Includes(other Role) bool {
	if other == RoleNode {
		return r == RoleNode || r == RoleAdmin
	}
	return slices.Index(GrantedRoles, r) >= max(0, slices.Index(GrantedRoles, other))
}

// ParseRole returns the role that a person wrote.
func ParseRole(text string) (Role, error) {
	if role := Role(text); slices.Contains(GrantedRoles, role) {
		return role, nil
	}
	names := make([]string, len(GrantedRoles))
	for i, r := range GrantedRoles {
		names[i] = string(r)
	}
	return RoleNone, fmt.Errorf("%q is not a role: use %s", text, strings.Join(names, ", "))
}

func (r Role) check() error {
	_, err := ParseRole(string(r))
	return err
}

// Token lets its bearer call the API. The token itself is a secret of the bearer's.
type Token struct {
	Name string `json:"name"`
	// Hash is the SHA-256 of the secret, in hex. The secret has 256 random bits, so that its hash needs no salt.
	Hash string `json:"hash"`
	Role Role   `json:"role"`
	// Pools that the role is limited to; none is all.
	Pools   []string  `json:"pools,omitempty"`
	Created time.Time `json:"created"`
	Creator string    `json:"creator,omitempty"`
	// Expires is when the token ends by itself; zero is never.
	Expires time.Time `json:"expires,omitzero"`
	// AllowApply lets an operator apply its Pools, and run one-off commands in them. Older versions ignore it, and so deny that.
	AllowApply bool `json:"allow_apply,omitempty"`
	// InvitationHash replaces Hash in a token that can only be exchanged for a client certificate. Hash is then empty, so older versions
	// reject the token.
	InvitationHash string `json:"invitation_hash,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// HasExpired says whether the token has ended by itself.
func (t *Token) HasExpired(now time.Time) bool { return !t.Expires.IsZero() && !now.Before(t.Expires) }
