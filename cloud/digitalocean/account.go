package digitalocean

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// Account manages what a cluster's load balancers are made of: droplets that are in no pool, their tag, firewall and SSH key, and
// reserved IPs. It belongs to no cluster, since it is there before one. Every method sends each of its requests once,
// except as Options.WaitThrottled says.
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

// Account returns the Account that shares the client's token and budget.
func (c *Client) Account() *Account { return &Account{c} }

// Sizes returns what is known of all sizes.
func (a *Account) Sizes(ctx context.Context) (inventory.Sizes, error) { return a.c.Sizes(ctx) }

// CheckTemplate returns why no droplet could be made from a template; see Client.CheckTemplate.
func (a *Account) CheckTemplate(ctx context.Context, t inventory.Template) ([]cloud.TemplateFault, error) {
	return a.c.CheckTemplate(ctx, t)
}

// CurrentImages returns the slugs of a distribution's images, such as those of "debian", that a region offers. The newest is first.
func (a *Account) CurrentImages(ctx context.Context, distribution, region string) ([]string, error) {
	images, err := a.c.distributionImages(ctx)
	return currentSlugs(images, region, distribution), err
}

// DropletQuota returns how many droplets the account has, and how many it may have. The limit is 0 if it is unknown, as it is to a token
// without the scope account:read.
func (a *Account) DropletQuota(ctx context.Context) (used, limit int, err error) {
	account, err := a.limits(ctx)
	if account == nil {
		return 0, 0, err
	}
	_, resp, err := entries[droplet](a.c, "v2/droplets", "droplets", nil)(ctx, &godo.ListOptions{Page: 1, PerPage: 1})
	if err != nil || resp.Meta == nil {
		return 0, 0, translate(err, false, "counting droplets")
	}
	return resp.Meta.Total, account.DropletLimit, nil
}

// ReservedIPLimit returns how many reserved IPv4 addresses the account may have, or 0 if that is unknown.
func (a *Account) ReservedIPLimit(ctx context.Context) (int, error) {
	account, err := a.limits(ctx)
	if account == nil {
		return 0, err
	}
	return account.FloatingIPLimit, nil
}

// Standing returns the account's status. A member that the response omits counts as good.
func (a *Account) Standing(ctx context.Context) (cloud.Standing, error) {
	answer, err := a.c.do(ctx, http.MethodGet, "v2/account", nil)
	err = translate(err, false, "getting the account's status")
	if IsRefused(err, http.StatusForbidden) {
		return cloud.Standing{}, nil
	}
	if err != nil {
		return cloud.Standing{}, err
	}

	account := godo.Account{EmailVerified: true}
	if err := decode(answer["account"], &account); err != nil {
		return cloud.Standing{}, translate(err, false, "getting the account's status")
	}
	return cloud.Standing{
		IsLocked: account.Status == "locked", IsUnverified: !account.EmailVerified, HasWarning: account.Status == "warning",
		Message: account.StatusMessage,
	}, nil
}

// limits returns nil without an error if the token may not read them.
func (a *Account) limits(ctx context.Context) (*godo.Account, error) {
	account, _, err := a.c.api.Account.Get(ctx)
	if err = translate(err, false, "getting the account's limits"); IsRefused(err, http.StatusForbidden) {
		return nil, nil
	}
	return account, err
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
		if !slices.ContainsFunc(answer[i].value.Tags, func(t string) bool { return strings.EqualFold(t, tag) }) {
			return nil, fmt.Errorf("listing droplets: the response includes droplet %d, which lacks the tag %s", answer[i].value.ID, tag)
		}
		all[i] = a.c.dropletOf(&answer[i].value, answer[i].err)
	}
	return all, nil
}

// Droplet returns one droplet by id. Errors: cloud.ErrNotFound, also for a moment after CreateDroplet.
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
		return cloud.Droplet{}, fmt.Errorf("creating droplet %s: %w", name, a.c.explainRefusal(ctx, t, classify(err, false)))
	}
	var made []json.RawMessage
	if err := decode(answer["droplets"], &made); err == nil && len(made) == 1 {
		var g droplet
		if d := a.c.dropletOf(&g, decode(made[0], &g)); d.ID > 0 && d.Name == name {
			return d, nil
		}
	}
	return cloud.Droplet{}, fmt.Errorf("creating droplet %s: %w: it is missing from the response", name, cloud.ErrAmbiguous)
}

// DeleteDroplet deletes a droplet. cloud.ErrNotFound means that it is gone already.
func (a *Account) DeleteDroplet(ctx context.Context, id int64) error { return a.c.Delete(ctx, id) }

// CreateTag creates a tag. One that exists stays as it is.
func (a *Account) CreateTag(ctx context.Context, name string) error {
	return a.c.createTag(ctx, name)
}

// TagDroplets adds an existing tag to droplets.
func (a *Account) TagDroplets(ctx context.Context, tag string, ids []int64) error {
	return a.c.tagDroplets(ctx, tag, ids)
}

// UntagDroplets removes a tag from droplets.
func (a *Account) UntagDroplets(ctx context.Context, tag string, ids []int64) error {
	return a.c.untagDroplets(ctx, tag, ids)
}

