package etcd

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/storeaccess"
)

// TLSFiles are the paths of PEM files, which are read for each new connection. Empty paths are not used.
type TLSFiles struct {
	CA        string // replaces the system's CAs
	Cert, Key string // the client certificate
}

// TLSState is what new connections use.
type TLSState struct {
	// CA and Cert are the contents of those files when they last loaded.
	CA, Cert []byte
	// Err is why the files do not load now, and Since is when that was first seen.
	Err   error
	Since time.Time

	roots *x509.CertPool
	pair  *tls.Certificate
}

// TLSState reads the TLS files, and returns what new connections use. It is the zero value if they use no files.
func (s *Store) TLSState() TLSState {
	if s.connections == nil || !s.connections.usesTLS {
		return TLSState{}
	}
	return s.connections.loader.load()
}

// tlsLoader keeps the last CA and the last key pair that loaded. During a renewal, a file can be missing or half written, and the
// certificate does not match the key until both are replaced.
type tlsLoader struct {
	files TLSFiles

	mu    sync.Mutex
	state TLSState
}

func (l *tlsLoader) load() TLSState {
	l.mu.Lock()
	defer l.mu.Unlock()

	err := cmp.Or(l.loadCA(), l.loadPair()) // both run, so that one bad file does not hold back the others
	if err != nil && l.state.Err == nil {
		l.state.Since = time.Now()
	}
	l.state.Err = err
	return l.state
}

func (l *tlsLoader) loadCA() error {
	if l.files.CA == "" {
		return nil
	}
	text, err := os.ReadFile(l.files.CA)
	if err != nil {
		return fmt.Errorf("etcd.ca_file: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return fmt.Errorf("etcd.ca_file: %s contains no PEM certificate", l.files.CA)
	}

	l.state.CA = text
	l.state.roots = roots
	return nil
}

func (l *tlsLoader) loadPair() error {
	if l.files.Cert == "" {
		return nil
	}
	cert, err := os.ReadFile(l.files.Cert)
	if err != nil {
		return fmt.Errorf("etcd.cert_file: %w", err)
	}
	key, err := os.ReadFile(l.files.Key)
	if err != nil {
		return fmt.Errorf("etcd.key_file: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return fmt.Errorf("etcd.cert_file %s and key_file %s: %w", l.files.Cert, l.files.Key, err)
	}

	l.state.Cert = cert
	l.state.pair = &pair
	return nil
}

// config returns a copy of base, which may be nil, with the contents of the files.
func (s TLSState) config(base *tls.Config) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if base != nil {
		config = base.Clone()
	}
	if s.roots != nil {
		config.RootCAs = s.roots
	}
	if s.pair != nil {
		config.Certificates = []tls.Certificate{*s.pair}
	}
	return config
}

// explain returns a storeaccess.Error if either side rejected a TLS connection that used the state, and otherwise nil.
func (f TLSFiles) explain(used TLSState, err error) error {
	var problem *storeaccess.Error
	if _, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err); isUntrusted {
		problem = f.explainUntrusted(err)
	} else if isAlert(err) {
		problem = f.explainAlert(used, err)
	} else {
		return nil
	}

	if used.Err != nil {
		problem.Err = fmt.Errorf("%w; the current files do not load, so their previous contents were used: %w", problem.Err, used.Err)
	}
	return problem
}

// explainUntrusted describes why this node rejects a member's certificate.
func (f TLSFiles) explainUntrusted(err error) *storeaccess.Error {
	if _, isUnknownCA := errors.AsType[x509.UnknownAuthorityError](err); !isUnknownCA {
		return &storeaccess.Error{
			Err: fmt.Errorf("its TLS certificate is not valid: %w", err),
			Fix: "check that the etcd member's certificate and its CA have not expired, and that it covers the host in etcd.endpoints",
		}
	}
	if f.CA == "" {
		return &storeaccess.Error{
			Err: fmt.Errorf("its TLS certificate is not from a CA of the system: %w", err),
			Fix: "set etcd.ca_file in doproxy.yml, and restart the agent",
		}
	}
	return &storeaccess.Error{
		Err: fmt.Errorf("its TLS certificate is not from a CA in etcd.ca_file %s: %w", f.CA, err),
		Fix: "add the CA of the etcd members to " + f.CA + ": it is reloaded automatically",
	}
}

// explainAlert describes what this node presented to a member that rejected it.
func (f TLSFiles) explainAlert(used TLSState, err error) *storeaccess.Error {
	if used.pair == nil {
		return &storeaccess.Error{
			Err: fmt.Errorf("it rejected a TLS connection without a client certificate: %w", err),
			Fix: "set etcd.cert_file and etcd.key_file in doproxy.yml, and restart the agent",
		}
	}

	certificate := "etcd.cert_file " + f.Cert
	if leaf := used.pair.Leaf; leaf != nil && time.Now().After(leaf.NotAfter) {
		certificate += ", which expired on " + leaf.NotAfter.UTC().Format(time.DateOnly)
	}
	return &storeaccess.Error{
		Err: fmt.Errorf("it rejected a TLS connection with the client certificate in %s: %w", certificate, err),
		Fix: "replace " + f.Cert + " and " + f.Key + " with a valid certificate and key from a CA that etcd trusts: " +
			"they are reloaded automatically",
	}
}
