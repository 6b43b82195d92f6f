package server_test

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/audit"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// apidiff compares an alias of an internal type only by name. These declarations stop compiling if a released type changes.
// A pointer conversion between interfaces requires identical method sets.
var (
	_ = (*interface {
		State() *inventory.State
		Subscribe() (<-chan struct{}, func())
		WaitRevision(context.Context, inventory.Revision) (*inventory.State, error)
	})(new(server.Mirror))
	_ = (*interface{ Record(inventory.Event) })(new(server.Journal))
	_ = (*interface {
		Reload(context.Context) error
		Render(context.Context) ([]byte, string, error)
		TemplateData(context.Context) (haproxy.Config, error)
		Reloads() int64
		ReplacementWarning() string
	})(new(server.Local))
	_ = (*interface {
		Record(audit.Entry)
		Acknowledge() string
	})(new(server.Trail))
	_ = (*interface {
		Clusters(context.Context) (map[string]int, error)
		Pools(context.Context, string) (map[string]int, error)
	})(new(server.Account))
	_ = (*interface {
		Init(context.Context, bool) (string, error)
		Join(context.Context, string, bool) error
		Token(context.Context, time.Duration) (string, time.Time, error)
		Tokens(context.Context) ([]inventory.JoinToken, error)
		RevokeTokens(context.Context, ...string) ([]inventory.JoinToken, error)
		Members(context.Context) (inventory.Membership, error)
		Remove(context.Context, string, bool) error
		StepDown(context.Context) error
		RotateKeys(context.Context) error
	})(new(server.StoreAdmin))
	_ = (*interface {
		Migrate(context.Context, server.Migration, func(string)) (server.MigrateResult, error)
	})(new(server.Migrator))

	_ = server.Migration{From: "", To: "", Abort: true, Force: true} == server.Migration{}
	_ = server.MigrateResult{Records: 1, Digest: "", Held: time.Second, Next: []string{}}
	_ = server.TLSFiles{Cert: "", Key: "", ClientCA: "", Cluster: new(authority.NodeCertificate), HTTP1: true} == server.TLSFiles{}

	_ interface {
		grpc.ClientConnInterface
		Identity() auth.Identity
	} = new(server.Session)
)
