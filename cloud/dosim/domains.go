package dosim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// dnsAPI serves domains and their records.
type dnsAPI struct{ *account }

func (s dnsAPI) routes(api register) {
	api("GET", "/v2/domains", s.listDomains)
	api("POST", "/v2/domains", s.createDomain)
	api("GET", "/v2/domains/{domain_name}", withResource(s.domain, s.getDomain))
	api("DELETE", "/v2/domains/{domain_name}", withResource(s.domain, s.deleteDomain))
	api("GET", "/v2/domains/{domain_name}/records", withResource(s.domain, s.listRecords))
	api("POST", "/v2/domains/{domain_name}/records", withResource(s.domain, s.createRecord))
	api("GET", "/v2/domains/{domain_name}/records/{domain_record_id}", s.getRecord)
	api("PUT", "/v2/domains/{domain_name}/records/{domain_record_id}", s.updateRecord)
	api("PATCH", "/v2/domains/{domain_name}/records/{domain_record_id}", s.updateRecord)
	api("DELETE", "/v2/domains/{domain_name}/records/{domain_record_id}", s.deleteRecord)
}

const defaultTTL = 1800

var domainName = lazyregexp.New(`^([a-zA-Z0-9_]([a-zA-Z0-9_-]*[a-zA-Z0-9_])?\.)+[a-zA-Z][a-zA-Z0-9-]*$`)

// domain is a DNS zone. Nothing answers DNS for it.
type domain struct {
	Name    string
	TTL     int
	Records []*record
}

type domainBody struct {
	Name     string `json:"name"`
	TTL      int    `json:"ttl"`
	ZoneFile string `json:"zone_file"`
}

func (d *domain) body() domainBody {
	var zone strings.Builder
	fmt.Fprintf(&zone, "$ORIGIN %s.\n$TTL %d\n", d.Name, d.TTL)
	for _, r := range d.Records {
		fmt.Fprintf(&zone, "%s %d IN %s %s\n", r.Name, r.TTL, r.Type, r.Data)
	}
	return domainBody{Name: d.Name, TTL: d.TTL, ZoneFile: zone.String()}
}

func (s dnsAPI) domain(r *request) *domain {
	for _, d := range s.state.Domains {
		if strings.EqualFold(d.Name, r.http.PathValue("domain_name")) {
			return d
		}
	}
	return nil
}

func (s dnsAPI) listDomains(r *request) answer {
	return pageOf(r, "domains", s.state.Domains, (*domain).body)
}

// createDomain makes the zone with DigitalOcean's name servers, and an A
// record when an address is given.
func (s dnsAPI) createDomain(r *request) answer {
	var body struct {
		Name string
		IP   string `json:"ip_address"`
	}
	if err := r.decode(&body); err != nil {
		return undecodable(err)
	}
	if !domainName.MatchString(body.Name) {
		return unprocessable("Name Invalid domain name.")
	}
	if slices.ContainsFunc(s.state.Domains, func(d *domain) bool { return strings.EqualFold(d.Name, body.Name) }) {
		return unprocessable(fmt.Sprintf("Domain '%s': name already exists", body.Name))
	}
	d := &domain{Name: body.Name, TTL: defaultTTL}
	s.addRecord(d, record{Type: "SOA", Name: "@", Data: "1800", TTL: defaultTTL})
	for _, ns := range []string{"ns1", "ns2", "ns3"} {
		s.addRecord(d, record{Type: "NS", Name: "@", Data: ns + ".digitalocean.com", TTL: defaultTTL})
	}
	if body.IP != "" {
		s.addRecord(d, record{Type: "A", Name: "@", Data: body.IP, TTL: defaultTTL})
	}
	s.state.Domains = append(s.state.Domains, d)
	return created(map[string]any{"domain": map[string]any{"name": d.Name, "ttl": d.TTL, "zone_file": nil}})
}

func (s dnsAPI) getDomain(_ *request, d *domain) answer {
	return ok(map[string]any{"domain": d.body()})
}

func (s dnsAPI) deleteDomain(_ *request, d *domain) answer {
	deleteFrom(&s.state.Domains, d)
	return noContent
}
