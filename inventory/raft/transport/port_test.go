//test:schedule quiet
package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory/raft/pki"
)

// credentials returns the TLS configurations of a member, and its public key.
func credentials(t *testing.T, id string) (server, client *tls.Config, key []byte) {
	t.Helper()
	private, _, err := pki.NewRequest(id)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := pki.NewPair(id, private, nil, nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	server, client = pki.TLS(func() *pki.Pair { return pair }, "c1")
	return server, client, pair.Public
}

// members says who is one, as the store does.
type members struct {
	mu   sync.Mutex
	keys map[string][]byte
}

func (m *members) authorize(p pki.Peer) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if key := m.keys[p.ID]; key == nil || !bytes.Equal(key, p.Key) {
		return errors.New("no member")
	}
	return nil
}

func (m *members) set(id string, key []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keys[id] = key
}

// TestDispatch: each caller reaches what it may speak, and nothing else.
func TestDispatch(t *testing.T) {
	server, client, key := credentials(t, "lb1")
	_, removed, _ := credentials(t, "lb2")
	_, forged, _ := credentials(t, "lb1")
	known := members{keys: map[string][]byte{"lb1": key}}
	port, err := Listen(Options{Listen: "127.0.0.1:0", Server: server, Client: client, Authorize: known.authorize})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	go port.Serve()
	for kind := range port.listeners { // each answers with its kind, and whom it takes the caller for
		l := port.Listener(kind)
		go func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				caller := ""
				if from, ok := conn.RemoteAddr().(callerAddr); ok {
					caller = from.caller.ID
				}
				_, _ = io.WriteString(conn, string(kind)+caller)
				conn.Close()
			}
		}()
	}
	token := pki.Token{Cluster: "c1"}
	token.AddKey(key)
	joining := pki.JoiningTLS(token)
	for name, c := range map[string]struct {
		security *tls.Config
		kind     Kind
		want     string // empty: the connection is closed
	}{
		"a member's raft":                  {client, KindRaft, "rlb1"},
		"a member's call":                  {client, KindMember, "mlb1"},
		"a member that asks to join":       {client, KindJoin, "jlb1"},
		"a kind that nobody knows":         {client, 'x', ""},
		"a removed member's raft":          {removed, KindRaft, ""},
		"a removed member's call":          {removed, KindMember, "olb2"},
		"a removed member that joins anew": {removed, KindJoin, "jlb2"},
		"another key's raft":               {forged, KindRaft, ""},
		"another key's call":               {forged, KindMember, "olb1"},
		"a member that says it is refused": {client, KindRefused, ""},
		"a node that joins":                {joining, KindJoin, "j"},
		"a node that is no member calls":   {joining, KindMember, ""},
		"a node that is no member's raft":  {joining, KindRaft, ""},
	} {
		conn, err := dial(t.Context(), DialTCP, port.listener.Addr().String(), c.kind, c.security, func(*tls.Conn) error { return nil })
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		answer, _ := io.ReadAll(conn) // an error where it is closed
		conn.Close()
		if string(answer) != c.want {
			t.Errorf("%s: %q, want %q", name, answer, c.want)
		}
	}
}

// TestReauthorize: a member that is removed, or has another key now, loses its connections, on
// both sides; so does one that was refused and is a member now. Others keep theirs.
func TestReauthorize(t *testing.T) {
	server, client, key := credentials(t, "lb1")
	otherServer, otherClient, otherKey := credentials(t, "lb2")
	known := members{keys: map[string][]byte{"lb1": key, "lb2": otherKey}}
	listen := func(server, client *tls.Config, authorize func(pki.Peer) error) *Port {
		port, err := Listen(Options{Listen: "127.0.0.1:0", Server: server, Client: client, Authorize: authorize})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(port.Close)
		go port.Serve()
		return port
	}
	port := listen(server, client, known.authorize)
	other := listen(otherServer, otherClient, func(pki.Peer) error { return nil })
	connect := func(from, to *Port) (near, far net.Conn) {
		t.Helper()
		near, err := from.Dial(t.Context(), to.listener.Addr().String(), KindMember)
		if err != nil {
			t.Fatal(err)
		}
		kind := KindMember
		if to == port && known.authorize(pki.Peer{ID: "lb2", Key: otherKey}) != nil {
			kind = KindRefused
		}
		if far, err = to.Listener(kind).Accept(); err != nil {
			t.Fatal(err)
		}
		return near, far
	}
	isOpen := func(c net.Conn) bool {
		_ = c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		_, err := c.Read(make([]byte, 1))
		return errors.Is(err, os.ErrDeadlineExceeded)
	}
	inbound, _ := connect(other, port)
	_, outbound := connect(port, other)
	port.Reauthorize()
	if !isOpen(inbound) || !isOpen(outbound) {
		t.Fatal("a member's connection ended")
	}
	known.set("lb2", key)
	port.Reauthorize()
	if isOpen(inbound) || isOpen(outbound) {
		t.Error("a connection with a former key is open")
	}
	if _, err := port.Dial(t.Context(), other.listener.Addr().String(), KindMember); err == nil {
		t.Error("it talks to one with another key")
	}
	refused, _ := connect(other, port)
	known.set("lb2", otherKey)
	port.Reauthorize()
	if isOpen(refused) {
		t.Error("a member is still refused")
	}
}

// TestUnauthenticatedPerHost: one address cannot take the place of all others.
func TestUnauthenticatedPerHost(t *testing.T) {
	port, err := Listen(Options{Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	go port.Serve()
	connect := func(from byte) net.Conn {
		t.Helper()
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 2, from)}}
		conn, err := d.DialContext(t.Context(), "tcp", port.listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	other := connect(1)
	var first net.Conn
	for i := range maxPerHost + 1 {
		conn := connect(2)
		if i == 0 {
			first = conn
		}
	}
	// The oldest of that address is closed, and the other's stays.
	if _, err := first.Read(make([]byte, 1)); err == nil {
		t.Error("the oldest connection got an answer")
	}
	if now := port.Unauthenticated(); now != maxPerHost+1 {
		t.Errorf("%d connections are open, want %d", now, maxPerHost+1)
	}
	_ = other.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := other.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection of another address was closed:", err)
	}
}
