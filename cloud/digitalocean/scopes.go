package digitalocean

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// Feature is a part of doproxy for which the API token needs scopes.
type Feature string

// The features.
const (
	FeatureDroplets    Feature = "droplets"
	FeatureBatches     Feature = "scale-in in bulk"
	FeatureSSHKeys     Feature = "SSH keys"
	FeatureReservedIPs Feature = "reserved IPs"
	FeatureDNS         Feature = "DNS"
	FeatureMonitoring  Feature = "monitoring"
	FeatureRenaming    Feature = "renaming"
	FeaturePowerOn     Feature = "powering on"
)

// Features are all features, each described in docs/configuration.md.
var Features = []Feature{
	FeatureDroplets, FeatureBatches, FeatureSSHKeys, FeatureReservedIPs, FeatureDNS, FeatureMonitoring, FeatureRenaming, FeaturePowerOn,
}

// operation is a request that Client sends. Source of its scopes: DigitalOcean API v2, the
// authorization of each operation.
type operation struct {
	feature Feature
	method  string
	path    string // of the API's reference, with variables in braces
	scopes  []string
	// isProbe says that the request, with one entry a page, changes nothing and needs nothing but
	// the scopes: CheckScopes sends it.
	isProbe bool
}

var operations = []operation{
	{FeatureDroplets, http.MethodGet, "/v2/droplets", []string{"droplet:read"}, true},
	{FeatureDroplets, http.MethodGet, "/v2/droplets/{droplet_id}", []string{"droplet:read"}, false},
	// All droplets that doproxy creates have tags, which need a scope beside that of the operation.
	// Source: docs.digitalocean.com/reference/api/scopes/droplet/create, "associated scopes".
	{FeatureDroplets, http.MethodPost, "/v2/droplets", []string{"droplet:create", "tag:create"}, false},
	{FeatureDroplets, http.MethodDelete, "/v2/droplets/{droplet_id}", []string{"droplet:delete"}, false},
	{FeatureDroplets, http.MethodGet, "/v2/tags", []string{"tag:read"}, true},
	{FeatureDroplets, http.MethodPost, "/v2/tags", []string{"tag:create"}, false},
	// Source: DigitalOcean API v2, "Tag a Resource": both tag:create and <resource type>:update.
	{FeatureDroplets, http.MethodPost, "/v2/tags/{tag_id}/resources", []string{"droplet:update", "tag:create"}, false},
	{FeatureDroplets, http.MethodGet, "/v2/regions", []string{"regions:read"}, true},
	{FeatureDroplets, http.MethodGet, "/v2/sizes", []string{"sizes:read", "regions:read"}, true},
	{FeatureDroplets, http.MethodGet, "/v2/images", []string{"image:read"}, true},
	{FeatureDroplets, http.MethodGet, "/v2/images/{image_id}", []string{"image:read"}, false},
	{FeatureDroplets, http.MethodGet, "/v2/vpcs", []string{"vpc:read"}, true},
	{FeatureDroplets, http.MethodGet, "/v2/vpcs/{vpc_id}", []string{"vpc:read"}, false},

	// Source: DigitalOcean API v2, "Deleting Droplets by Tag": it requires tag:read beside the operation's own scope.
	{FeatureBatches, http.MethodDelete, "/v2/droplets", []string{"droplet:delete", "tag:read"}, false},
	{FeatureBatches, http.MethodDelete, "/v2/tags/{tag_id}", []string{"tag:delete"}, false},
	{FeatureBatches, http.MethodDelete, "/v2/tags/{tag_id}/resources", []string{"droplet:update", "tag:delete"}, false},

	{FeatureSSHKeys, http.MethodGet, "/v2/account/keys", []string{"ssh_key:read"}, true},
	{FeatureSSHKeys, http.MethodGet, "/v2/account/keys/{ssh_key_identifier}", []string{"ssh_key:read"}, false},

	{FeatureReservedIPs, http.MethodGet, "/v2/reserved_ips", []string{"reserved_ip:read"}, true},
	{FeatureReservedIPs, http.MethodGet, "/v2/reserved_ips/{reserved_ip}", []string{"reserved_ip:read"}, false},
	{FeatureReservedIPs, http.MethodPost, "/v2/reserved_ips/{reserved_ip}/actions", []string{"reserved_ip:update"}, false},
	{FeatureReservedIPs, http.MethodGet, "/v2/reserved_ipv6", []string{"reserved_ip:read"}, false},
	{FeatureReservedIPs, http.MethodGet, "/v2/reserved_ipv6/{reserved_ipv6}", []string{"reserved_ip:read"}, false},
	{FeatureReservedIPs, http.MethodPost, "/v2/reserved_ipv6/{reserved_ipv6}/actions", []string{"reserved_ip:update"}, false},

	{FeatureDNS, http.MethodGet, "/v2/domains", []string{"domain:read"}, true},
	{FeatureDNS, http.MethodGet, "/v2/domains/{domain_name}/records", []string{"domain:read"}, false},
	{FeatureDNS, http.MethodPost, "/v2/domains/{domain_name}/records", []string{"domain:update"}, false},
	{FeatureDNS, http.MethodPut, "/v2/domains/{domain_name}/records/{domain_record_id}", []string{"domain:update"}, false},
	{FeatureDNS, http.MethodDelete, "/v2/domains/{domain_name}/records/{domain_record_id}", []string{"domain:update"}, false},

	{FeatureMonitoring, http.MethodGet, "/v2/monitoring/metrics/droplet/cpu", []string{"monitoring:read"}, false},
	{FeatureMonitoring, http.MethodGet, "/v2/monitoring/metrics/droplet/load_1", []string{"monitoring:read"}, false},
	{FeatureMonitoring, http.MethodGet, "/v2/monitoring/metrics/droplet/memory_available", []string{"monitoring:read"}, false},
	{FeatureMonitoring, http.MethodGet, "/v2/monitoring/metrics/droplet/memory_total", []string{"monitoring:read"}, false},

	{FeatureRenaming, http.MethodPost, "/v2/droplets/{droplet_id}/actions", []string{"droplet:update"}, false},
	{FeaturePowerOn, http.MethodPost, "/v2/droplets/{droplet_id}/actions", []string{"droplet:update"}, false},
}

