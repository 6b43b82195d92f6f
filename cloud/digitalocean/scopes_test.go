package digitalocean

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/openapitest"
	"github.com/doproxy/doproxy/internal/testutil/poll"
	"github.com/doproxy/doproxy/inventory"
)

// TestScopesOfOperations holds the scopes of each operation against DigitalOcean's OpenAPI document.
func TestScopesOfOperations(t *testing.T) {
	openapitest.Require(t)
	for _, o := range slices.Concat(operations, launchOperations, []operation{needless}) {
		enough := openapitest.Scopes(t, o.method, o.path)
		if !slices.ContainsFunc(enough, func(all []string) bool {
			return !slices.ContainsFunc(all, func(scope string) bool { return !slices.Contains(o.scopes, scope) })
		}) {
			t.Errorf("%s %s has the scopes %q, and needs %q", o.method, o.path, o.scopes, enough)
		}
	}
}

// scoped returns a client whose token has these scopes, another one with every scope, and the simulator's own calls.
func scoped(t *testing.T, scopes ...string) (c, full *Client, admin dosim.Admin) {
	t.Helper()
	sim := newSimulator(t, dosim.Options{LimitedTokens: map[string][]string{"limited": scopes}}, openapitest.AllowRefused())
	return sim.client("c1", "limited"), sim.client("c1", dosim.DefaultToken), sim.Admin
}

