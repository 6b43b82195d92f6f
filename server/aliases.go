package server

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/access"
	"github.com/doproxy/doproxy/server/internal/cloudtokenservice"
	"github.com/doproxy/doproxy/server/internal/clusterservice"
	"github.com/doproxy/doproxy/server/internal/nodeservice"
	"github.com/doproxy/doproxy/server/internal/storeservice"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/transport"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

type (
	// Mirror is the node's watched copy of the inventory, such as *mirror.Mirror.
	Mirror = txn.Mirror
	// Journal records events without blocking.
	Journal = txn.Journal
	// Local is this node's HAProxy.
	Local = nodeservice.Local
	// Trail is the node's audit log.
	Trail = trail.Trail
	// Account counts the droplets of the clusters in a DigitalOcean account.
	Account = clusterservice.Account
	// CloudTokens gives access to the node's DigitalOcean token.
	CloudTokens = cloudtokenservice.Tokens
	// StoreAdmin initializes the Raft store and changes its members.
	StoreAdmin = storeservice.StoreAdmin
	// Migrator moves the inventory between stores while it is in use.
	Migrator = storeservice.Migrator
	// Migration is a request to a Migrator.
	Migration = storeservice.Migration
	// MigrateResult is the result of a Migration.
	MigrateResult = storeservice.MigrateResult
	// Session is an authenticated in-process client of the API.
	Session = access.Session
	// TLSFiles configures a TLS listener.
	TLSFiles = transport.TLSFiles
)

// CheckListen validates an API address: "unix:/path" or host:port. Addresses other than loopback need TLS.
func CheckListen(addr string, tls bool) error { return transport.CheckListen(addr, tls) }

// Listen opens an address that CheckListen accepts. config may be nil, and does not apply to Unix sockets.
func Listen(ctx context.Context, addr string, config *tls.Config) (net.Listener, error) {
	return transport.Listen(ctx, addr, config)
}

// LoadTLS returns a configuration that reloads the files when they change.
func LoadTLS(f TLSFiles, logger *slog.Logger) (*tls.Config, error) {
	return transport.LoadTLS(f, logger)
}

// Limit bounds a listener's connections. At the limit it closes the idlest connection of the address that has the most.
func Limit(l net.Listener, most int, logger *slog.Logger) net.Listener {
	return transport.Limit(l, most, logger)
}

// CountUnhealthy counts a pool's serving droplets that are down on most nodes.
func CountUnhealthy(st *inventory.State, pool string) int32 { return view.CountUnhealthy(st, pool) }
