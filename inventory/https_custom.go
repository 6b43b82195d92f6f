package inventory

import (
	"slices"
	"strings"
	"time"
)

// A custom certificate is one that an operator added. It has a record for each of its names. Instead of an ACME directory, its Directory
// holds the time when it was added, so that copies on nodes and in backups keep both their kind and their order.
const (
	customPrefix = "custom:"
	customLayout = customPrefix + "2006-01-02T15:04:05.000Z" // sorts as text
)

// IsCustomDirectory reports whether a Directory is that of a custom certificate.
func IsCustomDirectory(directory string) bool { return strings.HasPrefix(directory, customPrefix) }

// NextCustomDirectory returns the Directory of a certificate that is added now. It is later than all stored ones, even if clocks differ.
func (s *State) NextCustomDirectory(now time.Time) string {
	next := now.UTC().Format(customLayout)
	for c := range s.SiteCertificates.Values() {
		if added, err := time.Parse(customLayout, c.Directory); err == nil {
			next = max(next, added.Add(time.Millisecond).Format(customLayout))
		}
	}
	return next
}

// CustomNames returns the names that have a custom certificate, sorted.
func (s *State) CustomNames() (names []string) {
	for name, c := range s.SiteCertificates.All() {
		if c.Custom {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// IsCustom reports whether the record, which may be nil, is exempt from ACME.
func (c *SiteCertificate) IsCustom() bool { return c != nil && c.Custom }

// IsTombstone reports whether the record, which may be nil, tells nodes to delete their copy. They would restore a missing record.
func (c *SiteCertificate) IsTombstone() bool {
	return c != nil && !c.Custom && c.Chain == "" && IsCustomDirectory(c.Directory)
}

// Tombstone returns the record without its certificate. directory is that of the custom certificate that was removed, or replaces it.
func (c *SiteCertificate) Tombstone(directory string, number int64, now time.Time) *SiteCertificate {
	return &SiteCertificate{Name: c.Name, Directory: directory, Number: number, Unwanted: now, Hosts: c.Hosts,
		Record: c.Record, Orders: c.Orders, Revocations: c.Revocations, Mod: c.Mod, unknown: c.unknown}
}