// TestLeastScopesSuffice makes every request that a Client can send with a token that has just the scopes in the
// documentation.
func TestLeastScopesSuffice(t *testing.T) {
	c, full, admin := scoped(t, LeastScopes()...)
	useAll(t, c, full)
	if missing := c.MissingScopes(); len(missing) > 0 {
		t.Errorf("the token lacks %q", missing)
	}
	calls, err := admin.Calls(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	sent := map[string]bool{}
	for _, call := range calls.Calls {
		sent[call.Method+" "+call.Path] = true
		if _, ok := findOperation(call.Method, call.Path); !ok && !slices.Contains(setUp, call.Method+" "+call.Path) {
			t.Errorf("%s %s is sent, and its scopes are not on record", call.Method, call.Path)
		}
	}
	for _, o := range operations {
		if !sent[o.method+" "+o.path] {
			t.Errorf("%s %s is never sent: does doproxy still need %q?", o.method, o.path, o.scopes)
		}
	}
}

// setUp are the requests of useAll by the other client.
var setUp = []string{"POST /v2/account/keys", "POST /v2/reserved_ips", "POST /v2/reserved_ipv6", "POST /v2/domains"}

// useAll has c send each of its requests, for what full creates.
func useAll(t *testing.T, c, full *Client) {
	t.Helper()
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.CheckScopes(ctx, Features...)
	must(err)
	key, _, err := full.api.Keys.Create(ctx, &godo.KeyCreateRequest{Name: "k", PublicKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHKcTnZ0Ce3BvQ7mXGCkYPzR0v8qvHnyXKSLmGqYV7aB k"})
	must(err)
	vpcs, _, err := full.api.VPCs.List(ctx, nil)
	must(err)
	template := inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "ubuntu-24-04-x64", Monitoring: true, IPv6: true}
	made, err := c.Create(ctx, cloud.CreateRequest{Pool: "web", Names: []string{"web-0", "web-1"}, Template: template})
	must(err)
	id := made[0].ID
	if len(vpcs) > 0 {
		template.VPC = vpcs[0].ID
	}
	template.SSHKeys = []string{key.Fingerprint}
	_, err = c.CheckTemplate(ctx, template)
	must(err)
	_, err = c.List(ctx)
	must(err)
	_, err = c.Sizes(ctx)
	must(err)
	_, err = c.ForeignDroplets(ctx)
	must(err)

	old, _, err := full.api.Droplets.Create(ctx, &godo.DropletCreateRequest{Name: "old", Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-12-x64"}})
	must(err)
	must(c.Adopt(ctx, cloud.AdoptRequest{ID: int64(old.ID), Pool: "api", Untagged: true}))
	twin, _, err := full.api.Droplets.Create(ctx, &godo.DropletCreateRequest{Name: "old", Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-12-x64"}})
	must(err)
	eventually(t, "rename the duplicates", func() error { return c.RenameDuplicates(ctx, []int64{int64(old.ID), int64(twin.ID)}, "old") })

	for _, metric := range []string{inventory.MetricCPU, inventory.MetricMemory, inventory.MetricLoad} {
		if _, err := c.DropletMetric(ctx, id, metric); err != nil && !errors.Is(err, cloud.ErrNoMetric) {
			t.Error(err)
		}
	}
	four, _, err := full.api.ReservedIPs.Create(ctx, &godo.ReservedIPCreateRequest{Region: "nyc3"})
	must(err)
	six, _, err := full.api.ReservedIPV6s.Create(ctx, &godo.ReservedIPV6CreateRequest{Region: "nyc3"})
	must(err)
	_, err = c.ReservedIPs(ctx)
	must(err)
	for _, text := range []string{four.IP, six.IP} {
		address := netip.MustParseAddr(text)
		_, err := c.ReservedIP(ctx, address)
		must(err)
		eventually(t, "assign the reserved IP", func() error { return c.Assign(ctx, address, id) })
	}
	_, _, err = full.api.Domains.Create(ctx, &godo.DomainCreateRequest{Name: "example.com"})
	must(err)
	record, err := c.CreateRecord(ctx, "example.com", cloud.DNSRecord{Type: "A", Name: "www", Data: "203.0.113.7", TTL: 60})
	must(err)
	_, err = c.Records(ctx, "example.com", "www")
	must(err)
	record.TTL = 30
	must(c.SetTTL(ctx, "example.com", record))
	must(c.DeleteRecord(ctx, "example.com", record.ID))
	eventually(t, "power off", func() error {
		_, _, err := full.api.DropletActions.PowerOff(ctx, int(made[1].ID))
		return err
	})
	eventually(t, "power on", func() error { return c.PowerOn(ctx, made[1].ID) })
	eventually(t, "delete the droplet", func() error { return c.Delete(ctx, made[1].ID) })
	must(c.SetKept(ctx, []int64{id}, true))
	must(c.SetKept(ctx, []int64{id}, false))
	must(c.TagBatch(ctx, "k3q7", []int64{id}))
	must(c.DeleteBatch(ctx, "k3q7", []int64{id}))
	must(c.UntagBatch(ctx, "k3q7"))
}

var eventually = poll.Pace{Interval: 10 * time.Millisecond, Timeout: 10 * time.Second}.Eventually

// TestMissingScopes: what the token lacks for reading is known before it is needed, and for writing with the first
// refusal, which names it.
func TestMissingScopes(t *testing.T) {
	c, _, _ := scoped(t, "droplet:read", "tag:read", "tag:create", "regions:read", "image:read", "vpc:read", "domain:read")
	excess, err := c.CheckScopes(t.Context(), FeatureDroplets, FeatureReservedIPs)
	if got := c.MissingScopes(); err != nil || len(excess) > 0 || !slices.Equal(got, []string{"reserved_ip:read", "sizes:read"}) {
		t.Errorf("the token lacks %q, has beyond need %q: %v", got, excess, err)
	}
	_, err = c.Create(t.Context(), cloud.CreateRequest{Pool: "web", Names: []string{"web-0"},
		Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "ubuntu-24-04-x64"}})
	refused, ok := errors.AsType[*cloud.RefusedError](err)
	if !ok || refused.Field != inventory.TokenField || !strings.Contains(refused.Message, "droplet:create") {
		t.Errorf("a create without the right: %v", err)
	}
	if got := c.MissingScopes(); !slices.Equal(got, []string{"droplet:create", "reserved_ip:read", "sizes:read", "tag:create"}) {
		t.Errorf("after a refused create the token lacks %q", got)
	}
}

func TestExcessScopes(t *testing.T) {
	_, full, _ := scoped(t)
	excess, err := full.CheckScopes(t.Context(), FeatureDroplets)
	if err != nil || !slices.Equal(excess, []string{"billing:read"}) || len(full.MissingScopes()) > 0 {
		t.Errorf("a token with every scope has %q beyond need, and lacks %q: %v", excess, full.MissingScopes(), err)
	}
}

// TestSSHKeys: the account's SSH keys have the ids that templates may name in place of fingerprints.
func TestSSHKeys(t *testing.T) {
	c, full, _ := scoped(t, LeastScopes()...)
	key, _, err := full.api.Keys.Create(t.Context(), &godo.KeyCreateRequest{Name: "ops", PublicKey: "ssh-ed25519 AAAA"})
	if err != nil {
		t.Fatal(err)
	}
	if all, err := c.SSHKeys(t.Context()); err != nil || len(all) != 1 || all[key.Fingerprint] != strconv.Itoa(key.ID) {
		t.Errorf("%v, %v, want %+v", all, err, key)
	}
}
