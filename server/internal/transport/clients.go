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

// What the clients of a port may take together. Nobody has to prove anything to
// connect, so this bounds what a stranger can take; who is over it loses a
// connection, and nobody is refused.
const (
	maxConnections = 256      // of the API's ports, and of its Unix socket
	maxCalls       = 500      // under way
	maxHeld        = 32 << 20 // bytes of requests that are not whole and of answers that nobody reads
	writeTimeout   = 30 * time.Second
	logEvery       = time.Minute
)

// clients are the connections of one or more listeners, and what they take.
type clients struct {
	limit  int
	logger *slog.Logger

	mu          sync.Mutex // guards the rest, and the figures of each client
	conns       map[*client]struct{}
	calls, held int64     // sums of those of conns
	logged      time.Time // when a cut was logged last
}

func newClients(most int, logger *slog.Logger) *clients {
	return &clients{limit: scaleToFileLimit(most), logger: logger, conns: map[*client]struct{}{}}
}

// scaleToFileLimit is most, or less for a process that may open fewer than the usual
// 1,024 files: HAProxy's sockets, the store and the disk need some too.
func scaleToFileLimit(most int) int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil || files.Cur >= 1024 {
		return most
	}
	return max(1, most*int(files.Cur)/1024)
}

// Limit bounds the connections of a listener. For one more than most it closes
// another: of the address with the most, the one that was silent for longest.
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
		c.peer, c.host = &peer, fmt.Sprint("uid ", peer.UID) // users share as hosts do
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

// evict closes the connection that uses most of what there is too much of.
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

// remove takes a connection out of the sums. What its calls still do is over soon.
func (s *clients) remove(c *client) {
	if _, there := s.conns[c]; there {
		delete(s.conns, c)
		s.calls -= c.calls
		s.held -= c.held
	}
}

// heaviest is the connection to close when there is too much of something: of the
// address that uses most of it, the one that does. Of several alike it is one
// without a call under way, and the one that was silent for longest.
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

	first        []byte      // what was read to find out what the client speaks, and is to be read again
	isHandedOver atomic.Bool // from gRPC to another server

	// Guarded by all.mu:
	lastRead time.Time // when it sent something last
	calls    int64     // under way
	reading  int64     // those of them whose request is not whole
	partial  int64     // bytes that came since there was one
	held     int64     // bytes that it has the agent keep in memory, partial included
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

// Write gives up on a client that does not take what it is sent.
func (c *client) Write(b []byte) (int, error) {
	if err := c.Conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// SetDeadline implements net.Conn. gRPC takes back its own deadline after it has given a connection away, which has another's then.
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

// RemoteAddr is a clientAddr, by which a call finds the connection it came on.
func (c *client) RemoteAddr() net.Addr { return clientAddr{c.Conn.RemoteAddr(), c} }

type clientAddr struct {
	net.Addr
	client *client
}

// updateUsage does what changes the connection's figures, and closes a connection if
// there is too much of something then.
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

// received is for a call whose request is whole.
func (c *client) received() {
	c.updateUsage(func() {
		if c.reading--; c.reading == 0 {
			c.held -= c.partial
			c.partial = 0
		}
	})
}

func (c *client) end() { c.updateUsage(func() { c.calls-- }) }

// hold counts an answer of so many bytes, or with less than none one that was sent.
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
