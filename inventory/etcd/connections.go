package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	grpccredentials "google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
)

// failureLifetime is how long the error of a connection describes its member. gRPC connects again every second, but an attempt that
// fails before the handshake is not seen here, so the error of a member that has since stopped must expire.
const failureLifetime = 5 * time.Second

// connections are gRPC's transport credentials. They read the TLS files for each connection, and record what becomes of it, because
// etcd's client returns only "context deadline exceeded" for a call that found no connection (clientv3.ContextError).
type connections struct {
	grpccredentials.TransportCredentials // for all methods but ClientHandshake and Clone

	usesTLS bool
	base    *tls.Config
	loader  tlsLoader

	mu      sync.Mutex
	members map[string]member // by host and port
}

// member is the state of the connections to one endpoint.
type member struct {
	open     int       // connections on which it has responded
	closedAt time.Time // when the last of them was closed, or when the store was dialed
	err      error     // of the last connection that failed before a response
	failedAt time.Time
	isFormer bool // it is no endpoint any more
}

// recentError returns why connections to the member fail, or nil if that is unknown.
func (m member) recentError() error {
	if time.Since(m.failedAt) > failureLifetime {
		return nil
	}
	return m.err
}

// newConnections returns an error if the TLS files do not load.
func newConnections(cfg Config) (*connections, error) {
	c := &connections{
		TransportCredentials: insecure.NewCredentials(),
		usesTLS:              usesTLS(cfg), base: cfg.TLS, loader: tlsLoader{files: cfg.TLSFiles}, members: map[string]member{},
	}
	if c.usesTLS {
		c.TransportCredentials = grpccredentials.NewTLS(cfg.TLS)
	}
	c.expect(cfg.Endpoints)
	return c, c.loader.load().Err
}

// expect sets the endpoints to which there should be a connection.
func (c *connections) expect(endpoints []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for host, m := range c.members {
		m.isFormer = true
		c.members[host] = m
	}

	for _, endpoint := range endpoints {
		u, err := url.Parse(endpoint)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" {
			continue
		}
		m := c.members[u.Host]
		m.isFormer = false
		m.closedAt = cmp.Or(m.closedAt, time.Now())
		c.members[u.Host] = m
	}
}

// usesTLS follows etcd's client, in which the scheme of the first endpoint decides for all (clientv3, dialWithBalancer).
func usesTLS(cfg Config) bool {
	if u, err := url.Parse(cfg.Endpoints[0]); err == nil {
		switch u.Scheme {
		case "http":
			return false
		case "https", "unixs":
			return true
		}
	}
	return cfg.TLS != nil || cfg.TLSFiles != TLSFiles{}
}

// Clone implements grpccredentials.TransportCredentials. Clones share their record.
func (c *connections) Clone() grpccredentials.TransportCredentials { return c }

// ClientHandshake implements grpccredentials.TransportCredentials.
func (c *connections) ClientHandshake(ctx context.Context, host string, raw net.Conn) (net.Conn, grpccredentials.AuthInfo, error) {
	var used TLSState
	security := c.TransportCredentials
	if c.usesTLS {
		used = c.loader.load()
		security = grpccredentials.NewTLS(used.config(c.base))
	}
	fail := func(err error) {
		isAbandoned := ctx.Err() != nil || errors.Is(err, net.ErrClosed)
		if !isAbandoned {
			c.recordFailure(host, c.diagnose(ctx, raw.RemoteAddr(), used, err))
		}
	}

	conn, info, err := security.ClientHandshake(ctx, host, raw)
	if err != nil {
		fail(err)
		return nil, nil, err
	}
	return &observedConn{
		Conn: conn, onFailure: fail, onResponse: func() { c.recordOpen(host) }, onClose: func() { c.recordClose(host) },
	}, info, nil
}

// diagnose returns why a connection failed before the member's first response. It is a storeaccess.Error if TLS is the cause.
func (c *connections) diagnose(ctx context.Context, address net.Addr, used TLSState, err error) error {
	if problem := c.loader.files.explain(used, err); problem != nil {
		return problem
	}

	// With the wrong scheme, etcd closes the connection without a reason, as a member that stops does too.
	if !c.usesTLS && respondsWithTLS(ctx, address) {
		return &storeaccess.Error{
			Err: errors.New("it requires TLS, but etcd.endpoints has http://"),
			Fix: "change all of etcd.endpoints to https:// in doproxy.yml, and restart the agent",
		}
	}
	if c.usesTLS && respondsWithoutTLS(ctx, address) {
		return &storeaccess.Error{
			Err: errors.New("it does not use TLS, but etcd.endpoints has https://"),
			Fix: "enable TLS in etcd, or change all of etcd.endpoints to http:// in doproxy.yml and restart the agent",
		}
	}
	if c.usesTLS {
		return errors.New("it closed the TLS connection without a response")
	}
	return errors.New("it closed the connection without a response")
}

func (c *connections) update(host string, change func(*member)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.members[host]
	change(&m)
	c.members[host] = m
}

func (c *connections) recordOpen(host string) {
	c.update(host, func(m *member) {
		m.open++
		m.err = nil
	})
}

func (c *connections) recordClose(host string) {
	c.update(host, func(m *member) {
		m.open--
		m.closedAt = time.Now()
	})
}

func (c *connections) recordFailure(host string, err error) {
	c.update(host, func(m *member) {
		m.err = err
		m.failedAt = time.Now()
	})
}

// UnreachableEndpoint is an endpoint to which a Store has no connection.
type UnreachableEndpoint struct {
	Host  string // and port
	Since time.Time
	Err   error // why it rejects or closes connections; nil if it accepts none, or does not respond
}

// UnreachableEndpoints returns the endpoints without a connection, sorted by host. A Store connects to all of them at its first call.
// One from New reports none.
func (s *Store) UnreachableEndpoints() []UnreachableEndpoint {
	if s.connections == nil {
		return nil
	}
	endpoints, _ := s.connections.unreachable()
	return endpoints
}

func (c *connections) unreachable() (endpoints []UnreachableEndpoint, isAnyOpen bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, host := range slices.Sorted(maps.Keys(c.members)) {
		m := c.members[host]
		if m.isFormer {
			continue
		}
		if m.open > 0 {
			isAnyOpen = true
			continue
		}
		endpoints = append(endpoints, UnreachableEndpoint{Host: host, Since: m.closedAt, Err: m.recentError()})
	}
	return endpoints, isAnyOpen
}

// addConnectionError adds why there is no connection to the error of a call. The result remains an inventory.ErrUnavailable, because
// the call may have been sent before the last connection closed, and because another node's certificate may work.
func (s *Store) addConnectionError(err error) error {
	if s.connections == nil || !errors.Is(err, inventory.ErrUnavailable) || errors.Is(err, inventory.ErrRejected) {
		return err
	}
	endpoints, isAnyOpen := s.connections.unreachable()
	if isAnyOpen {
		return err // the call had a member, so TLS is not why it failed
	}

	i := slices.IndexFunc(endpoints, func(e UnreachableEndpoint) bool { return storeaccess.Fix(e.Err) != "" })
	if i < 0 {
		i = slices.IndexFunc(endpoints, func(e UnreachableEndpoint) bool { return e.Err != nil })
	}
	if i < 0 {
		return err
	}
	return fmt.Errorf("etcd: %w: cannot connect to %s: %w", inventory.ErrUnavailable, endpoints[i].Host, endpoints[i].Err)
}
