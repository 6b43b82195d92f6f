package cloud

import (
	"context"
	"net/netip"

	"github.com/doproxy/doproxy/inventory"
)

// ReservedIP is a reserved IP of the account, as the cloud reports it.
type ReservedIP struct {
	Address netip.Addr // IPv4 or IPv6
	Region  string
	Droplet int64 // 0 if it is not assigned
	Locked  bool  // an action on it is in progress
}

// ReservedIPs manages the account's addresses that can move between droplets. Every call
// obeys its context and never repeats a request.
type ReservedIPs interface {
	// ReservedIPs returns all addresses of both families or an error, never a part.
	ReservedIPs(ctx context.Context) ([]ReservedIP, error)
	// ReservedIP returns one address. Errors: ErrNotFound, also for a while after it was created or assigned: it is gone only if
	// ReservedIPs lacks it too.
	ReservedIP(ctx context.Context, address netip.Addr) (ReservedIP, error)
	// Assign assigns an address to a droplet, taking it from any other. A caller that must
	// be sure reads the address afterwards. Errors: ErrNotFound, *RefusedError, *BusyError,
	// ErrThrottled, ErrAmbiguous.
	Assign(ctx context.Context, address netip.Addr, droplet int64) error
}

// DNSRecord is one record of a domain.
type DNSRecord struct {
	ID   int64
	Type string // A, AAAA, …
	Name string // within the domain; "@" is the domain itself
	Data string
	TTL  int // seconds
}

// DNS manages the records of the account's domains. Every call obeys its context and never
// repeats a request.
type DNS interface {
	// Records returns all A and AAAA records of a name within a domain or an error, never a
	// part. ErrNotFound means that the account has no such domain.
	Records(ctx context.Context, domain, name string) ([]DNSRecord, error)
	// CreateRecord creates a record and returns it with its id. Errors: ErrNotFound,
	// *RefusedError, ErrThrottled, ErrAmbiguous.
	CreateRecord(ctx context.Context, domain string, r DNSRecord) (DNSRecord, error)
	// SetTTL changes the TTL of a record. It has the errors of CreateRecord.
	SetTTL(ctx context.Context, domain string, r DNSRecord) error
	// DeleteRecord deletes a record. ErrNotFound means that it is gone already.
	DeleteRecord(ctx context.Context, domain string, id int64) error
}

// TextRecords manages the TXT records of the account's domains, by which authorities know who owns a name. Every call obeys its context
// and never repeats a request. CreateRecord and DeleteRecord are as those of DNS.
type TextRecords interface {
	// Texts returns all TXT records of a name within a domain or an error, never a part. ErrNotFound means that the account has no such
	// domain.
	Texts(ctx context.Context, domain, name string) ([]DNSRecord, error)
	CreateRecord(ctx context.Context, domain string, r DNSRecord) (DNSRecord, error)
	DeleteRecord(ctx context.Context, domain string, id int64) error
}

// SSHKeys reports the SSH keys of the account.
type SSHKeys interface {
	// SSHKeys returns their ids by their fingerprints.
	SSHKeys(ctx context.Context) (map[string]string, error)
}

// Sizes reports what sizes of droplets cost and have.
type Sizes interface {
	// Sizes returns what is known of all sizes. ListedAt is when the call was sent.
	Sizes(ctx context.Context) (inventory.Sizes, error)
}
