package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/server/auth"
)

// Limits for all clients together. Connecting needs no authentication, so at a limit the heaviest connection is closed instead of
// rejecting a new one.
const (
	maxConnections = 256      // for the TCP ports, and again for the Unix socket
	maxCalls       = 500      // in progress
	maxHeld        = 32 << 20 // bytes of incomplete requests and unread responses
	writeTimeout   = 30 * time.Second
	logEvery       = time.Minute
)

// clients tracks the connections of one or more listeners, and their usage.
type clients struct {
	limit  int
	logger *slog.Logger

	mu          sync.Mutex // guards the fields below, and each client's usage
	conns       map[*client]struct{}
	calls, held int64     // totals over conns
	logged      time.Time // when an eviction was last logged
}

func newClients(most int, logger *slog.Logger) *clients {
	return &clients{limit: scaleToFileLimit(most), logger: logger, conns: map[*client]struct{}{}}
}

// scaleToFileLimit lowers a limit if the process may open fewer than 1,024 files, to leave some for HAProxy's sockets and the store.
func scaleToFileLimit(most int) int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil || files.Cur >= 1024 {
		return most
	}
	return max(1, most*int(files.Cur)/1024)
}

// Limit bounds a listener's connections. At the limit it closes the idlest connection of the address that has the most.
func Limit(l net.Listener, most int, logger *slog.Logger) net.Listener {
	return newClients(most, logger).listener(l)
}

func (s *clients) listener(l net.Listener) net.Listener { return &limitedListener{l, s} }

type limitedListener struct {
	net.Listener
	clients *clients
}

func (l *limitedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &client{Conn: conn, all: l.clients, lastRead: time.Now()}
	c.host, _, _ = net.SplitHostPort(conn.RemoteAddr().String())
	if known, ok := conn.(auth.Peered); ok {
		peer := known.Peer()
		c.peer, c.host = &peer, fmt.Sprint("uid ", peer.UID) // each user counts as a host
	}
	l.clients.add(c)
	return c, nil
}

func (s *clients) add(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) >= s.limit {
		s.evict("connections", func(*client) int64 { return 1 })
	}
	s.conns[c] = struct{}{}
}

// evict closes the heaviest user of a resource.
func (s *clients) evict(what string, use func(*client) int64) {
	c := heaviest(slices.Collect(maps.Keys(s.conns)), use)
	s.remove(c)
	if time.Since(s.logged) > logEvery {
		s.logged = time.Now()
		s.logger.Warn("API clients exceed the resource limit: closed the heaviest connection; more may follow",
			"of", what, "client", c.Conn.RemoteAddr().String(), "connections", len(s.conns)+1, "calls", s.calls+c.calls)
	}
	raw := c.Conn
	if secure, ok := raw.(*tls.Conn); ok {
		raw = secure.NetConn() // closing the outer one may wait for the client
	}
	_ = raw.Close()
}

// remove subtracts a connection from the totals. Its calls end shortly afterwards.
func (s *clients) remove(c *client) {
	if _, there := s.conns[c]; there {
		delete(s.conns, c)
		s.calls -= c.calls
		s.held -= c.held
	}
}

// heaviest returns the heaviest connection of the heaviest address. Ties go to one without calls, then to the idlest.
func heaviest(conns []*client, use func(*client) int64) *client {
	hosts := map[string]int64{}
	for _, c := range conns {
		hosts[c.host] += use(c)
	}
	return slices.MaxFunc(conns, func(a, b *client) int {
		return cmp.Or(
			cmp.Compare(hosts[a.host], hosts[b.host]),
			cmp.Compare(a.host, b.host),
			cmp.Compare(use(a), use(b)),
			cmp.Compare(min(1, b.calls), min(1, a.calls)),
			b.lastRead.Compare(a.lastRead),
		)
	})
}

// client is one connection.
type client struct {
	net.Conn
	all  *clients
	host string
	peer *auth.SocketPeer // on a Unix socket

	first        []byte      // read for protocol detection, and replayed
	isHandedOver atomic.Bool // from gRPC to another server

	// Guarded by all.mu:
	lastRead time.Time // when it last sent data
	calls    int64     // in progress
	reading  int64     // calls with an incomplete request
	partial  int64     // bytes of incomplete requests
	held     int64     // bytes in memory, including partial
}

func (c *client) Read(b []byte) (int, error) {
	if len(c.first) > 0 {
		n := copy(b, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.updateUsage(func() {
			c.lastRead = time.Now()
			if c.reading > 0 {
				c.partial += int64(n)
				c.held += int64(n)
			}
		})
	}
	return n, err
}

// Write times out if the client does not read.
func (c *client) Write(b []byte) (int, error) {
	if err := c.Conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// SetDeadline implements net.Conn. It ignores calls after a handover, when gRPC would clear the HTTP server's deadline.
func (c *client) SetDeadline(t time.Time) error {
	if c.isHandedOver.Load() {
		return nil
	}
	return c.Conn.SetDeadline(t)
}

func (c *client) Close() error {
	c.all.mu.Lock()
	c.all.remove(c)
	c.all.mu.Unlock()
	return c.Conn.Close()
}

// RemoteAddr returns a clientAddr, through which a call finds its connection.
func (c *client) RemoteAddr() net.Addr { return clientAddr{c.Conn.RemoteAddr(), c} }

type clientAddr struct {
	net.Addr
	client *client
}

// updateUsage runs do under the lock, then evicts a connection if a limit is exceeded.
func (c *client) updateUsage(do func()) {
	s := c.all
	s.mu.Lock()
	defer s.mu.Unlock()
	calls, held := c.calls, c.held
	do()
	if _, there := s.conns[c]; !there {
		return
	}
	s.calls += c.calls - calls
	s.held += c.held - held
	if s.calls > maxCalls {
		s.evict("calls", func(c *client) int64 { return c.calls })
	}
	if s.held > maxHeld {
		s.evict("memory", func(c *client) int64 { return c.held })
	}
}

func (c *client) begin() { c.updateUsage(func() { c.calls++; c.reading++ }) }

// received records that a call's request is complete.
func (c *client) received() {
	c.updateUsage(func() {
		if c.reading--; c.reading == 0 {
			c.held -= c.partial
			c.partial = 0
		}
	})
}

func (c *client) end() { c.updateUsage(func() { c.calls-- }) }

// hold counts n bytes of an unread response. A negative n releases them.
func (c *client) hold(n int) { c.updateUsage(func() { c.held += int64(n) }) }

// ConnectionOf returns the peer of a call. It is zero for an in-process call.
func ConnectionOf(ctx context.Context) auth.Connection {
	c := clientOf(ctx)
	if c == nil {
		return auth.Connection{}
	}
	known := auth.Connection{Peer: c.peer}
	if c.peer == nil {
		known.Address = c.Conn.RemoteAddr().String()
	}
	if secure, ok := c.Conn.(*tls.Conn); ok {
		state := secure.ConnectionState()
		known.TLS = &state
	}
	return known
}
