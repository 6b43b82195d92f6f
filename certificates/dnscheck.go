package certificates

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// A wildcard DNS record applies only to names that do not exist, and a name exists as soon as there is a record below it (RFC 4592).
// So the challenge record _acme-challenge.shop takes away the address that shop gets from the record *.

// zoneLister is a cloud.TextRecords that can also list a whole domain.
type zoneLister interface {
	AllRecords(ctx context.Context, domain string) ([]cloud.DNSRecord, error)
}

// dnsVerdict says how a name that is configured for DNS-01 may be validated.
type dnsVerdict int

const (
	dnsAllowed   dnsVerdict = iota
	dnsUnchecked            // only the domain's existence was checked, which is not enough for an order
	dnsReplaced             // the challenge record would hide the name, and HTTP-01 is used instead
	dnsBlocked              // the challenge record would hide the name, and the order waits
)

// checkDNS checks a name that is configured for DNS-01. record may be nil.
func (c *controller) checkDNS(ctx context.Context, q Call, question Question, record *inventory.SiteCertificate) (location, error) {
	zone, err := c.zoneOf(ctx, q.Name)
	if refused, ok := errors.AsType[*cloud.RefusedError](err); ok {
		return location{problem: errors.New("cannot read its domain at DigitalOcean: " + refused.Message)}, nil
	}
	if errors.Is(err, errNoZone) {
		return location{problem: err}, nil
	}
	if err != nil {
		return location{}, err
	}

	lister, canList := c.Texts.(zoneLister)
	host := strings.TrimPrefix(q.Name, "*.")
	if !canList || host == zone {
		return location{}, nil
	}
	if q.isRoutine {
		return location{dns: dnsUnchecked}, nil
	}

	records, err := lister.AllRecords(ctx, zone)
	if err != nil && !record.HasHadCertificate() {
		return location{}, err
	}
	if hidden := checkWildcardRecord(host, zone, records); hidden != nil {
		return c.avoidChallengeRecord(ctx, question, record, hidden), nil
	}
	return location{}, nil
}

// avoidChallengeRecord decides about a name that its challenge record would hide. A renewal is never blocked, because an expired
// certificate does more harm: it gets aliases instead.
func (c *controller) avoidChallengeRecord(ctx context.Context, q Question, record *inventory.SiteCertificate, hidden error) location {
	isRenewal := record.HasHadCertificate()
	if isRenewal && record.Failures > 0 {
		return location{} // the CA may be unable to reach port 80
	}
	if !strings.HasPrefix(q.Name, "*.") && c.Locator.Locate(ctx, q) == nil {
		return location{dns: dnsReplaced}
	}
	if isRenewal {
		return location{}
	}
	return location{problem: hidden, dns: dnsBlocked}
}

// checkWildcardRecord returns an error if a host within a zone resolves only through a wildcard record.
func checkWildcardRecord(host, zone string, records []cloud.DNSRecord) error {
	parent := wildcardParent(host, zone, records)
	if parent == "" {
		return nil
	}
	return fmt.Errorf("during the DNS-01 challenge, the DNS records of *.%s would stop applying to these names: %s",
		parent, strings.Join(namesBetween(host, parent), ", "))
}

// wildcardParent returns the domain through whose wildcard record a host resolves, or "" if there is none.
func wildcardParent(host, zone string, records []cloud.DNSRecord) string {
	exists, resolves := map[string]bool{zone: true}, map[string]bool{}
	for _, r := range records {
		name := strings.ToLower(r.Name) + "." + zone
		if isChallenge(r) || isAlias(r) {
			continue // it is temporary
		}
		for _, ancestor := range zonesOf(name) {
			exists[ancestor] = true
		}
		if slices.Contains([]string{"A", "AAAA", "CNAME"}, r.Type) {
			resolves[name] = true
		}
	}

	ancestors := zonesOf(host)
	closest := slices.IndexFunc(ancestors, func(name string) bool { return exists[name] })
	if closest <= 0 || !resolves["*."+ancestors[closest]] {
		return ""
	}
	return ancestors[closest]
}

// namesBetween returns a host and its ancestors below parent, each with its wildcard.
func namesBetween(host, parent string) (names []string) {
	for _, name := range zonesOf(host) {
		if strings.HasSuffix(name, "."+parent) {
			names = append(names, name, "*."+name)
		}
	}
	return names
}
