package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/pki"
)

// tlsConfig is nil when TLS is not asked for.
func (c *Connection) tlsConfig() (*tls.Config, error) {
	if !c.UsesTLS() {
		return nil, nil
	}
	ca, cert, key := c.CAFile, c.CertFile, c.KeyFile
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca.Value != "" {
		pem, err := os.ReadFile(ca.Value)
		if err != nil {
			return nil, invalid("%s: %w", ca.From, err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, invalid("%s %s: no PEM certificate found", ca.From, ca.Value)
		}
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if isOfSuccessor(state.VerifiedChains) {
				c.isOutdated.Store(true)
			}
			return nil
		}
	}
	switch {
	case cert.Value != "" && key.Value == "":
		return nil, invalid("%s %s: the private key is missing: add --key-file", cert.From, cert.Value)
	case cert.Value == "" && key.Value != "":
		return nil, invalid("%s %s: the certificate is missing: add --cert-file", key.From, key.Value)
	}
	if cert.Value != "" {
		pair, err := tls.LoadX509KeyPair(cert.Value, key.Value)
		if err != nil {
			return nil, invalid("%s %s: %w", cert.From, cert.Value, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// isOfSuccessor says whether a node is recognised only because a former authority of its cluster vouches for the one of today.
func isOfSuccessor(chains [][]*x509.Certificate) bool {
	isDirect := func(chain []*x509.Certificate) bool { return len(chain) < 3 || !pki.IsAPIChain(chain) }
	return len(chains) > 0 && !slices.ContainsFunc(chains, isDirect)
}

// Outdated returns a warning if the file of authorities turned out to lack the one of today.
func (c *Connection) Outdated() string {
	if !c.isOutdated.Load() {
		return ""
	}
	return "the cluster has a new CA that is missing from " + c.CAFile.Value + ", and the old CA will expire: " +
		"run `doproxy client-cert authority --update`"
}

// Updated notes that the file of authorities has the one of today.
func (c *Connection) Updated() { c.isOutdated.Store(false) }

// diagnoseTime is how long it may take to find out why TLS does not come about.
const diagnoseTime = 3 * time.Second

// diagnoseTLS finds out whether TLS is why no connection came to be to a server
// that is there, and what to do about it; empty if it is not. The transport's own
// error often says no more than EOF.
func (s *server) diagnoseTLS(ctx context.Context) (cause, fix string) {
	ctx, cancel := context.WithTimeout(ctx, diagnoseTime)
	defer cancel()
	if s.secure == nil {
		// Nothing is sent: it does not matter whose certificate it is.
		err := handshake(ctx, s.target, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // see above
		if err == nil || alertOf(err) != "" {
			return "the server requires TLS", "add --ca-file with its CA certificate, or --tls if the system trusts that " +
				"CA; add --cert-file and --key-file if it requires a client certificate"
		}
		return "", ""
	}
	err := handshake(ctx, s.target, s.secure)
	var (
		unknown x509.UnknownAuthorityError
		host    x509.HostnameError
		invalid x509.CertificateInvalidError
		plain   tls.RecordHeaderError
	)
	switch {
	case err == nil:
		return "", ""
	case errors.As(err, &plain):
		return "the server does not use TLS", "omit --tls and the certificate flags"
	case errors.As(err, &unknown):
		return "its certificate is signed by an untrusted CA", "pass the CA certificate with --ca-file or " +
			"DOPROXY_CA_FILE; `doproxy client-cert authority` on a node prints the cluster's CA, which changes after `cluster rotate-ca`"
	case errors.As(err, &host):
		return strings.TrimPrefix(host.Error(), "x509: "), "set --server to a name or address that the node's certificate covers"
	case errors.As(err, &invalid):
		return strings.TrimPrefix(invalid.Error(), "x509: "), "renew the node's certificate, api.tls.cert_file in its doproxy.yml"
	}
	switch alert := alertOf(err); {
	case alert == "":
		return "", ""
	case len(s.secure.Certificates) > 0:
		return "the server rejected the client certificate: " + alert,
			"pass a trusted certificate with --cert-file and --key-file: get one from " +
				"`doproxy client-cert issue` on a node, or from the CA in the node's api.tls.client_ca_file"
	default:
		return "the server requires a client certificate: " + alert, "pass one with --cert-file and --key-file, or DOPROXY_CERT_FILE and " +
			"DOPROXY_KEY_FILE"
	}
}

// alertOf is the TLS alert by which the other side refused a handshake, such as
// "bad certificate"; empty if it did not. crypto/tls marks alerts by the operation.
func alertOf(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return strings.TrimPrefix(op.Err.Error(), "tls: ")
	}
	return ""
}

// handshake connects as a gRPC client does, and waits for the server's first
// word: with TLS 1.3 it refuses a client's certificate only after the handshake.
func handshake(ctx context.Context, t target, config *tls.Config) error {
	config = config.Clone()
	config.NextProtos = []string{"h2"}
	conn, err := (&tls.Dialer{NetDialer: &net.Dialer{}, Config: config}).DialContext(ctx, t.network, t.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		_ = conn.SetReadDeadline(deadline)
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}
