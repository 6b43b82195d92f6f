package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// observedConn reports whether a member responds on a connection. A completed handshake does not show that: in TLS 1.3, the server
// checks the client's certificate afterwards, and its alert arrives as the error of the first read.
type observedConn struct {
	net.Conn
	onFailure  func(error) // the first read failed
	onResponse func()      // the first read succeeded
	onClose    func()      // only after onResponse

	firstRead sync.Once

	mu                     sync.Mutex
	hasResponded, isClosed bool
}

// Read implements net.Conn.
func (c *observedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.firstRead.Do(func() {
		if n == 0 && err != nil {
			c.onFailure(err)
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.isClosed {
			c.hasResponded = true
			c.onResponse()
		}
	})
	return n, err
}

// Write implements net.Conn. gRPC closes the connection when a write fails, perhaps before it has read the member's alert, so Write
// reads that first.
func (c *observedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if err == nil {
		return n, nil
	}

	c.mu.Lock()
	hasResponded := c.hasResponded
	c.mu.Unlock()
	if !hasResponded && c.SetReadDeadline(time.Now().Add(diagnosisTimeout)) == nil {
		_, _ = c.Read(make([]byte, 1))
	}
	return n, err
}

// Close implements net.Conn.
func (c *observedConn) Close() error {
	c.mu.Lock()
	if c.hasResponded && !c.isClosed {
		c.onClose()
	}
	c.isClosed = true
	c.mu.Unlock()
	return c.Conn.Close()
}

// isAlert reports whether the other side ended a TLS connection with an alert. crypto/tls exports no type for that.
func isAlert(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && e.Op == "remote error"
}

// diagnosisTimeout bounds each step that only finds out why a connection has failed.
const diagnosisTimeout = time.Second

// respondsWithTLS reports whether a server presents a certificate. It trusts none, so it never completes the handshake.
func respondsWithTLS(ctx context.Context, address net.Addr) bool {
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: diagnosisTimeout},
		Config:    &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()},
	}
	conn, err := dialer.DialContext(ctx, address.Network(), address.String())
	if err == nil {
		_ = conn.Close()
	}
	_, hasCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	return hasCertificate
}

// respondsWithoutTLS reports whether a server exchanges settings in cleartext HTTP/2 (RFC 9113, section 3.4).
func respondsWithoutTLS(ctx context.Context, address net.Addr) bool {
	const (
		preface       = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
		emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		typeOffset    = 3
	)
	dialer := net.Dialer{Timeout: diagnosisTimeout}
	conn, err := dialer.DialContext(ctx, address.Network(), address.String())
	if err != nil {
		return false
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(diagnosisTimeout))
	if _, err := io.WriteString(conn, preface+emptySettings); err != nil {
		return false
	}
	header := make([]byte, len(emptySettings))
	_, err = io.ReadFull(conn, header)
	return err == nil && header[typeOffset] == emptySettings[typeOffset]
}
