package agent_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// lagging is a cluster whose DigitalOcean returns 404 for every resource during its first 12 seconds.
var lagging = agenttest.Options{Cloud: dosim.Options{GetLag: 12 * time.Second}}

// TestNewDropletIsNotFound: a 404 about a droplet that was just created does not end its record, not even under a new leader, whose client
// has not seen the create. The droplet is deleted once DigitalOcean finds it.
func TestNewDropletIsNotFound(t *testing.T) {
	agenttest.Run(t, lagging, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1", "--no-wait")
		c.Await("the droplet has an id", func() error {
			if d := c.State().Droplets.Get("web-0"); d == nil || d.ID == 0 {
				return errors.New("not yet")
			}
			return nil
		})
		c.Leader().Stop()
		c.Leader()
		c.Doproxy("delete", "web-0", "--no-wait")
		if calls := callsDuring(t, c, 8*time.Second); calls.Of(http.MethodDelete, "/v2/droplets/{droplet_id}") == 0 {
			t.Fatalf("no delete was tried: %+v", calls)
		}
		if c.State().Droplets.Get("web-0") == nil {
			t.Errorf("the record is gone, and DigitalOcean has %v", c.Droplets("web"))
		}
		if time.Sleep(time.Minute); len(c.Droplets("web")) > 0 || c.State().Droplets.Len() > 0 {
			t.Errorf("DigitalOcean has %v, and %d are on record", c.Droplets("web"), c.State().Droplets.Len())
		}
	})
}

// TestNewEntryPointIsNotFound: a new reserved IP is assigned without being reported as missing, and the new DNS record of a leader that
// fails is deleted by the next one.
func TestNewEntryPointIsNotFound(t *testing.T) {
	agenttest.Run(t, lagging, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		asOwner(t, c, http.MethodPost, "/v2/domains", `{"name":"example.com"}`)
		var created struct {
			Reserved struct{ IP string } `json:"reserved_ip"`
		}
		if err := json.Unmarshal(asOwner(t, c, http.MethodPost, "/v2/reserved_ips", `{"region":"nyc3"}`), &created); err != nil {
			t.Fatal(err)
		}
		c.PutRecord("settings", fmt.Sprintf(`{"ingress":{"reserved_ips":["%s"],"dns":[{"domain":"example.com"}]}}`, created.Reserved.IP))
		records := func() int {
			return strings.Count(string(asOwner(t, c, http.MethodGet, "/v2/domains/example.com/records", "")), `"type":"A"`)
		}
		if time.Sleep(time.Second); records() != 3 {
			t.Fatalf("%d records, want 3", records())
		}
		former := c.Leader()
		former.PowerOff()
		time.Sleep(time.Minute)
		if holder := c.Holder(); records() != 2 || holder == nil || holder == former {
			t.Errorf("%d records, want 2; a node holds the address: %v", records(), holder != nil)
		}
		wrong := []inventory.EventType{condition.IngressMissing, condition.IngressRefused, condition.DNSRepaired, condition.DNSForeign}
		for _, e := range c.State().Events {
			if slices.Contains(wrong, e.Type) {
				t.Errorf("%s: %s", e.Type, e.Message)
			}
		}
	})
}
