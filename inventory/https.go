package inventory

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// LetsEncrypt is the directory of the authority that HTTPS.Directory stands for if it is empty, and LetsEncryptStaging that of its
// staging environment, whose certificates no browser trusts and whose limits are high.
const (
	LetsEncrypt        = "https://acme-v02.api.letsencrypt.org/directory"
	LetsEncryptStaging = "https://acme-staging-v02.api.letsencrypt.org/directory"
)

// HTTPS has the leader get certificates for the names that clients use, and every node serve them.
type HTTPS struct {
	// Email is the contact of the ACME account. Let's Encrypt needs none, and sends no expiry mail.
	Email string `json:"email,omitempty" none:"none" check:"email" fold:"idn" like:"you@your-domain.com"`
	// Names are those that get a certificate; none are the hosts of the pools.
	Names []string `json:"names,omitempty" none:"the pools' backend.hosts" check:"host" fold:"host" most:"1000"`
	// Directory is the ACME directory of the authority.
	Directory string `json:"directory,omitempty" none:"Let's Encrypt" check:"https_url"`
	// DirectoryCA has the certificates, as PEM, by which the leader knows the directory's server.
	DirectoryCA string `json:"directory_ca,omitempty" none:"the system's" file:"directory_ca_file"`
	// Profile is one that the authority offers, such as shortlived.
	Profile string `json:"profile,omitempty" none:"the CA's default" check:"slug"`
	// HSTS is how long browsers are to come by HTTPS alone.
	HSTS Duration `json:"hsts,omitempty" none:"not sent" zero:"not sent" min:"1s" max:"17520h"`
	// EABKeyID and EABSecret are the credentials for external account binding (RFC 8555, 7.3.4).
	EABKeyID  string `json:"eab_key_id,omitempty" none:"no binding"`
	EABSecret string `json:"eab_secret,omitempty" none:"no binding" file:"eab_secret_file"`
	// DNSChallenge are further names that get a certificate. They are validated with DNS-01, so they may resolve elsewhere.
	DNSChallenge []string `json:"dns_challenge,omitempty" none:"only wildcards" check:"host" fold:"host" most:"100"`
	// PlainHTTP are hosts that get neither the automatic redirect to HTTPS nor HSTS.
	PlainHTTP []string `json:"plain_http,omitempty" none:"none" check:"host" fold:"host" most:"100"`
	// Ciphers selects the TLS ciphers. See State.UsesModernCiphers.
	Ciphers string `json:"ciphers,omitempty" oneof:"modern compatible" none:"modern"`
	// CustomOnly turns ACME off.
	CustomOnly bool `json:"custom_only,omitempty"`
}

// IsExampleEmail reports whether an address is at a domain that is reserved for examples and tests (RFC 2606). Let's Encrypt rejects it.
func IsExampleEmail(address string) bool {
	domain := strings.ToLower(address[strings.LastIndexByte(address, '@')+1:])
	return slices.Contains([]string{"example.com", "example.net", "example.org"}, domain) ||
		slices.Contains([]string{"example", "invalid", "localhost", "test"}, domain[strings.LastIndexByte(domain, '.')+1:])
}

