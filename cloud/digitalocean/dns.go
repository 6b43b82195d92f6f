package digitalocean

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
)

// Records returns the A and AAAA records of a name. The API filters by name; its answer
// is filtered again.
func (c *Client) Records(ctx context.Context, domain, name string) ([]cloud.DNSRecord, error) {
	return c.recordsOf(ctx, domain, name, "A", "AAAA")
}

// Texts returns the TXT records of a name.
func (c *Client) Texts(ctx context.Context, domain, name string) ([]cloud.DNSRecord, error) {
	return c.recordsOf(ctx, domain, name, "TXT")
}

func (c *Client) recordsOf(ctx context.Context, domain, name string, types ...string) ([]cloud.DNSRecord, error) {
	isWanted := func(r cloud.DNSRecord) bool { return slices.Contains(types, r.Type) && strings.EqualFold(r.Name, name) }
	return c.listRecords(ctx, domain, url.Values{"name": {fullName(domain, name)}}, isWanted)
}

// AllRecords returns the records of a domain, of every name and type, or an error, never a part.
func (c *Client) AllRecords(ctx context.Context, domain string) ([]cloud.DNSRecord, error) {
	return c.listRecords(ctx, domain, nil, func(cloud.DNSRecord) bool { return true })
}

func (c *Client) listRecords(ctx context.Context, domain string, q url.Values, keep func(cloud.DNSRecord) bool) ([]cloud.DNSRecord, error) {
	if err := checkDomain("listing records", domain); err != nil {
		return nil, err
	}
	subject := cmp.Or(q.Get("name"), domain)
	read := entries[dnsRecord](c, "v2/domains/"+domain+"/records", "domain_records", q)
	answer, err := listAll(ctx, "records of "+subject, true, read, func(r *entry[dnsRecord]) int64 { return r.value.ID })
	if err != nil {
		return nil, err
	}
	var all []cloud.DNSRecord
	for _, r := range answer {
		record, err := r.value.toCloud(r.err)
		if err != nil {
			return nil, fmt.Errorf("listing records of %s: %w", subject, err)
		}
		if keep(record) {
			all = append(all, record)
		}
	}
	return all, nil
}

// dnsRecord is a record in the API's form.
type dnsRecord struct {
	ID         int64
	Type, Name string
	Data       *string
	TTL        int
}

// toCloud converts a record. One that lacks a member is an error: without its name or
// address it would seem to be missing, and would be created again.
func (r dnsRecord) toCloud(wrong error) (cloud.DNSRecord, error) {
	if wrong == nil && (r.ID <= 0 || r.Type == "" || r.Name == "" || r.Data == nil || r.TTL < 0) {
		wrong = errors.New("its id, type, name or data is missing")
	}
	if wrong != nil {
		return cloud.DNSRecord{}, fmt.Errorf("record %d in the response cannot be read: %w", r.ID, wrong)
	}
	return cloud.DNSRecord{ID: r.ID, Type: r.Type, Name: r.Name, Data: *r.Data, TTL: r.TTL}, nil
}

// CreateRecord creates a record, even if an equal one exists.
func (c *Client) CreateRecord(ctx context.Context, domain string, r cloud.DNSRecord) (cloud.DNSRecord, error) {
	if err := checkDomain("creating a record", domain); err != nil {
		return cloud.DNSRecord{}, err
	}
	what := fmt.Sprintf("creating record %s %s %s", fullName(domain, r.Name), r.Type, r.Data)
	req := &godo.DomainRecordEditRequest{Type: r.Type, Name: r.Name, Data: r.Data, TTL: r.TTL}
	answer, _, err := c.api.Domains.CreateRecord(ctx, domain, req)
	if err != nil {
		return cloud.DNSRecord{}, translate(err, true, "%s", what)
	}
	if answer == nil || answer.ID <= 0 {
		return cloud.DNSRecord{}, fmt.Errorf("%s: %w: its id is missing from the response", what, cloud.ErrAmbiguous)
	}
	r.ID = int64(answer.ID) // the rest is as requested
	c.newRecords.add(r.ID)
	return r, nil
}

// SetTTL changes a record's TTL to r.TTL. Name and Data are not sent, so that changes that
// somebody else made to them stay.
func (c *Client) SetTTL(ctx context.Context, domain string, r cloud.DNSRecord) error {
	if err := checkRecord("changing a record", domain, r.ID); err != nil {
		return err
	}
	_, _, err := c.api.Domains.EditRecord(ctx, domain, int(r.ID), &godo.DomainRecordEditRequest{Type: r.Type, TTL: r.TTL})
	return c.newRecords.resolve(r.ID, translate(err, true, "changing record %d of %s", r.ID, domain))
}

// DeleteRecord deletes a record. Its id must come from Records or CreateRecord, because
// neither name nor type is checked.
func (c *Client) DeleteRecord(ctx context.Context, domain string, id int64) error {
	if err := checkRecord("deleting a record", domain, id); err != nil {
		return err
	}
	_, err := c.api.Domains.DeleteRecord(ctx, domain, int(id))
	return c.newRecords.resolve(id, translate(err, true, "deleting record %d of %s", id, domain))
}

// checkDomain refuses a domain that would change the path of the request.
func checkDomain(what, domain string) error {
	if domain == "" || domain == "." || domain == ".." || strings.ContainsAny(domain, "/?#% ") {
		return fmt.Errorf("%s: %w", what, invalidRequest("domain %q is not a domain name, such as example.com", domain))
	}
	return nil
}

func checkRecord(what, domain string, id int64) error {
	if id <= 0 {
		return fmt.Errorf("%s of %s: %w", what, domain, invalidRequest("%d is not a valid record id", id))
	}
	return checkDomain(what, domain)
}

func fullName(domain, name string) string {
	if name == "@" {
		return domain
	}
	return name + "." + domain
}
