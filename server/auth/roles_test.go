package auth_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

func certificate(name string) auth.Connection {
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
	return auth.Connection{Address: "10.0.0.1:5", TLS: &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}, VerifiedChains: [][]*x509.Certificate{{leaf}}}}
}

func user(uid uint32, groups ...uint32) auth.Connection {
	return auth.Connection{Peer: &auth.SocketPeer{UID: uid, Groups: groups}}
}

func TestRoles(t *testing.T) {
	older, newer := &inventory.Meta{}, &inventory.Meta{HasRoles: true}
	const other, group = 65533, 65532 // who have no names on any machine
	if identity, err := (&auth.Authenticator{
		Roles: auth.Roles{"user:*": inventory.RoleViewer, "group:65532": inventory.RoleAdmin}, Worker: "65533", Now: time.Now,
		State: func() *inventory.State { return &inventory.State{Meta: newer} },
	}).Identify(auth.Connection{Peer: &auth.SocketPeer{UID: other, Groups: []uint32{group}}}, ""); err != nil || identity.Role != inventory.RoleNone {
		t.Errorf("HAProxy's worker has the role %q (%v)", identity.Role, err)
	}
	for name, test := range map[string]struct {
		roles      auth.Roles
		meta       *inventory.Meta
		connection auth.Connection
		identity   string
		want       inventory.Role
	}{
		"root":                               {nil, newer, user(0), "user:root", inventory.RoleAdmin},
		"root, whatever the roles say":       {auth.Roles{"user:root": inventory.RoleViewer}, newer, user(0), "user:root", inventory.RoleAdmin},
		"the agent's own user":               {nil, newer, user(uint32(os.Geteuid())), "", inventory.RoleAdmin},
		"another user":                       {auth.DefaultRoles, newer, user(other, group), "user:65533", inventory.RoleNone},
		"a user by number":                   {auth.Roles{"user:65533": inventory.RoleOperator}, newer, user(other), "user:65533", inventory.RoleOperator},
		"a supplementary group":              {auth.Roles{"group:65532": inventory.RoleViewer}, newer, user(other, 7, group), "user:65533", inventory.RoleViewer},
		"the greatest of several groups":     {auth.Roles{"group:65532": inventory.RoleViewer, "group:65531": inventory.RoleAdmin}, newer, user(other, group, 65531), "user:65533", inventory.RoleAdmin},
		"the user's own entry before groups": {auth.Roles{"user:65533": inventory.RoleViewer, "group:65532": inventory.RoleAdmin}, newer, user(other, group), "user:65533", inventory.RoleViewer},
		"everybody else":                     {auth.Roles{"user:*": inventory.RoleViewer}, newer, user(other), "user:65533", inventory.RoleViewer},

		"a certificate without a role":               {auth.DefaultRoles, newer, certificate("alice"), "certificate:alice", inventory.RoleNone},
		"a certificate with one":                     {auth.Roles{"certificate:alice": inventory.RoleOperator}, newer, certificate("alice"), "certificate:alice", inventory.RoleOperator},
		"a certificate in a cluster older than them": {auth.DefaultRoles, older, certificate("alice"), "certificate:alice", inventory.RoleNone},
		"there, once another one has a role":         {auth.Roles{"certificate:bob": inventory.RoleAdmin}, older, certificate("alice"), "certificate:alice", inventory.RoleNone},
	} {
		t.Run(name, func(t *testing.T) {
			a := auth.Authenticator{Roles: test.roles, State: func() *inventory.State { return &inventory.State{Meta: test.meta} }, Now: time.Now}
			got, err := a.Identify(test.connection, "")
			if err != nil || got.Role != test.want || test.identity != "" && got.Name != test.identity {
				t.Errorf("%s has the role %q, want %q (%v)", got.Name, got.Role, test.want, err)
			}
		})
	}
}
