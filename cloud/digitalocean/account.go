package digitalocean

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// Account manages what a cluster's load balancers are made of: droplets that are in no pool, their tag, firewall and SSH key, and
// reserved IPs. It belongs to no cluster, since it is there before one. Every method sends each of its requests once.
type Account struct{ c *Client }

// NewAccount returns an Account. It sends nothing. Of the options, Cluster and UserData do not count.
func NewAccount(o Options) (*Account, error) {
	o.Cluster = "none" // every other method of a Client that needs it is out of reach
	c, err := New(o)
	if err != nil {
		return nil, err
	}
	return &Account{c}, nil
}

// Sizes returns what is known of all sizes.
func (a *Account) Sizes(ctx context.Context) (inventory.Sizes, error) { return a.c.Sizes(ctx) }

// CheckTemplate returns why no droplet could be made from a template; see Client.CheckTemplate.
func (a *Account) CheckTemplate(ctx context.Context, t inventory.Template) ([]cloud.TemplateFault, error) {
	return a.c.CheckTemplate(ctx, t)
}

// Tagged returns every droplet with a tag, or an error. It may lag behind CreateDroplet and DeleteDroplet.
func (a *Account) Tagged(ctx context.Context, tag string) ([]cloud.Droplet, error) {
	read := entries[droplet](a.c, "v2/droplets", "droplets", url.Values{"tag_name": {tag}})
	answer, err := listAll(ctx, "droplets", false, read, func(e *entry[droplet]) int64 { return e.value.ID })
	if err != nil {
		return nil, err
	}
	all := make([]cloud.Droplet, len(answer))
	for i := range answer {
		if !slices.Contains(answer[i].value.Tags, tag) {
			return nil, fmt.Errorf("listing droplets: the answer has droplet %d, which lacks the tag %s", answer[i].value.ID, tag)
		}
		all[i] = a.c.dropletOf(&answer[i].value, answer[i].err)
	}
	return all, nil
}

// Droplet returns one droplet by id, and does not lag. Errors: cloud.ErrNotFound.
func (a *Account) Droplet(ctx context.Context, id int64) (cloud.Droplet, error) {
	return a.c.get(ctx, id)
}

// CreateDroplet creates one droplet from a template, with the template's tags alone. Errors are those of Client.Create.
func (a *Account) CreateDroplet(ctx context.Context, name string, t inventory.Template) (cloud.Droplet, error) {
	body, err := a.c.createRequest(cloud.CreateRequest{Names: []string{name}, Template: t})
	if err != nil {
		return cloud.Droplet{}, fmt.Errorf("creating droplet %s: %w", name, err)
	}
	body.Tags = t.Tags
	answer, err := a.c.do(ctx, http.MethodPost, "v2/droplets", body)
	if err != nil {
		return cloud.Droplet{}, a.c.explainRefusal(ctx, t, translate(err, false, "creating droplet %s", name))
	}
	var made []json.RawMessage
	if err := decode(answer["droplets"], &made); err == nil && len(made) == 1 {
		var g droplet
		if d := a.c.dropletOf(&g, decode(made[0], &g)); d.ID > 0 && d.Name == name {
			return d, nil
		}
	}
	return cloud.Droplet{}, fmt.Errorf("creating droplet %s: %w: the answer lacks it", name, cloud.ErrAmbiguous)
}

// DeleteDroplet deletes a droplet. cloud.ErrNotFound means that it is gone already.
func (a *Account) DeleteDroplet(ctx context.Context, id int64) error { return a.c.Delete(ctx, id) }

// CreateTag creates a tag. One that exists stays as it is.
func (a *Account) CreateTag(ctx context.Context, name string) error {
	_, _, err := a.c.api.Tags.Create(ctx, &godo.TagCreateRequest{Name: name})
	return translate(err, false, "creating tag %s", name)
}