func (c *Client) untagDroplets(ctx context.Context, tag string, ids []int64) error {
	for page := range slices.Chunk(ids, cloud.BatchPage) {
		if _, err := c.api.Tags.UntagResources(ctx, tag, &godo.UntagResourcesRequest{Resources: dropletResources(page)}); err != nil {
			return translate(err, false, "removing the tag %s from %d droplets", tag, len(page))
		}
	}
	return nil
}

// TagDroplet tags a droplet, and creates the tag if necessary.
func (a *Account) TagDroplet(ctx context.Context, id int64, tag string) error {
	return a.c.tag(ctx, id, tag)
}

// Tags returns how many resources have each of the account's tags.
func (a *Account) Tags(ctx context.Context) (map[string]int, error) {
	all, err := a.c.listTags(ctx)
	if err != nil {
		return nil, err
	}
	counts := make(map[string]int, len(all))
	for _, t := range all {
		if t.Resources == nil {
			return nil, fmt.Errorf("listing tags: the response omits the resources with the tag %s", t.Name)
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

// ShutDown starts a droplet's graceful shutdown.
func (a *Account) ShutDown(ctx context.Context, id int64) error {
	_, _, err := a.c.api.DropletActions.Shutdown(ctx, int(id))
	return translate(err, true, "shutting down droplet %d", id)
}

// PowerOn starts a droplet that is off.
func (a *Account) PowerOn(ctx context.Context, id int64) error { return a.c.PowerOn(ctx, id) }

// SSHKeysNamed returns the fingerprints of the account's SSH keys that have a name.
func (a *Account) SSHKeysNamed(ctx context.Context, name string) (fingerprints []string, err error) {
	keys, err := a.c.listKeys(ctx)
	for _, key := range keys {
		if key.Name == name {
			fingerprints = append(fingerprints, key.Fingerprint)
		}
	}
	return fingerprints, err
}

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

// ReservedIPv4s is ReservedIPs without the request for IPv6 addresses.
func (a *Account) ReservedIPv4s(ctx context.Context) ([]cloud.ReservedIP, error) {
	return a.c.reservedIPv4s(ctx)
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
	return netip.Addr{}, fmt.Errorf("reserving an IP for droplet %d: %w: it is missing from the response", droplet, cloud.ErrAmbiguous)
}

// Release gives a reserved IPv4 address back. cloud.ErrNotFound means that the account does not have it.
func (a *Account) Release(ctx context.Context, address netip.Addr) error {
	_, err := a.c.api.ReservedIPs.Delete(ctx, address.String())
	return asBusy(translate(err, true, "releasing reserved IP %s", address))
}

// IsRefused is cloud.IsRefused.
func IsRefused(err error, status int) bool { return cloud.IsRefused(err, status) }

// ClusterTag is cloud.ClusterTag.
func ClusterTag(uid string) string { return cloud.ClusterTag(uid) }

// IsPoolTag is cloud.IsPoolTag.
func IsPoolTag(tag string) bool { return cloud.IsPoolTag(tag) }

// launchOperations are the requests that an Account sends and a Client does not.
var launchOperations = []operation{
	{method: http.MethodGet, path: "/v2/account", scopes: []string{"account:read"}},
	{method: http.MethodGet, path: "/v2/firewalls", scopes: []string{"firewall:read"}},
	{method: http.MethodPost, path: "/v2/firewalls", scopes: []string{"firewall:create"}},
	{method: http.MethodPut, path: "/v2/firewalls/{firewall_id}", scopes: []string{"firewall:update"}},
	{method: http.MethodPost, path: "/v2/firewalls/{firewall_id}/rules", scopes: []string{"firewall:update"}},
	{method: http.MethodDelete, path: "/v2/firewalls/{firewall_id}/rules", scopes: []string{"firewall:update"}},
	{method: http.MethodDelete, path: "/v2/firewalls/{firewall_id}", scopes: []string{"firewall:delete"}},
	{method: http.MethodDelete, path: "/v2/tags/{tag_id}/resources", scopes: []string{"droplet:update", "tag:delete"}},
	{method: http.MethodGet, path: "/v2/projects", scopes: []string{"project:read"}},
	{method: http.MethodPost, path: "/v2/projects/{project_id}/resources", scopes: []string{"project:assign_resource"}},
	{method: http.MethodPost, path: "/v2/account/keys", scopes: []string{"ssh_key:create"}},
	{method: http.MethodDelete, path: "/v2/account/keys/{ssh_key_identifier}", scopes: []string{"ssh_key:delete"}},
	{method: http.MethodPost, path: "/v2/reserved_ips", scopes: []string{"reserved_ip:create"}},
	{method: http.MethodDelete, path: "/v2/reserved_ips/{reserved_ip}", scopes: []string{"reserved_ip:delete"}},
}

// LaunchScopes returns the scopes that an Account needs beside LeastScopes, sorted.
func LaunchScopes() []string { return scopesOf(launchOperations) }

// Records returns the A and AAAA records of a name, as Client.Records does.
func (a *Account) Records(ctx context.Context, domain, name string) ([]cloud.DNSRecord, error) {
	return a.c.Records(ctx, domain, name)
}

// DeleteRecord deletes a DNS record, as Client.DeleteRecord does.
func (a *Account) DeleteRecord(ctx context.Context, domain string, id int64) error {
	return a.c.DeleteRecord(ctx, domain, id)
}
