package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// dnsRecord is an A or AAAA record that the cluster owns.
type dnsRecord struct {
	FQDN    string     `json:"fqdn"`
	Domain  string     `json:"domain"`
	ID      int64      `json:"id"`
	Address netip.Addr `json:"address"`
}

func (d dnsRecord) String() string { return d.FQDN + " (" + d.Address.String() + ")" }

// ownedRecords returns the DNS records of a cluster, including those of names that have left ingress.dns. s may be nil.
func ownedRecords(s *pb.GetStatusResponse) (owned []dnsRecord) {
	domains := map[string]string{}
	for _, name := range s.GetSettings().GetIngress().GetDns() {
		domains[inventory.DNSName{Domain: name.GetDomain(), Name: name.GetName()}.FQDN()] = name.GetDomain()
	}
	for _, m := range s.GetDnsRecords() {
		address, _ := netip.ParseAddr(m.GetAddress())
		owned = append(owned, dnsRecord{FQDN: m.GetFqdn(), Domain: domains[m.GetFqdn()], ID: m.GetId(), Address: address})
	}

	for _, c := range s.GetConditions() {
		if c.GetType() != string(condition.DNSAbandoned) {
			continue
		}
		values := c.GetParameters()
		id, _ := strconv.ParseInt(values[condition.ParameterRecordID], 10, 64)
		address, _ := netip.ParseAddr(values[inventory.ParameterAddress])
		owned = append(owned, dnsRecord{
			FQDN: values[condition.ParameterHost], Domain: values[condition.ParameterDomain], ID: id, Address: address,
		})
	}
	return owned
}

// addRecords plans to delete the cluster's DNS records that point at its load balancers, and notes the others. s may be nil.
func (r *remains) addRecords(s *pb.GetStatusResponse) {
	if s == nil {
		return
	}
	kept := map[string][]string{}
	for _, record := range ownedRecords(s) {
		isIdentified := record.ID != 0 && record.Domain != ""
		isReleased := slices.ContainsFunc(r.machines, func(d cloud.Droplet) bool {
			return d.PublicIPv4 == record.Address || d.PublicIPv6 == record.Address
		})
		switch {
		case slices.Contains(r.records, record):
		case isIdentified && isReleased:
			r.records = append(r.records, record)
		default:
			kept[record.FQDN] = append(kept[record.FQDN], record.Address.String())
		}
	}

	r.keptRecords = nil
	for name, addresses := range lists.ByKey(kept) {
		r.keptRecords = append(r.keptRecords, name+" ("+strings.Join(addresses, ", ")+")")
	}
}

// deleteRecords deletes the planned DNS records. A token that may not do so leaves them, with a warning.
func (u *undoer) deleteRecords(ctx context.Context, r *remains) error {
	const place = "DNS"
	for _, record := range r.records {
		u.steps.Set(place, "removing "+record.String())
		switch err := u.deleteRecord(ctx, record); {
		case cloud.IsRefused(err, http.StatusForbidden):
			u.steps.Failed(place, explain(err))
			r.others = append(r.others, fmt.Sprintf("DNS record %s: another customer may get its address, so run "+
				"`doctl compute domain records delete %s %d`", record, record.Domain, record.ID))
		case err != nil:
			u.steps.Failed(place, explain(err))
			return err
		default:
			u.steps.Done(place, "removed")
		}
	}
	return nil
}

// deleteRecord deletes a record, unless it has been given another name or address.
func (u *undoer) deleteRecord(ctx context.Context, record dnsRecord) error {
	name := cmp.Or(strings.TrimSuffix(strings.TrimSuffix(record.FQDN, record.Domain), "."), "@")
	isListed := func() (bool, error) {
		all, err := reread(ctx, u.invocation, func(ctx context.Context) ([]cloud.DNSRecord, error) {
			return u.account.Records(ctx, record.Domain, name)
		})
		if errors.Is(err, cloud.ErrNotFound) { // the domain is gone
			return false, nil
		}
		return slices.ContainsFunc(all, func(x cloud.DNSRecord) bool {
			address, _ := netip.ParseAddr(x.Data)
			return x.ID == record.ID && address == record.Address
		}), err
	}

	if exists, err := isListed(); !exists {
		return err
	}
	return u.remove(ctx, func() error { return u.account.DeleteRecord(ctx, record.Domain, record.ID) }, isListed)
}