// ACMEAccount is the cluster's account at authorities of certificates. Every node needs it: HAProxy answers an authority with Thumbprint,
// and the keys of certificates are opened with Secret.
type ACMEAccount struct {
	// Secret encrypts the account's key and those of certificates (EncryptKey). The integrated store seals it; in etcd it is as it is.
	Secret []byte `json:"secret"`
	// Key is the account's, encrypted. It is the same at all authorities.
	Key []byte `json:"key"`
	// Thumbprint is that of the account's public key (RFC 8555, 8.1).
	Thumbprint string `json:"thumbprint"`
	// Accounts are the account's addresses at authorities, by their directories.
	Accounts map[string]string `json:"accounts,omitempty"`
	Created  time.Time         `json:"created"`
	// Number is the highest SiteCertificate.Number of a record that was deleted: no later certificate has it again.
	Number int64 `json:"number,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// SiteCertificate is what the cluster shows to clients of one name, and how far it is with getting that.
type SiteCertificate struct {
	// Name is a host in lower case. "*.example.com" is each name right below example.com.
	Name string `json:"name"`

	// Chain is the certificate and those of its authorities, as PEM; empty before there is one. Key is its key, encrypted.
	Chain string `json:"chain,omitempty"`
	Key   []byte `json:"key,omitempty"`
	// Number counts the certificates that the cluster got, of all names. A node reports the highest one up to which it has all.
	Number int64 `json:"number,omitempty"`
	// First is the Number that nodes must have reached before clients are sent to HTTPS. Since is when the name got its first certificate.
	First int64     `json:"first,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// Directory is that of the authority that issued the certificate.
	Directory string `json:"directory,omitempty"`
	// Custom means that an operator added the certificate. ACME never replaces it.
	Custom bool `json:"custom,omitempty"`

	Issued   time.Time `json:"issued,omitzero"`
	Starts   time.Time `json:"starts,omitzero"`
	Ends     time.Time `json:"ends,omitzero"`
	RenewAt  time.Time `json:"renew_at,omitzero"`
	IsServed bool      `json:"is_served,omitempty"` // every fit node has had one since: clients may be sent to HTTPS

	// Hosts has the routed hosts that get the certificate, or have lost it. The value is the host to which their clients are redirected,
	// or empty. It tells a lost certificate from one that never existed, and a new redirect from one that is in effect.
	Hosts map[string]string `json:"hosts,omitempty"`

	// Order is the one under way, or nil.
	Order *CertificateOrder `json:"order,omitempty"`
	// Record is the DNS record that answers the authority. It is deleted once there is no order.
	Record *ChallengeRecord `json:"record,omitempty"`
	// OrderedFrom is the directory of the CA that the fields from Orders to Rehearsed are about. Older versions do not set it.
	OrderedFrom string `json:"ordered_from,omitempty"`
	// Orders are when those of the last hours began, without rehearsals.
	Orders []time.Time `json:"orders,omitempty"`
	// Failures counts orders that failed since the last certificate. No order before RetryAt. Reason has the authority's words.
	Failures int       `json:"failures,omitempty"`
	RetryAt  time.Time `json:"retry_at,omitzero"`
	Reason   string    `json:"reason,omitempty"`
	// IsRateLimited says that Reason, if there is one, is a rate limit of the CA and not a rejection of the name.
	IsRateLimited bool `json:"is_rate_limited,omitempty"`
	// FailedAt is when RetryAt was set, by the same clock.
	FailedAt time.Time `json:"failed_at,omitzero"`
	// Rehearsed says that an order at the authority's staging environment has been tried since the last failure.
	Rehearsed bool `json:"rehearsed,omitempty"`

	// RenewNumber is the Number of the last certificate whose immediate renewal an operator requested.
	RenewNumber int64 `json:"renew_number,omitempty"`
	// Revocations are the certificates that the CA has yet to revoke, oldest first.
	Revocations []SiteRevocation `json:"revocations,omitempty"`

	// Unwanted is since when no setting names the host; zero is that one does.
	Unwanted time.Time `json:"unwanted,omitzero"`

	Mod Revision `json:"-"`

	unknown unknown
}

// HasHadCertificate reports whether the record, which may be nil, has or once had a certificate.
func (c *SiteCertificate) HasHadCertificate() bool {
	return c != nil && (c.Number != 0 || c.Chain != "")
}

// ClearFailures removes the delay and the reason that failed orders have left.
func (c *SiteCertificate) ClearFailures() {
	c.Failures = 0
	c.RetryAt = time.Time{}
	c.FailedAt = time.Time{}
	c.Reason = ""
	c.IsRateLimited = false
	c.Rehearsed = false
}

// IsRenewalRequested reports whether an operator has requested that the current certificate be replaced.
func (c *SiteCertificate) IsRenewalRequested() bool {
	return c.Number != 0 && c.RenewNumber == c.Number
}

// SiteRevocation is a request to revoke a certificate whose key has leaked. The other fields are copied from its SiteCertificate.
type SiteRevocation struct {
	Requested time.Time `json:"requested"`
	Directory string    `json:"directory"`
	Chain     string    `json:"chain"`
	Key       []byte    `json:"key"`
	Ends      time.Time `json:"ends"`
}

// CertificateFile is a certificate of haproxy.certificate that a node serves.
type CertificateFile struct {
	Path   string    `json:"path"`
	Names  []string  `json:"names,omitempty"`
	Issuer string    `json:"issuer,omitempty"`
	Starts time.Time `json:"starts,omitzero"`
	Ends   time.Time `json:"ends,omitzero"`
	// LacksIssuer is true if the file does not contain the certificate that signed it.
	LacksIssuer bool `json:"lacks_issuer,omitempty"`
}

