// Package restore_test restores backups beside a cluster that still runs, in simulated time.
//
//test:schedule background
package restore_test

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/internal/testutil/s3test"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	folderURL = "http://s3.test:9000/acme/shop"
	// originalUID and originalNode are those of the cluster that wrote the backup.
	originalUID  = "0123456789ab"
	originalNode = "203.0.113.9"
)

// rig is a new cluster in the account of an original one. The original is a droplet that holds the reserved IP, a DNS record and a backup.
type rig struct {
	*agenttest.Cluster
	t *testing.T

	original int // the droplet
	keyFile  string
	key      bucket.RecoveryKey

	mu      sync.Mutex
	objects map[string][]byte
	pages   []string
}

func run(t *testing.T, nodes int, test func(c *rig)) {
	t.Helper()
	blank := func(_ string, f *config.File) {
		f.Pools = nil
		f.Ingress.ReservedIPs = nil
	}
	options := agenttest.Options{Nodes: nodes, ReservedIP: true, Env: s3test.Env, Configure: blank}
	options.CertificateFault = func(string) error { return errors.New("the name resolves to the original") }
	agenttest.Run(t, options, func(cluster *agenttest.Cluster) {
		c := &rig{Cluster: cluster, t: t, keyFile: filepath.Join(t.TempDir(), "key"), objects: map[string][]byte{}}
		c.Serve("s3.test:9000", http.HandlerFunc(c.serveBucket))
		c.Serve("10.9.9.9:80", http.HandlerFunc(c.servePager))
		c.createOriginal()
		test(c)
	})
}

func (c *rig) createOriginal() {
	d, _, err := c.API.Droplets.Create(c.Context(), c.NodeDroplet("original-lb-1"))
	c.must(err)
	c.original = d.ID
	c.Disown(d.ID)
	time.Sleep(30 * time.Second)
	c.assign(c.original)

	_, _, err = c.API.Domains.Create(c.Context(), &godo.DomainCreateRequest{Name: "example.com"})
	c.must(err)
	_, _, err = c.API.Domains.CreateRecord(c.Context(), "example.com", &godo.DomainRecordEditRequest{Type: "A", Name: "www", Data: originalNode})
	c.must(err)

	c.key, err = bucket.CreateKey(c.keyFile)
	c.must(err)
	c.objects[bucket.Backup{Time: time.Now(), UID: originalUID}.Name()] = nil
}

// respondAt makes the original accept clients at an address or a name.
func (c *rig) respondAt(host string) { c.Serve(host+":80", http.NotFoundHandler()) }

// backup returns the file of the original's backup. container has more keys of its pool's container.
func (c *rig) backup(container string) string {
	return c.file(fmt.Sprintf(`# Load balancers: %s:80
backup: {cluster: shop, uid: %q, time: "2000-01-01T00:00:00Z"}
ingress: {reserved_ips: [%s], pinned_ips: [%[3]s], dns: [{domain: example.com, name: www}]}
notifications:
  heartbeat_url: http://10.9.9.9:80/heartbeat
  webhooks: [{name: pager, url: "http://10.9.9.9:80/pager", format: slack, incidents: critical}]
backups: {url: %q, access_key_id: a, secret_access_key: b, recipient: %s, signing_key: %q}
pools:
  - {name: shop, desired: 1, template: {region: nyc3, container: {image: "shop:v1", port: 8080, %s}}}
`, originalNode, originalUID, c.ReservedIP, folderURL, c.key.Recipient(), c.key.SigningKey(), container))
}

// editedBackup is backup with pairs of a text and its replacement.
func (c *rig) editedBackup(pairs ...string) string {
	text, err := os.ReadFile(c.backup(""))
	c.must(err)
	return c.file(strings.NewReplacer(pairs...).Replace(string(text)))
}

func (c *rig) file(text string) string {
	path := filepath.Join(c.t.TempDir(), "file.yml")
	c.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (c *rig) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// expect runs a command, and checks its exit code and parts of its output.
func (c *rig) expect(wantExit int, command string, parts ...string) {
	c.t.Helper()
	out, errs, exit := c.Try(append(strings.Fields(command), "--timeout", "10m")...)
	c.t.Logf("$ doproxy %s\n%s%s", command, out, errs)
	if exit != wantExit {
		c.t.Fatalf("got the exit code %d, want %d", exit, wantExit)
	}
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(out+errs), " "), part) {
			c.t.Errorf("the output lacks %q", part)
		}
	}
}

// assign moves the reserved IP as another cluster or an operator does.
func (c *rig) assign(droplet int) {
	c.t.Helper()
	_, _, err := c.API.ReservedIPActions.Assign(c.Context(), c.ReservedIP.String(), droplet)
	c.must(err)
	time.Sleep(time.Second)
}

// holder returns the droplet that has the reserved IP, or 0.
func (c *rig) holder() int {
	droplet, err := c.Cloud.Holder(c.Context(), c.ReservedIP.String())
	c.must(err)
	return droplet
}

func (c *rig) wantHolder(want int) {
	c.t.Helper()
	if got := c.holder(); got != want {
		c.t.Errorf("the reserved IP is on droplet %d, want %d", got, want)
	}
}

// published returns the addresses of www.example.com.
func (c *rig) published() (addresses []string) {
	records, _, err := c.API.Domains.RecordsByTypeAndName(c.Context(), "example.com", "A", "www.example.com", nil)
	c.must(err)
	for _, r := range records {
		addresses = append(addresses, r.Data)
	}
	return addresses
}

// shared names the original's settings that the cluster has.
func (c *rig) shared() (names []string) {
	s := c.State().Settings
	has := map[string]bool{
		"dns":         len(s.Ingress.DNS) > 0,
		"reserved IP": slices.Contains(s.Ingress.ReservedIPs, c.ReservedIP),
		"heartbeat":   s.HeartbeatURL() != "",
		"webhook":     slices.ContainsFunc(s.Webhooks(), func(w inventory.Webhook) bool { return w.Name == "pager" }),
		"backups":     s.Backups.IsEnabled(),
	}
	maps.DeleteFunc(has, func(_ string, isSet bool) bool { return !isSet })
	return slices.Sorted(maps.Keys(has))
}

var allShared = []string{"backups", "dns", "heartbeat", "reserved IP", "webhook"}

func (c *rig) wantShared(want ...string) {
	c.t.Helper()
	if got := c.shared(); !slices.Equal(got, want) {
		c.t.Errorf("the cluster has the original's %q, want %q", got, want)
	}
}

func (c *rig) hasCondition(kind inventory.EventType) bool {
	return slices.ContainsFunc(c.Conditions(), func(x inventory.Condition) bool { return x.Type == kind })
}

func (c *rig) servePager(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages = append(c.pages, string(body))
}

func (c *rig) wantPage(part string) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if got := strings.Join(c.pages, ""); !strings.Contains(got, part) {
		c.t.Errorf("got the pages %q, want one with %q", got, part)
	}
}

func (c *rig) serveBucket(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch name := strings.TrimPrefix(r.URL.Path, "/acme/shop/"); {
	case r.Method == http.MethodPut:
		c.objects[name] = body
	case r.Method == http.MethodDelete:
		delete(c.objects, name)
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Query().Has("location"):
		fmt.Fprint(w, "<LocationConstraint/>")
	case r.URL.Query().Has("prefix"):
		fmt.Fprint(w, "<ListBucketResult>")
		for name := range c.objects {
			fmt.Fprintf(w, "<Contents><Key>shop/%s</Key></Contents>", name)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	default:
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Write(c.objects[name])
	}
}
