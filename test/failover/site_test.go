// Package failover tests in simulated time where traffic goes when load balancers lose a part of the network, and that it stays otherwise.
//
//test:schedule background (simulated time)
package failover

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const settings = `
limits: {droplets: 0, creates_hourly: 0}
ingress: {reserved_ips: [%s], dns: [{domain: shop.test, name: www}]}
notifications:
  webhooks:
    - {name: pager, url: "http://10.9.9.9:80/", incidents: warning, secret: "whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE="}
`

// site is three load balancers behind a reserved IP and a DNS name, with a pager and two droplets in the pool "web".
type site struct {
	*agenttest.Cluster
	t *testing.T

	mu    sync.Mutex
	pages []string // "started node.silent", for example
}

func runSite(t *testing.T, options agenttest.Options, test func(*site)) {
	t.Parallel()
	options.ReservedIP = true
	agenttest.Run(t, options, func(c *agenttest.Cluster) {
		s := &site{Cluster: c, t: c.T()}
		c.Serve("10.9.9.9:80", s)
		if _, _, err := c.API.Domains.Create(c.Context(), &godo.DomainCreateRequest{Name: "shop.test"}); err != nil {
			s.t.Fatal(err)
		}
		s.apply(fmt.Sprintf(settings, c.ReservedIP))
		c.Doproxy("scale", "web=2")
		time.Sleep(time.Minute)
		test(s)
	})
}

func (s *site) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var body struct{ Data inventory.Event }
	_ = json.NewDecoder(r.Body).Decode(&body) // a bad body shows as an unexpected page
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pages = append(s.pages, strings.TrimPrefix(string(body.Data.Type), "incident.")+" "+body.Data.Parameters["condition"])
}

func (s *site) apply(text string, flags ...string) {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "file.yml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	s.Doproxy(append([]string{"apply", "-f", path}, flags...)...)
}

// poolFile declares a pool of one droplet, with more keys of its backend.
func poolFile(name, backend string) string {
	return fmt.Sprintf("name: %s\nmin: 1\nbackend: {hosts: [%[1]s.test], port: 8080, %s}\n"+
		"template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}\n", name, backend)
}

// cutPool cuts or restores the network between a node and a pool.
func (s *site) cutPool(n *agenttest.Node, pool string, isCut bool) {
	for _, droplet := range s.Droplets(pool) {
		n.HAProxy.Cut(droplet, isCut)
	}
}

// others returns the nodes apart from some.
func (s *site) others(not ...*agenttest.Node) []*agenttest.Node {
	return slices.DeleteFunc(slices.Clone(s.CurrentNodes()), func(n *agenttest.Node) bool { return slices.Contains(not, n) })
}

// moveTo gives a node the reserved IP.
func (s *site) moveTo(n *agenttest.Node) {
	s.t.Helper()
	s.Doproxy("failover", s.ReservedIP.String(), "--to", n.Name)
}

// published returns the sorted names of the nodes that have a DNS record at DigitalOcean.
func (s *site) published() (names []string) {
	records, _, err := s.API.Domains.RecordsByType(s.Context(), "shop.test", "A", nil)
	if err != nil {
		s.t.Fatal(err)
	}
	for m := range s.State().Members.Values() {
		if slices.ContainsFunc(records, func(r godo.DomainRecord) bool { return r.Data == m.PublicIPv4.String() }) {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *site) wantPublished(nodes ...*agenttest.Node) {
	s.t.Helper()
	var want []string
	for _, n := range nodes {
		want = append(want, n.Name)
	}
	slices.Sort(want)
	if diff := cmp.Diff(want, s.published()); diff != "" {
		s.t.Errorf("the nodes with a DNS record (-want +got):\n%s", diff)
	}
}

func (s *site) wantHolder(want *agenttest.Node) {
	s.t.Helper()
	if got := s.Holder(); got != want {
		s.t.Errorf("got the holder %s, want %s\n%s", got.Name, want.Name, s.Doproxy("status"))
	}
}

func (s *site) wantServed(pool string) {
	s.t.Helper()
	if err := s.Request(s.Holder(), pool); err != nil {
		s.t.Errorf("a request to pool %s on the reserved IP: got %v, want a response", pool, err)
	}
}

func (s *site) receivedPages() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.pages)
}

func (s *site) wantPages(want ...string) {
	s.t.Helper()
	if diff := cmp.Diff(want, s.receivedPages()); diff != "" {
		s.t.Errorf("the pages (-want +got):\n%s", diff)
	}
}

// wantCalm runs a disturbance while clients use the pool "web". The address and all DNS records must stay, and no request may fail.
func (s *site) wantCalm(disturb func()) {
	s.t.Helper()
	clients := s.StartClients("web")
	assigned := s.State().Assignments.Get(s.ReservedIP)
	published := s.State().DNS.Get("www.shop.test")
	disturb()

	if traffic := clients.Stop(); traffic.Failed > 0 {
		s.t.Errorf("got %d failed requests, want none: %v", traffic.Failed, traffic.Err)
	}
	if got := s.State().Assignments.Get(s.ReservedIP); !got.Since.Equal(assigned.Since) {
		s.t.Errorf("the address moved from %s to %s (%s), want it to stay", got.From, got.Node, got.Reason)
	}
	if got := s.State().DNS.Get("www.shop.test"); got.Mod != published.Mod {
		s.t.Errorf("the DNS records changed to %+v, want them to stay", got.Records)
	}
}

// wantRejected runs a command that must be rejected with some words.
func (s *site) wantRejected(words []string, args ...string) {
	s.t.Helper()
	const exitRejected = 4
	_, message, exit := s.Try(args...)
	if exit != exitRejected {
		s.t.Errorf("%s: got the exit code %d, want %d\n%s", args, exit, exitRejected, message)
	}
	for _, want := range words {
		if !strings.Contains(strings.Join(strings.Fields(message), " "), want) {
			s.t.Errorf("%s: got %q, want it to contain %q", args, message, want)
		}
	}
}
