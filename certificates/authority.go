package certificates

import (
	"context"
	"crypto"
	"net/url"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Account is the cluster's account at one authority.
type Account struct {
	Directory string // of the authority
	CA        string // PEM; empty is the system's
	Email     string // may be empty
	Key       crypto.Signer
	URL       string // empty before it is registered
	// EABKeyID and EABKey, which is unpadded base64url, bind a new account to one at the CA. They may be empty.
	EABKeyID, EABKey string
	// ByDNS makes Finish use DNS-01 for a name that is not a wildcard.
	ByDNS bool
}

// Authority speaks to authorities. Each call is safe to repeat. An error is a *RefusedError if the authority has said no; with any
// other the outcome is not known.
type Authority interface {
	// Register makes the account, or finds it, and returns its address.
	Register(ctx context.Context, a Account) (url string, err error)
	// Order begins an order for a name and returns its address. Replaces is the chain of the certificate that it renews; empty is none.
	Order(ctx context.Context, a Account, name, profile, replaces string) (url string, err error)
	// Proof returns the text of the DNS record that proves the name of an order.
	Proof(ctx context.Context, a Account, order string) (text string, err error)
	// Finish has the authority validate the name of an order, and returns the certificate for a key. It goes on where another left off.
	Finish(ctx context.Context, a Account, order, name string, key crypto.Signer) (Issued, error)
	// RenewalWindow returns when the authority wants a certificate to be renewed.
	RenewalWindow(ctx context.Context, a Account, chain string) (Window, error)
}

// Issued is a certificate that came from an authority.
type Issued struct {
	Chain        string // PEM
	Starts, Ends time.Time
	Window       Window // zero if the authority names none
}

// Window is the time in which a certificate is to be renewed.
type Window struct{ Start, End time.Time }

// RefusedError means that the authority refused, or could not validate a name.
type RefusedError struct {
	Message string // the authority's words
	// Limited says that a limit on requests is reached, and RetryAfter how long that lasts; zero is not known.
	Limited    bool
	RetryAfter time.Duration
	// NoAccount says that the authority does not know the account any more.
	NoAccount bool

	isUnauthorized bool // the account may not do this
	isDeactivated  bool // the CA says that the account is closed
	// stale is the URL of an order, or a part of one, that the CA does not know in its latest state; empty if that is not the error.
	stale string
}

func (e *RefusedError) Error() string { return e.Message }

// AuthorityName is what people call the authority with a directory.
func AuthorityName(directory string) string {
	switch directory {
	case "", inventory.LetsEncrypt:
		return "Let's Encrypt"
	case inventory.LetsEncryptStaging:
		return "Let's Encrypt's staging environment"
	}
	if u, err := url.Parse(directory); err == nil && u.Host != "" {
		return u.Host
	}
	return directory
}
