package inventory

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/hexid"
)

// Authority is the cluster's own certificate authority for its API.
type Authority struct {
	// Certificates are those that nodes and clients trust, in DER, the oldest first. The last one signs.
	Certificates [][]byte `json:"certificates"`
	// CrossCertificates lead from the last of Certificates back to former ones, in DER: each has the key of one authority, and
	// the signature of the one before. Nodes show them, so that clients that know only a former authority recognise them.
	CrossCertificates [][]byte `json:"cross_certificates,omitempty"`
	// Retiring says that the former authorities are about to be retired: nodes that have a certificate of one get another.
	Retiring bool `json:"retiring,omitempty"`
	// Key is that of the last certificate, sealed by the integrated store; in etcd it is as it is.
	Key     []byte    `json:"key"`
	Created time.Time `json:"created"`

	Mod Revision `json:"-"`

	unknown unknown
}

// NodeAuthorities is what a node reports of the API's authorities. It names them by the hashes of their certificates.
type NodeAuthorities struct {
	// Issuer issued the certificate of the node's API. It is empty if that is not of the cluster's own authority.
	Issuer string `json:"issuer,omitempty"`
	// Ended is the oldest one, if by the node's clock nothing that it signed is valid any more. It is removed when all nodes say
	// so: one whose clock is wrong ends nothing.
	Ended string `json:"ended,omitempty"`
}

// Certificate is one that the cluster's authority has issued to a client. Without its record
// a certificate is worth nothing: revoking is deleting it.
type Certificate struct {
	Serial string `json:"serial"` // in hex
	// Hash is the SHA-256 of the certificate, in hex. A signature alone lets nobody in.
	Hash string `json:"hash"`
	Name string `json:"name"` // of who has it
	Role Role   `json:"role"`
	// Pools that the role is limited to; none is all.
	Pools   []string  `json:"pools,omitempty"`
	Created time.Time `json:"created"`
	Creator string    `json:"creator,omitempty"`
	Expires time.Time `json:"expires"`
	// Origin is the serial number of the certificate with which a row of renewals began that ends with this one. It is empty for
	// that certificate itself.
	Origin string `json:"origin,omitempty"`
	// Successor is the certificate, in DER, to which this one was renewed. This one expires soon then.
	Successor []byte `json:"successor,omitempty"`
	// Authority is the hash of the certificate of the authority that signed this one. Earlier versions left it empty.
	Authority string `json:"authority,omitempty"`
	// SSHKey is the holder's public key. It grants nothing until an administrator installs it.
	SSHKey string `json:"ssh_key,omitempty"`
	// AllowApply is that of the invitation from which the certificate came: see Token.AllowApply.
	AllowApply bool `json:"allow_apply,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// FirstSerial returns the serial number of the certificate from which this one was renewed, in however many steps; its own if it is
// no renewal.
func (c *Certificate) FirstSerial() string { return cmp.Or(c.Origin, c.Serial) }

// Revoke makes the certificate useless, and leaves its record until that is pruned: a command that revokes one certificate after the
// other finds it.
func (c *Certificate) Revoke(now time.Time) { c.Hash, c.Expires, c.Successor = "", now, nil }

// IsRevoked says whether Revoke was called.
func (c *Certificate) IsRevoked() bool { return c.Hash == "" }

// HasExpired says whether the certificate has ended by itself.
func (c *Certificate) HasExpired(now time.Time) bool { return !now.Before(c.Expires) }

// CertificateHash returns the SHA-256 of a certificate in DER, in hex.
func CertificateHash(der []byte) string {
	return hexid.Sum(der)
}

// Signer returns the certificate of the authority that signs, in DER.
func (a *Authority) Signer() []byte { return a.Certificates[len(a.Certificates)-1] }

// maxClockDifference is how far the clocks of two nodes may be apart that made an authority and a certificate.
const maxClockDifference = time.Hour

// Trusts says whether the authority of a client's certificate still counts. If a is nil, all do: the inventory has just moved
// to another store.
func (a *Authority) Trusts(c *Certificate) bool {
	switch {
	case a == nil:
		return true
	case c.Authority == "":
		return len(a.Certificates) > 1 || !c.Created.Add(maxClockDifference).Before(a.Created)
	}
	return a.Has(c.Authority)
}

// Has says whether an authority is trusted that has this hash of its certificate.
func (a *Authority) Has(hash string) bool {
	return slices.ContainsFunc(a.Certificates, func(der []byte) bool { return CertificateHash(der) == hash })
}

func (*Authority) place() (folder, name string)     { return authorityKey, "" }
func (c *Certificate) place() (folder, name string) { return certificateFolder, c.Serial }

func (a *Authority) header() (*Revision, *unknown)   { return &a.Mod, &a.unknown }
func (c *Certificate) header() (*Revision, *unknown) { return &c.Mod, &c.unknown }

func (a *Authority) check() error {
	if len(a.Certificates) == 0 || len(a.Key) == 0 {
		return errors.New("no certificate, or no key")
	}
	return nil
}

func (c *Certificate) check() error {
	return errors.Join(checkPlainName(c.Serial), ValidName(c.Name), c.Role.check())
}