// needless is a request that doproxy has no use for. A token that may send it has more scopes than
// it needs: most likely all.
var needless = operation{method: http.MethodGet, path: "/v2/customers/my/balance", scopes: []string{"billing:read"}}

// Scopes returns the scopes that a feature needs, sorted.
func (f Feature) Scopes() []string {
	return scopesOf(slices.DeleteFunc(slices.Clone(operations), func(o operation) bool { return o.feature != f }))
}

// LeastScopes returns the scopes that doproxy needs for all features, sorted.
func LeastScopes() []string { return scopesOf(operations) }

func scopesOf(requests []operation) (all []string) {
	for _, o := range requests {
		all = append(all, o.scopes...)
	}
	return lists.Set(all)
}

// findOperation returns the operation of a request; false if there is none.
func findOperation(method, path string) (operation, bool) {
	if i := strings.Index(path, "/v2/"); i > 0 { // the base URL has a path
		path = path[i:]
	}
	have := strings.Split(path, "/")
	for _, o := range slices.Concat(operations, launchOperations, []operation{needless}) {
		want := strings.Split(o.path, "/")
		if o.method == method && slices.EqualFunc(want, have, func(w, h string) bool { return w == h || strings.HasPrefix(w, "{") }) {
			return o, true
		}
	}
	return operation{}, false
}

// scopeRecord is what the answers of the API have shown of the token's scopes.
type scopeRecord struct {
	mu      sync.Mutex
	granted map[string]bool
	refused map[string]operation // by method and path: answered with 403 last
}

// observe records the status of the API's answer to a request.
func (r *scopeRecord) observe(req *http.Request, status int) {
	o, ok := findOperation(req.Method, req.URL.Path)
	if !ok {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.granted == nil {
		r.granted, r.refused = map[string]bool{}, map[string]operation{}
	}
	switch key := o.method + " " + o.path; {
	case status == http.StatusForbidden && o.path != needless.path:
		r.refused[key] = o
	case status < 300:
		delete(r.refused, key)
		for _, scope := range o.scopes {
			r.granted[scope] = true
		}
	}
}

// lacking returns which of an operation's scopes the token has not shown to have. If it has shown
// all, the refusal has another reason.
func (r *scopeRecord) lacking(o operation) (scopes []string) {
	for _, scope := range o.scopes {
		if !r.granted[scope] {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// has reports whether the token has shown to have a scope.
func (r *scopeRecord) has(scope string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.granted[scope]
}

// MissingScopes returns the scopes that the API token lacks, sorted, as far as requests have been
// refused for want of them. If a refused request needs two, and no other request has shown that the
// token has one of them, both are returned.
func (c *Client) MissingScopes() []string {
	c.scopes.mu.Lock()
	defer c.scopes.mu.Unlock()
	missing := map[string]bool{}
	for _, o := range c.scopes.refused {
		for _, scope := range c.scopes.lacking(o) {
			missing[scope] = true
		}
	}
	return slices.Sorted(maps.Keys(missing))
}

// CheckScopes finds out with harmless requests which scopes for reading the API token lacks for
// these features: see MissingScopes. The API has no documented way to list a token's scopes, so
// what is missing for writing shows when a write is refused. It returns scopes that the token has
// and doproxy never needs.
func (c *Client) CheckScopes(ctx context.Context, features ...Feature) (excess []string, err error) {
	for _, o := range slices.Concat(operations, []operation{needless}) {
		if !(o.isProbe && slices.Contains(features, o.feature)) && o.path != needless.path {
			continue
		}
		_, err := c.do(ctx, o.method, strings.TrimPrefix(o.path, "/")+"?per_page=1", nil)
		err = translate(err, false, "checking the token's scopes")
		if err != nil && !IsRefused(err, http.StatusForbidden) {
			return nil, err
		}
	}
	if c.scopes.has(needless.scopes[0]) {
		excess = needless.scopes
	}
	return excess, nil
}