// CertificateOrder is an order at an authority. Whoever leads can go on with it.
type CertificateOrder struct {
	Directory string    `json:"directory"`
	URL       string    `json:"url,omitempty"` // empty: it is about to be made
	Key       []byte    `json:"key"`           // of the certificate, encrypted
	Began     time.Time `json:"began"`
	ByDNS     bool      `json:"by_dns,omitempty"` // DNS-01, which wildcards use regardless
}

// ChallengeRecord is a TXT record of a domain in the account.
type ChallengeRecord struct {
	Domain string `json:"domain"`
	Name   string `json:"name"`
	Data   string `json:"data"`
	ID     int64  `json:"id,omitempty"` // the cloud's; zero while it is not known whether the record exists
}

// MaxCertificateErrors bounds Node.CertificateErrors, which has the keys that sort first.
const MaxCertificateErrors = 20

// FallbackKey is the key in Node.CertificateErrors by which a node says that it serves a name with the self-signed fallback while the store
// has no valid certificate for it. It is not the name itself, which leaders of earlier versions would report as a node's fault, and it
// sorts after all names, so that a bounded report drops it first.
func FallbackKey(name string) string { return "~" + name }

// Covers says whether a certificate of the name is good for a host, both in lower case. A star stands for one label.
func (c *SiteCertificate) Covers(host string) bool { return CoversHost(c.Name, host) }

// WildcardOf returns the wildcard that would cover a host in a certificate, or "" if none can. A wildcard stands for exactly one label,
// unlike that of a route. The host must be canonical: see CanonicalHost.
func WildcardOf(host string) string {
	label, parent, hasParent := strings.Cut(host, ".")
	if !hasParent || label == "*" {
		return ""
	}
	return "*." + parent
}

// CoversHost says whether a certificate for a name is good for a host.
func CoversHost(name, host string) bool {
	if name == host {
		return true
	}
	isWildcard := strings.HasPrefix(name, "*.") && name != "*."
	return isWildcard && CoveringName([]string{name}, host) != ""
}

// SiteNames returns the names that are to have a certificate, sorted: those that the settings list, or the hosts of all pools. Those
// that a name with a star covers are among them, as are those of custom certificates.
func (s *State) SiteNames() []string {
	return slices.DeleteFunc(s.configuredSiteNames(), func(name string) bool { return s.skipReason(name) != "" })
}

func (s *State) configuredSiteNames() []string {
	if s.Settings == nil || s.Settings.Ingress.HTTPS == nil {
		return nil
	}
	https := s.Settings.Ingress.HTTPS
	names := lists.Map(https.Names, CanonicalHost)
	if len(names) == 0 && !https.CustomOnly {
		for p := range s.Pools.Values() {
			for _, host := range p.Backend.ClientHosts() {
				if strings.Contains(host, ".") { // no authority issues for localhost
					names = append(names, CanonicalHost(host))
				}
			}
		}
	}
	for _, name := range https.DNSChallenge {
		names = append(names, CanonicalHost(name))
	}
	names = append(names, s.CustomNames()...)
	names = slices.DeleteFunc(names, func(name string) bool { return name == "*" })
	return lists.Set(names)
}

// CoveringName returns the name with a star, among names, whose certificate is good for another of them; empty if there is none. The names
// are sorted.
func CoveringName(names []string, name string) string {
	wildcard := WildcardOf(name)
	if wildcard == "" || strings.HasPrefix(name, "*") { // nor is a partial wildcard covered, such as *a.example.com
		return ""
	}
	if _, isThere := slices.BinarySearch(names, wildcard); isThere {
		return wildcard
	}
	return ""
}

func (*ACMEAccount) place() (folder, name string)       { return acmeKey, "" }
func (c *SiteCertificate) place() (folder, name string) { return siteCertificateFolder, c.Name }

func (a *ACMEAccount) header() (*Revision, *unknown)     { return &a.Mod, &a.unknown }
func (c *SiteCertificate) header() (*Revision, *unknown) { return &c.Mod, &c.unknown }

func (a *ACMEAccount) check() error {
	if len(a.Secret) == 0 || len(a.Key) == 0 || a.Thumbprint == "" {
		return errors.New("no secret, no key or no thumbprint")
	}
	return nil
}

func (c *SiteCertificate) check() error {
	if fix := checkHost(c.Name); fix != "" {
		return errors.New(c.Name + " " + fix)
	}
	return nil
}