// Tags returns how many resources have each of the account's tags.
func (a *Account) Tags(ctx context.Context) (map[string]int, error) {
	all, err := listAll(ctx, "tags", false, a.c.api.Tags.List, func(t *godo.Tag) string { return t.Name })
	if err != nil {
		return nil, err
	}
	counts := make(map[string]int, len(all))
	for _, t := range all {
		if t.Resources == nil {
			return nil, fmt.Errorf("listing tags: the answer does not say what has the tag %s", t.Name)
		}
		counts[t.Name] = t.Resources.Count
	}
	return counts, nil
}

// DeleteTag deletes a tag. cloud.ErrNotFound means that it is gone already.
func (a *Account) DeleteTag(ctx context.Context, name string) error {
	_, err := a.c.api.Tags.Delete(ctx, name)
	return translate(err, true, "deleting tag %s", name)
}

// SSHKeys returns the ids of the account's SSH keys by their fingerprints.
func (a *Account) SSHKeys(ctx context.Context) (map[string]string, error) { return a.c.SSHKeys(ctx) }

// AddSSHKey adds a public key, in the form of authorized_keys, to the account. One that the account has already is refused.
func (a *Account) AddSSHKey(ctx context.Context, name, key string) error {
	_, _, err := a.c.api.Keys.Create(ctx, &godo.KeyCreateRequest{Name: name, PublicKey: key})
	return translate(err, false, "adding SSH key %s", name)
}

// DeleteSSHKey deletes a key by its fingerprint. cloud.ErrNotFound means that it is gone already.
func (a *Account) DeleteSSHKey(ctx context.Context, fingerprint string) error {
	_, err := a.c.api.Keys.DeleteByFingerprint(ctx, fingerprint)
	return translate(err, true, "deleting SSH key %s", fingerprint)
}

// ReservedIPs returns the account's reserved IPs.
func (a *Account) ReservedIPs(ctx context.Context) ([]cloud.ReservedIP, error) {
	return a.c.ReservedIPs(ctx)
}

