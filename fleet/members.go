package fleet

import (
	"net"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/members"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// MemberCloud is the read-only part of the cloud that pools with members need.
type MemberCloud = members.Cloud

// NewMembers returns the controller of existing servers for one term. It shares Plan's health rules, but none of its records or calls.
func NewMembers(keys inventory.Keys, cloud MemberCloud) control.Controller {
	return NewMembersWithResolver(keys, cloud, nil)
}

// Resolver looks up the host names of members.
type Resolver = members.Resolver

// NewMembersWithResolver is NewMembers with a resolver; nil is the machine's.
func NewMembersWithResolver(keys inventory.Keys, cloud MemberCloud, r Resolver) control.Controller {
	if r == nil {
		r = &net.Resolver{StrictErrors: true} // a partial result would remove members
	}
	return members.New(keys, cloud, r)
}

// IsDrainedOn reports whether a node has applied a server's drain and has no session on it, nor a client that could start one.
func IsDrainedOn(node *inventory.Node, d *inventory.Droplet) bool {
	return observe.IsDrainedOn(node, d)
}
