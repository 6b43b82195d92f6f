package haproxy

import (
	"context"
	"io"

	"github.com/doproxy/doproxy/haproxy/internal/tls"
)

// Certificate is what clients of a name are served.
type Certificate = tls.Certificate

// NewCertificate returns a certificate for a name that HAProxy can be given. chain has the certificate and those of its CAs, and
// key its key, both as PEM.
func NewCertificate(name, chain string, key []byte) (*Certificate, error) {
	return tls.NewCertificate(name, chain, key)
}

// ServedFiles describes how HAProxy serves the certificates of Config.Binds. It is immutable.
type ServedFiles = tls.ServedFiles

// AnswerCheck answers one request of an agent that may not read certificates and keys.
// It runs as a user who may. binary is the HAProxy that checks, and configFile the only
// one whose drafts it checks.
func AnswerCheck(ctx context.Context, conn io.ReadWriter, binary, configFile string) error {
	return tls.AnswerCheck(ctx, conn, binary, configFile)
}

// CheckService is AnswerCheck with a place for the last good copies of certificates.
type CheckService = tls.CheckService

// CertificateProblem says what is wrong with the certificate of a name.
type CertificateProblem = tls.CertificateProblem

// Validity is the time in which a certificate counts.
type Validity = tls.Validity

// FirstEnd returns the validity of that certificate in a PEM file which ends first; false if there is none.
func FirstEnd(text []byte) (first Validity, ok bool) { return tls.FirstEnd(text) }

// Validities returns when the certificates in files end, and in the files of directories. An agent that may not read them asks at the
// socket; see checker. What cannot be read is left out.
func Validities(checkSocket string, files ...string) map[string]Validity {
	return tls.Validities(checkSocket, files...)
}