// Reserve reserves an IPv4 address and assigns it to a droplet, which must be active. A droplet that has one is refused, so that an
// attempt whose answer was lost can be repeated.
func (a *Account) Reserve(ctx context.Context, droplet int64) (netip.Addr, error) {
	made, _, err := a.c.api.ReservedIPs.Create(ctx, &godo.ReservedIPCreateRequest{DropletID: int(droplet)})
	if err != nil {
		return netip.Addr{}, asBusy(translate(err, false, "reserving an IP for droplet %d", droplet))
	}
	if made != nil {
		if address, err := netip.ParseAddr(made.IP); err == nil {
			return address, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("reserving an IP for droplet %d: %w: the answer lacks it", droplet, cloud.ErrAmbiguous)
}

// Release gives a reserved IPv4 address back. cloud.ErrNotFound means that the account does not have it.
func (a *Account) Release(ctx context.Context, address netip.Addr) error {
	_, err := a.c.api.ReservedIPs.Delete(ctx, address.String())
	return asBusy(translate(err, true, "releasing reserved IP %s", address))
}

// FirewallRule lets traffic of a protocol in.
type FirewallRule struct {
	Protocol string // tcp, udp or icmp
	Ports    string // such as 80 or 8000-9000; all for every port; empty for icmp
	// From are addresses and networks, FromTag droplets with a tag. One of the two is given.
	From    []string
	FromTag string
}

// Firewall is a firewall for the droplets with a tag. It lets all traffic out.
type Firewall struct {
	ID    string // DigitalOcean's
	Name  string
	Tag   string
	Rules []FirewallRule
}

// Firewalls returns the account's firewalls. Of one that somebody else made, what a Firewall cannot say is left out.
func (a *Account) Firewalls(ctx context.Context) ([]Firewall, error) {
	answer, err := listAll(ctx, "firewalls", false, a.c.api.Firewalls.List, func(f *godo.Firewall) string { return f.ID })
	if err != nil {
		return nil, err
	}
	all := make([]Firewall, len(answer))
	for i, f := range answer {
		all[i] = Firewall{ID: f.ID, Name: f.Name}
		if len(f.Tags) == 1 {
			all[i].Tag = f.Tags[0]
		}
		for _, r := range f.InboundRules {
			rule := FirewallRule{Protocol: r.Protocol, Ports: r.PortRange}
			if rule.Ports == "0" { // how the API shows every port
				rule.Ports = allPorts
			}
			if r.Protocol == icmp {
				rule.Ports = ""
			}
			if r.Sources != nil {
				rule.From = r.Sources.Addresses
				if len(r.Sources.Tags) == 1 {
					rule.FromTag = r.Sources.Tags[0]
				}
			}
			all[i].Rules = append(all[i].Rules, rule)
		}
	}
	return all, nil
}

const (
	icmp     = "icmp"
	allPorts = "all"
	noPorts  = "0" // what the API wants for a protocol without ports
)

// SetFirewall creates a firewall, or with an ID replaces all that it says. The tag must exist. A name that another firewall has is
// refused.
func (a *Account) SetFirewall(ctx context.Context, f Firewall) error {
	everywhere := &godo.Destinations{Addresses: []string{"0.0.0.0/0", "::/0"}}
	request := &godo.FirewallRequest{Name: f.Name, Tags: []string{f.Tag}, OutboundRules: []godo.OutboundRule{
		{Protocol: "tcp", PortRange: allPorts, Destinations: everywhere},
		{Protocol: "udp", PortRange: allPorts, Destinations: everywhere},
		{Protocol: icmp, PortRange: noPorts, Destinations: everywhere},
	}}
	for _, r := range f.Rules {
		sources := &godo.Sources{Addresses: r.From}
		if r.FromTag != "" {
			sources.Tags = []string{r.FromTag}
		}
		ports := r.Ports
		if r.Protocol == icmp {
			ports = noPorts
		}
		request.InboundRules = append(request.InboundRules, godo.InboundRule{Protocol: r.Protocol, PortRange: ports, Sources: sources})
	}
	if f.ID != "" {
		_, _, err := a.c.api.Firewalls.Update(ctx, f.ID, request)
		return translate(err, true, "changing firewall %s", f.Name)
	}
	_, _, err := a.c.api.Firewalls.Create(ctx, request)
	return translate(err, false, "creating firewall %s", f.Name)
}

// DeleteFirewall deletes a firewall by its ID. cloud.ErrNotFound means that it is gone already.
func (a *Account) DeleteFirewall(ctx context.Context, id string) error {
	_, err := a.c.api.Firewalls.Delete(ctx, id)
	return translate(err, true, "deleting firewall %s", id)
}

// IsRefused reports whether DigitalOcean refused a call with a status, such as 409.
func IsRefused(err error, status int) bool {
	refused, ok := errors.AsType[*cloud.RefusedError](err)
	return ok && refused.Status == status
}

// ClusterTag returns the tag that the droplets of a cluster's pools have.
func ClusterTag(uid string) string { return clusterTag(uid) }

// IsPoolTag reports whether a tag says to which pool a droplet belongs.
func IsPoolTag(tag string) bool { return hasPrefixFold(tag, poolPrefix) }

// launchOperations are the requests that an Account sends and a Client does not.
var launchOperations = []operation{
	{method: http.MethodGet, path: "/v2/firewalls", scopes: []string{"firewall:read"}},
	{method: http.MethodPost, path: "/v2/firewalls", scopes: []string{"firewall:create"}},
	{method: http.MethodPut, path: "/v2/firewalls/{firewall_id}", scopes: []string{"firewall:update"}},
	{method: http.MethodDelete, path: "/v2/firewalls/{firewall_id}", scopes: []string{"firewall:delete"}},
	{method: http.MethodPost, path: "/v2/account/keys", scopes: []string{"ssh_key:create"}},
	{method: http.MethodDelete, path: "/v2/account/keys/{ssh_key_identifier}", scopes: []string{"ssh_key:delete"}},
	{method: http.MethodPost, path: "/v2/reserved_ips", scopes: []string{"reserved_ip:create"}},
	{method: http.MethodDelete, path: "/v2/reserved_ips/{reserved_ip}", scopes: []string{"reserved_ip:delete"}},
}

// LaunchScopes returns the scopes that an Account needs beside LeastScopes, sorted.
func LaunchScopes() []string {
	var all []string
	for _, o := range launchOperations {
		all = append(all, o.scopes...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
