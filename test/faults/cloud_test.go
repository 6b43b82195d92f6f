package faults

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const domain = "example.com"

// cloud is the simulated DigitalOcean. The test reads it without the network and without a token of the cluster.
type cloud struct {
	t          *testing.T
	sim        *dosim.Sim
	network    *network
	api        *godo.Client
	admin      dosim.Admin
	reservedIP netip.Addr

	mu   sync.Mutex
	zone []zoneVersion // oldest first
}

// zoneVersion has the A records of the cluster's name after a change.
type zoneVersion struct {
	at        time.Time
	addresses []netip.Addr
}

// startCloud returns an account with a droplet for each node, a reserved IP and a domain.
func startCloud(t *testing.T, n *network, nodes []string) *cloud {
	sim, err := dosim.New(dosim.Options{Machines: n, Listen: n.listen})
	if err != nil {
		t.Fatal(err)
	}
	direct := &http.Client{Transport: authenticated{&dosim.Transport{Sim: sim, Host: apiHost}}}
	c := &cloud{t: t, sim: sim, network: n, admin: dosim.Admin{URL: "http://" + apiHost, Client: direct}, zone: []zoneVersion{{}}}
	n.serve(apiHost, c)
	t.Cleanup(func() { sim.Close() })

	if c.api, err = godo.New(direct, godo.SetBaseURL("http://"+apiHost+"/")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.api.Droplets.CreateMultiple(t.Context(), &godo.DropletMultiCreateRequest{
		Names: nodes, Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: nodeImage},
	}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.api.Domains.Create(t.Context(), &godo.DomainCreateRequest{Name: domain}); err != nil {
		t.Fatal(err)
	}
	reserved, _, err := c.api.ReservedIPs.Create(t.Context(), &godo.ReservedIPCreateRequest{Region: "nyc3"})
	if err != nil {
		t.Fatal(err)
	}
	c.reservedIP = netip.MustParseAddr(reserved.IP)
	return c
}

type authenticated struct{ next http.RoundTripper }

func (a authenticated) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+dosim.DefaultToken)
	return a.next.RoundTrip(r)
}

// ServeHTTP serves the API to the nodes. It reads the zone after each change, so that even a brief removal of a record is seen.
func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.sim.Handler().ServeHTTP(w, r)
	if r.Method != http.MethodGet && strings.HasPrefix(r.URL.Path, "/v2/domains/") {
		c.readZone()
	}
}

func (c *cloud) readZone() {
	c.mu.Lock()
	defer c.mu.Unlock()
	records, _, err := c.api.Domains.RecordsByType(context.Background(), domain, "A", nil)
	if err != nil { // An injected fault has failed the change too.
		return
	}

	version := zoneVersion{at: time.Now()}
	for _, record := range records {
		version.addresses = append(version.addresses, netip.MustParseAddr(record.Data))
	}
	c.zone = append(c.zone, version)
}

// records returns the addresses that the cluster's name resolves to.
func (c *cloud) records() []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.zone[len(c.zone)-1].addresses
}

// change is something that happened to a node.
type change struct {
	at   time.Time
	node string
}

// removals returns the DNS records that were removed after a time.
func (c *cloud) removals(since time.Time) (removed []change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, version := range c.zone[1:] {
		for _, address := range c.zone[i].addresses {
			if version.at.After(since) && !slices.Contains(version.addresses, address) {
				removed = append(removed, change{version.at, c.network.nodeAt(address)})
			}
		}
	}
	return removed
}

// moves returns the assignments of the reserved IP after a time. An unassignment has no node. An assignment to the droplet that
// already has the address is no move.
func (c *cloud) moves(since time.Time) (moved []change) {
	names := map[int]string{}
	for _, m := range c.network.machines() {
		names[m.ID] = m.Name
	}
	previous := 0
	for _, assign := range c.sim.Assigns() {
		if assign.At.After(since) && assign.Droplet != previous {
			moved = append(moved, change{assign.At, names[assign.Droplet]})
		}
		previous = assign.Droplet
	}
	return moved
}

// holder returns the name of the node that has the reserved IP, or "".
func (c *cloud) holder() string {
	moves := c.moves(time.Time{})
	if len(moves) == 0 {
		return ""
	}
	return moves[len(moves)-1].node
}

// serverOf returns the private address of a pool's droplet.
func (c *cloud) serverOf(pool string) string {
	droplets, _, err := c.api.Droplets.List(c.t.Context(), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, d := range droplets {
		if address, err := d.PrivateIPv4(); err == nil && strings.HasPrefix(d.Name, pool+"-") {
			return address
		}
	}
	c.t.Fatalf("pool %s has no droplet", pool)
	return ""
}

// inject makes all calls of the API go wrong, and returns a function that ends that.
func (c *cloud) inject(f dosim.Fault) (end func()) {
	if _, err := c.admin.SetFault(c.t.Context(), f); err != nil {
		c.t.Fatal(err)
	}
	return func() {
		if err := c.admin.ClearFaults(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
		c.readZone()
	}
}
