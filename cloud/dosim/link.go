package dosim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

// link is the network between a droplet's address and its clients. During an outage packets are lost: connections time out
// while they are established, and those that are open stay silent until it ends.
type link struct {
	outage    atomic.Pointer[outage] // nil while packets pass
	deletedBy atomic.Pointer[Sim]    // nil while the droplet exists
}

// outage is a time during which packets are lost.
type outage struct {
	from  []netip.Addr // the clients that it is about; all if empty
	ended chan struct{}
}

// concerns reports whether the packets of a client are lost.
func (o *outage) concerns(client net.Addr) bool {
	if len(o.from) == 0 {
		return true
	}
	tcp, ok := client.(*net.TCPAddr)
	return ok && slices.Contains(o.from, tcp.AddrPort().Addr().Unmap())
}

// clients returns the networks of the clients that an outage is about: none if there is no outage.
func (o *outage) clients() (all []netip.Prefix) {
	switch {
	case o == nil:
	case len(o.from) == 0:
		all = append(all, netip.PrefixFrom(netip.IPv4Unspecified(), 0))
	default:
		for _, a := range o.from {
			all = append(all, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	return all
}

// isSame reports whether an outage, or nil for none, is about the same clients as another.
func (o *outage) isSame(other *outage) bool {
	if o == nil || other == nil {
		return o == other
	}
	return slices.Equal(o.from, other.from)
}

// setOutage begins an outage, ends it with nil, or replaces it by one that is about other clients. It returns once no
// client that next is about can establish a connection to those of the listeners that are behind the link.
func (k *link) setOutage(next *outage, listeners []*linkListener) error {
	now := k.outage.Load()
	if now.isSame(next) {
		next = now
	}
	k.outage.Store(next)
	var errs []error
	for _, l := range listeners {
		if l.link == k {
			errs = append(errs, l.setOutage(next))
		}
	}
	if now != nil && now != next {
		close(now.ended)
	}
	return errors.Join(errs...)
}

// linkListener is a listener behind a link.
type linkListener struct {
	net.Listener
	link   *link
	outage *outage // the one that the kernel knows of
}

// Accept returns the next connection.
func (l *linkListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &linkConn{Conn: c, link: l.link, closed: make(chan struct{})}, nil
}

// setOutage has the kernel drop what clients send to establish connections. A listener that is not of the machine's
// network goes on accepting, and the connections stay silent.
func (l *linkListener) setOutage(o *outage) error {
	tcp, ok := l.Listener.(*net.TCPListener)
	switch {
	case l.outage == o:
		return nil
	case !ok && o != nil && len(o.from) > 0:
		return errors.New("clients have addresses on the machine's network only: leave from empty, or Options.Listen nil")
	case !ok:
		l.outage = o
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	var errs []error
	err = raw.Control(func(fd uintptr) {
		for _, client := range l.outage.clients() {
			errs = append(errs, requireSignature(int(fd), client, ""))
		}
		for _, client := range o.clients() {
			errs = append(errs, requireSignature(int(fd), client, "an unknown key"))
		}
	})
	l.outage = o
	return errors.Join(append(errs, err)...)
}

// requireSignature has the kernel drop the TCP segments of clients that lack a signature with a key (RFC 2385), which no
// client has; an empty key ends that. It is the only filter by address that Linux lets everyone put on a socket.
// The option is TCP_MD5SIG_EXT with a struct tcp_md5sig; see linux/tcp.h.
func requireSignature(fd int, client netip.Prefix, key string) error {
	const (
		option     = 32 // TCP_MD5SIG_EXT
		flagPrefix = 1  // TCP_MD5SIG_FLAG_PREFIX

		familyAt, addressAt, flagsAt, prefixAt, lengthAt, keyAt, size = 0, 4, 128, 129, 130, 136, 216
	)
	var b [size]byte
	address := client.Masked().Addr().As4()
	binary.NativeEndian.PutUint16(b[familyAt:], syscall.AF_INET)
	copy(b[addressAt:], address[:])
	b[flagsAt], b[prefixAt] = flagPrefix, byte(client.Bits())
	binary.NativeEndian.PutUint16(b[lengthAt:], uint16(len(key)))
	copy(b[keyAt:], key)
	if err := syscall.SetsockoptString(fd, syscall.IPPROTO_TCP, option, string(b[:])); err != nil {
		return fmt.Errorf("drop packets from %s, which needs a Linux with CONFIG_TCP_MD5SIG: %w", client, err)
	}
	return nil
}

// linkConn is a connection over a link.
type linkConn struct {
	net.Conn
	link   *link
	end    sync.Once
	closed chan struct{}
	// longLived counts the requests in progress that markLongLived has marked.
	longLived atomic.Int32
}

// wait returns true when packets pass, or false when the connection is closed before.
func (c *linkConn) wait() bool {
	for {
		o := c.link.outage.Load()
		if o == nil || !o.concerns(c.RemoteAddr()) {
			return true
		}
		select {
		case <-o.ended:
		case <-c.closed:
			return false
		}
	}
}

// Read returns what has arrived, but not during an outage.
func (c *linkConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.wait() {
		return 0, net.ErrClosed
	}
	return n, err
}

// Write waits for the end of an outage.
func (c *linkConn) Write(b []byte) (int, error) {
	if !c.wait() || c.link.deletedBy.Load() != nil {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// CloseWrite ends the own half of the connection. Servers call it so that the client gets the rest of an answer.
func (c *linkConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close ends the connection, also during an outage.
func (c *linkConn) Close() error {
	c.end.Do(func() {
		c.keepSilent()
		close(c.closed)
	})
	return c.Conn.Close()
}
