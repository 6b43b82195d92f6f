package simulation

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// foreignAddress is another server behind the cluster's name.
const foreignAddress = "203.0.113.9"

// callsForNeighbors are the calls per minute that keep DNS records and firewalls in sync.
const callsForNeighbors = 15

// neighbors are resources in the same account that resemble the cluster's, but are not its own. The cluster manages DNS records and
// firewalls beside them.
type neighbors struct {
	w *world
	// resources has what the API returned for each, by path. w.mu guards it.
	resources map[string]string
}

func startNeighbors(w *world, _ *rand.Rand) hooks {
	n := &neighbors{w: w}
	return hooks{
		options: grantLaunchScopes,
		configure: func(_ string, f *config.File) {
			f.Ingress.DNS = []inventory.DNSName{{Domain: siteDomain, Name: "www", TTL: 30}}
			f.Firewalls = &inventory.FirewallSettings{Managed: new(true)}
		},
		check: func(*inventory.State) { w.allowCalls(callsForNeighbors, checkLife) },
		setup: n.create, onCall: n.checkCall, converge: n.deleteStrayRecords, verify: n.verify,
	}
}

// grantLaunchScopes gives the agents the token of a launched cluster.
func grantLaunchScopes(o *agenttest.Options) {
	o.Cloud.LimitedTokens = map[string][]string{agenttest.Token: slices.Concat(digitalocean.LeastScopes(), digitalocean.LaunchScopes())}
}

func (n *neighbors) create() {
	w, ctx := n.w, n.w.Context()
	const otherUID = "0123456789ab"
	var paths []string
	for _, d := range []struct {
		name string
		tags []string
	}{
		{pool + "-2", nil},
		{pool + "-4", []string{"doproxy:" + otherUID, "doproxy-pool:" + pool, "doproxy-fw:" + otherUID + ":" + pool}},
		{pool + "-5", []string{"doproxy-pool:" + pool}},
		{"other-lb-1", []string{"doproxy-lb:other"}},
	} {
		request := w.NodeDroplet(d.name)
		request.Tags = d.tags
		var droplet int
		w.locked(func() { // no check may see it before it is disowned
			created, _, err := w.API.Droplets.Create(ctx, request)
			w.must(err)
			droplet = created.ID
			w.Disown(droplet)
		})
		paths = append(paths, fmt.Sprint("/v2/droplets/", droplet))
	}
	w.createDomain()
	for _, r := range []godo.DomainRecordEditRequest{
		{Type: "A", Name: "www", Data: foreignAddress},
		{Type: "TXT", Name: "www", Data: "v=spf1 -all"},
		{Type: "A", Name: "mail", Data: w.State().SortedNodes()[0].PublicIPv4.String()},
		{Type: "TXT", Name: "_acme-challenge.apps", Data: "the proof of another ACME client"},
	} {
		created, _, err := w.API.Domains.CreateRecord(ctx, siteDomain, &r)
		w.must(err)
		paths = append(paths, fmt.Sprintf("/v2/domains/%s/records/%d", siteDomain, created.ID))
	}
	for _, f := range []godo.FirewallRequest{
		{Name: "doproxy-" + pool + "-" + otherUID, Tags: []string{"doproxy-fw:" + otherUID + ":" + pool}},
		{Name: "doproxy-empty-" + otherUID, Tags: []string{"doproxy-fw:" + otherUID + ":empty"}},
		{Name: "other-lb", Tags: []string{"doproxy-lb:other"}},
	} {
		f.InboundRules = []godo.InboundRule{{Protocol: "tcp", PortRange: "9100", Sources: &godo.Sources{Addresses: []string{"10.0.0.0/8"}}}}
		_, _, err := w.API.Tags.Create(ctx, &godo.TagCreateRequest{Name: f.Tags[0]})
		w.must(err)
		created, _, err := w.API.Firewalls.Create(ctx, &f)
		w.must(err)
		paths = append(paths, "/v2/firewalls/"+created.ID, "/v2/tags/"+f.Tags[0])
	}
	spare, _, err := w.API.ReservedIPs.Create(ctx, &godo.ReservedIPCreateRequest{Region: "nyc3"})
	w.must(err)
	time.Sleep(dosim.DefaultNotFoundFor) // a new address may get 404
	resources := map[string]string{}
	for _, path := range append(paths, "/v2/reserved_ips/"+spare.IP) {
		resources[path] = n.read(path)
	}
	w.locked(func() { n.resources = resources })
}

// read returns a resource as text, without what changes as a droplet boots.
func (n *neighbors) read(path string) string {
	request, err := n.w.API.NewRequest(n.w.Context(), http.MethodGet, path, nil)
	n.w.must(err)
	var body map[string]map[string]any
	if _, err := n.w.API.Do(n.w.Context(), request, &body); err != nil {
		n.w.failf("%s is not the cluster's, and is gone: %v", path, err)
	}
	for _, member := range []string{"status", "networks", "locked", "region", "size"} {
		delete(body["droplet"], member)
	}
	delete(body["reserved_ip"], "region")
	text, err := json.Marshal(body)
	n.w.must(err)
	return string(text)
}

// checkCall catches a direct change when it is sent, even if it fails or is undone later.
func (n *neighbors) checkCall(node *agenttest.Node, r *http.Request) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	for path := range n.resources {
		if r.Method != http.MethodGet && strings.HasPrefix(r.URL.Path+"/", path+"/") {
			n.w.failf("%s sends %s %s, which is not the cluster's", node.Name, r.Method, r.URL.Path)
		}
	}
}

// deleteStrayRecords follows the fix of dns.foreign for the other server, and for lost nodes that a restored store does not know.
func (n *neighbors) deleteStrayRecords() {
	w := n.w
	n.verify()
	records, _, err := w.API.Domains.RecordsByTypeAndName(w.Context(), siteDomain, "A", siteName, nil)
	w.must(err)
	for _, r := range records {
		exists := slices.ContainsFunc(w.balancerDroplets(), func(d dosim.DropletView) bool { return d.Public == r.Data })
		if r.Data == foreignAddress || !exists && !w.restored.IsZero() {
			w.locked(func() { delete(n.resources, fmt.Sprintf("/v2/domains/%s/records/%d", siteDomain, r.ID)) })
			_, _ = w.API.Domains.DeleteRecord(w.Context(), siteDomain, r.ID) // the leader may be first
		}
	}
}

// verify catches indirect changes, such as tagging and deletion by tag.
func (n *neighbors) verify() {
	for _, path := range slices.Sorted(maps.Keys(n.resources)) {
		if now := n.read(path); now != n.resources[path] {
			n.w.failf("%s is not the cluster's, and has changed from\n%s to\n%s", path, n.resources[path], now)
		}
	}
}
