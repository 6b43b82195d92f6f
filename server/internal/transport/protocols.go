package transport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// A port serves both gRPC and JSON over HTTP. The gRPC server accepts every connection, and hands over those that use or offer HTTP/1,
// because such clients may send either.

// protocols detects a connection's protocol during gRPC's handshake. The listener provides TLS.
type protocols struct {
	credentials.TransportCredentials
	web *handover
}

func newProtocols(web *handover) protocols { return protocols{insecure.NewCredentials(), web} }

// preface starts every HTTP/2 connection (RFC 9113, 3.4), and no HTTP/1 request.
const preface = "PRI"

// ServerHandshake implements credentials.TransportCredentials.
func (p protocols) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := conn.(*client)
	speaksHTTP1 := false
	if secure, ok := c.Conn.(*tls.Conn); ok {
		if err := secure.HandshakeContext(context.WithValue(context.Background(), offerKey{}, &speaksHTTP1)); err != nil {
			return nil, nil, err
		}
	}
	first := make([]byte, len(preface))
	if _, err := io.ReadFull(c, first); err != nil {
		return nil, nil, err
	}
	c.first = first
	if string(first) == preface && !speaksHTTP1 {
		return c, nil, nil
	}
	p.web.give(c)
	return nil, nil, credentials.ErrConnDispatched
}

// offerKey is the key of a *bool in the context of a TLS handshake.
type offerKey struct{}

// noteOffer sets that bool if the client offers HTTP/1.
func noteOffer(hello *tls.ClientHelloInfo) {
	if speaksHTTP1, ok := hello.Context().Value(offerKey{}).(*bool); ok {
		*speaksHTTP1 = slices.Contains(hello.SupportedProtos, "http/1.1")
	}
}

// handover is a net.Listener of connections that another server has accepted.
type handover struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newHandover() *handover {
	return &handover{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (h *handover) give(c *client) {
	c.isHandedOver.Store(true)
	select {
	case h.conns <- c:
	case <-h.closed:
		_ = c.Close()
	}
}

// Accept implements net.Listener.
func (h *handover) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (h *handover) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

// Addr implements net.Listener. A handover has no address of its own.
func (h *handover) Addr() net.Addr { return &net.UnixAddr{} }
