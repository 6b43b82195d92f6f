// Package hostcert decides which TLS certificate each host gets. Commands print the Changes between two states, the leader reports the
// Problems of one, and nodes leave out its HeldRedirects. All of it is pure.
package hostcert

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Table has the hosts and certificates of a state at one time.
type Table struct {
	st    *inventory.State
	now   time.Time
	https *inventory.HTTPS // nil if HTTPS is off

	names   []string          // the state's SiteNames
	listed  []string          // in ingress.https, sorted
	pools   map[string]string // the first pool of each routed host
	targets map[string]string // where redirect_hosts sends each host
	files   []inventory.CertificateFile
}

// New reads a state's Settings, Pools, SiteCertificates, Nodes and Members.
func New(st *inventory.State, now time.Time) *Table {
	t := &Table{st: st, now: now, names: st.SiteNames(), pools: map[string]string{}, targets: redirectTargets(st)}
	if st.Settings != nil && st.Settings.Ingress.HTTPS != nil {
		t.https = st.Settings.Ingress.HTTPS
		t.listed = lists.Set(lists.Map(slices.Concat(t.https.Names, t.https.DNSChallenge), inventory.CanonicalHost))
	}
	for _, pool := range slices.Sorted(st.Pools.Keys()) {
		for _, host := range lists.Map(st.Pools.Get(pool).Backend.ClientHosts(), inventory.CanonicalHost) {
			t.pools[host] = cmp.Or(t.pools[host], pool)
		}
	}
	for _, node := range slices.Sorted(st.Nodes.Keys()) {
		t.files = append(t.files, st.Nodes.Get(node).CertificateFiles...)
	}
	return t
}

// Kind says where a certificate comes from.
type Kind int

// The kinds.
const (
	None      Kind = iota
	Automatic      // ordered from the CA
	Custom         // added with `doproxy https add`
	File           // haproxy.certificate
)

// Source identifies a certificate across its automatic renewals.
type Source struct {
	Kind Kind
	// Name is the host or wildcard of the certificate's record, or the path of its file.
	Name string
	// Chain is set for a custom certificate.
	Chain string
}

// Certificate is what the clients of a host get.
type Certificate struct {
	// Current is served now. Without one, clients get the default certificate.
	Current Source
	// IsValid says that there is a current certificate, and that it has not expired.
	IsValid bool
	// Planned is served once all orders and removals are done.
	Planned Source
}

// Of returns the certificate of a canonical host. A valid certificate beats an expired one. Then a file beats the cluster's
// certificates, and an exact name beats a wildcard.
func (t *Table) Of(host string) Certificate {
	if f := FileOf(t.files, host, t.now); f != nil && !t.now.After(f.Ends) {
		file := Source{Kind: File, Name: f.Path}
		return Certificate{Current: file, IsValid: true, Planned: file}
	}
	return t.OfCluster(host)
}

// OfCluster is Of for a node without certificate files.
func (t *Table) OfCluster(host string) Certificate {
	if t.https == nil {
		return Certificate{}
	}

	c := Certificate{Planned: t.plannedSource(host)}
	for _, r := range recordsOf(t.st, host) {
		if r.IsValid(t.now) {
			return Certificate{Current: sourceOf(r), IsValid: true, Planned: c.Planned}
		}
		c.Current = cmp.Or(c.Current, sourceOf(r))
	}
	return c
}

func (t *Table) plannedSource(host string) Source {
	for _, name := range []string{host, Wildcard(host)} {
		if r := t.st.SiteCertificates.Get(name); r.IsCustom() && r.IsValid(t.now) {
			return sourceOf(r)
		}
		if t.IsOrdered(name) {
			return Source{Kind: Automatic, Name: name}
		}
	}
	return Source{}
}

// IsOrdered reports whether the CA issues and renews a certificate for exactly this name. A name below a wildcard needs none, but a
// listed name keeps the one that it has: its clients may not trust the wildcard.
func (t *Table) IsOrdered(name string) bool {
	r := t.st.SiteCertificates.Get(name)
	if !t.IsConfigured(name) || r.IsCustom() {
		return false
	}
	if !t.IsConfigured(Wildcard(name)) {
		return true
	}
	hasAutomatic := r.IsValid(t.now) && sourceOf(r).Kind == Automatic
	return hasAutomatic && r.Unwanted.IsZero() && contains(t.listed, name)
}

// IsConfigured reports whether a name is one of the state's SiteNames.
func (t *Table) IsConfigured(name string) bool { return contains(t.names, name) }

// Pool returns the first pool that names a host, or "" if none does.
func (t *Table) Pool(host string) string { return t.pools[host] }

// IsServed reports whether all load balancers have a valid certificate of the cluster for a host, so that clients may be sent there.
func IsServed(st *inventory.State, host string) bool {
	return slices.ContainsFunc(recordsOf(st, host), func(r *inventory.SiteCertificate) bool { return r.IsServed })
}

// FileOf returns the file that is served for a host, or nil.
func FileOf(files []inventory.CertificateFile, host string, now time.Time) (expired *inventory.CertificateFile) {
	for _, name := range []string{host, Wildcard(host)} {
		for i := range files {
			if !slices.Contains(files[i].Names, name) {
				continue
			}
			if !now.After(files[i].Ends) {
				return &files[i]
			}
			expired = cmp.Or(expired, &files[i])
		}
	}
	return expired
}

// Wildcard returns the wildcard that would cover a host, or "" if none can.
func Wildcard(host string) string { return inventory.WildcardOf(host) }

// recordsOf returns a host's own record and then that of its wildcard, as far as they exist.
func recordsOf(st *inventory.State, host string) (all []*inventory.SiteCertificate) {
	for _, name := range []string{host, Wildcard(host)} {
		if r := st.SiteCertificates.Get(name); r != nil {
			all = append(all, r)
		}
	}
	return all
}

func sourceOf(r *inventory.SiteCertificate) Source {
	switch {
	case r.Chain == "":
		return Source{}
	case r.Custom, inventory.IsCustomDirectory(r.Directory):
		return Source{Kind: Custom, Name: r.Name, Chain: r.Chain}
	}
	return Source{Kind: Automatic, Name: r.Name}
}

func contains(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}
