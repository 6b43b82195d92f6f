// Package auth decides who may call the API. It finds out who a caller is, by the user at the other end of a Unix
// socket, by a client certificate or by a bearer token, and holds that against what the definition of each method says
// (option doproxy.v1.access).
package auth

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Identity is who makes a call.
type Identity struct {
	// Name is unique: "user:root", "token:ci", "certificate:alice" for one of the operator's own authority, and
	// "issued-certificate:alice" for one of the cluster's.
	Name string
	Role inventory.Role
	// Pools that the role is limited to; none is all.
	Pools []string
	// AllowApply lets the caller apply its Pools, as far as CheckPoolChange permits, and run one-off commands in them.
	AllowApply bool
	// Invitation is the name of the invitation that the caller presents. Such a caller has no role.
	Invitation string
	// Serial is that of the certificate of the cluster's own authority that the caller shows; empty without one.
	Serial string
	// Invalid is the token or certificate that the caller showed if it is not valid, such as "token:ci". Nobody is identified by
	// it, and Name is empty.
	Invalid string
	// Address is where the caller connects from; empty on a Unix socket.
	Address string

	isLocal bool // it came over the node's own Unix socket
	// check returns why the identity does not hold any more, or nil. It is nil for one that holds for as long as the
	// connection.
	check func(*inventory.State, time.Time) error
}

// Check returns an error if the identity does not hold any more: its token was revoked, or has expired.
func (i *Identity) Check(st *inventory.State, now time.Time) error {
	if i.check == nil {
		return nil
	}
	return i.check(st, now)
}

// From returns the identity of the same caller in calls that come from another address, and so not over the node's Unix socket.
func (i Identity) From(address string) Identity {
	i.Address, i.isLocal = address, false
	return i
}

// MayEnd says whether the identity can end before its connection does.
func (i *Identity) MayEnd() bool { return i.check != nil }

// IsAdmin says whether the caller may see secrets.
func (i *Identity) IsAdmin() bool { return i.Role.Includes(inventory.RoleAdmin) }

// Covers says whether the caller's role extends to a pool.
func (i *Identity) Covers(pool string) bool {
	return len(i.Pools) == 0 || slices.Contains(i.Pools, pool)
}

type contextKey struct{}

// NewContext returns a context of a call that this caller makes.
func NewContext(ctx context.Context, i Identity) context.Context {
	return context.WithValue(ctx, contextKey{}, i)
}

// FromContext returns who makes a call. Without one it returns an Identity that may do nothing.
func FromContext(ctx context.Context) Identity {
	i, _ := ctx.Value(contextKey{}).(Identity)
	return i
}
