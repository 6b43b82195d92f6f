package agent_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// asOwner sends a request to DigitalOcean as the account's owner, and returns the response's body.
func asOwner(t *testing.T, c *agenttest.Cluster, method, path, body string) []byte {
	t.Helper()
	r, err := http.NewRequestWithContext(c.Context(), method, c.Cloud.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+dosim.DefaultToken)
	r.Header.Set("Content-Type", "application/json")
	response, err := c.Cloud.Client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= 300 {
		t.Fatalf("%s %s: %s, %v", method, path, response.Status, err)
	}
	return data
}

// callsDuring returns the calls that DigitalOcean gets in a period.
func callsDuring(t *testing.T, c *agenttest.Cluster, period time.Duration) dosim.CallCounts {
	t.Helper()
	err := c.Cloud.ResetCalls(context.Background())
	time.Sleep(period)
	calls, callsErr := c.Cloud.Calls(context.Background())
	if err := errors.Join(err, callsErr); err != nil {
		t.Fatal(err)
	}
	return calls
}

func failCalls(t *testing.T, c *agenttest.Cluster, method, path string, status int) {
	t.Helper()
	if _, err := c.Cloud.SetFault(context.Background(), dosim.Fault{Method: method, Path: path, Kind: dosim.FaultError, Status: status}); err != nil {
		t.Fatal(err)
	}
}

// awaitHealing destroys a serving droplet of the pool web, and fails the test unless another one takes its place within five minutes.
func awaitHealing(t *testing.T, c *agenttest.Cluster) {
	t.Helper()
	serving := func() (ids []int64) {
		for _, d := range c.State().PoolDroplets("web") {
			if d.Phase == inventory.Serving {
				ids = append(ids, d.ID)
			}
		}
		return ids
	}
	before := serving()
	if err := c.DeleteDroplet(int(before[0])); err != nil {
		t.Fatal(err)
	}
	time.Sleep(5 * time.Minute)
	if now := serving(); len(now) != len(before) || slices.Contains(now, before[0]) {
		t.Errorf("droplet %d was not replaced: %v serve", before[0], now)
	}
}

// TestLostPoolTag: a droplet that loses its pool's tag is tagged once, or with backoff while DigitalOcean rejects that.
//
//test:tier full (slow)
func TestLostPoolTag(t *testing.T) {
	const tagging = "/v2/tags/{tag_id}/resources"
	for name, test := range map[string]struct{ status, tags int }{
		"accepted": {0, 1}, "rejected": {http.StatusForbidden, 10}, "failing": {http.StatusInternalServerError, 10},
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
				c.Doproxy("scale", "web=3")
				asOwner(t, c, http.MethodDelete, "/v2/tags/doproxy-pool:web/resources",
					fmt.Sprintf(`{"resources":[{"resource_id":"%d","resource_type":"droplet"}]}`, c.State().Droplets.Get("web-2").ID))
				if test.status != 0 {
					failCalls(t, c, http.MethodPost, tagging, test.status)
				}
				calls := callsDuring(t, c, 10*time.Minute)
				if n := calls.Of(http.MethodPost, tagging); n == 0 || n > test.tags || calls.Total > 100 {
					t.Fatalf("want 1 to %d tag calls of at most 100: %+v", test.tags, calls)
				}
				if test.status == 0 && (len(c.Droplets("web")) != 3 || len(c.Conditions()) > 0) {
					t.Errorf("tagged are %v, and the conditions %+v", c.Droplets("web"), c.Conditions())
				}
				awaitHealing(t, c)
			})
		})
	}
}

// TestFailingDNSStarvesNothing: while DigitalOcean fails the create of every record of ten names, droplets are listed
// and healed and the reserved IP fails over.
//
//test:tier full (slow)
func TestFailingDNSStarvesNothing(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=3")
		asOwner(t, c, http.MethodPost, "/v2/domains", `{"name":"example.com"}`)
		failCalls(t, c, http.MethodPost, "/v2/domains/{domain_name}/records", http.StatusInternalServerError)
		var names []string
		for i := range 10 {
			names = append(names, fmt.Sprintf(`{"domain":"example.com","name":"n%d"}`, i))
		}
		c.PutRecord("settings", fmt.Sprintf(`{"ingress":{"reserved_ips":["%s"],"dns":[%s]}}`, c.ReservedIP, strings.Join(names, ",")))
		time.Sleep(20 * time.Minute)
		calls := callsDuring(t, c, 5*time.Minute)
		if calls.Of(http.MethodGet, "/v2/droplets") < 3 || calls.Total > 5*50 {
			t.Errorf("in five minutes: %+v", calls)
		}
		awaitHealing(t, c)
		holder := c.Holder()
		holder.PowerOff()
		if time.Sleep(time.Minute); c.Holder() == holder {
			t.Error("the reserved IP has not moved")
		}
	})
}

// TestFailingDeletesStarveNothing: deletes outrank lists and creates. Even without a backoff to speak of they get only their share, so
// that lists continue.
//
//test:tier full (slow)
func TestFailingDeletesStarveNothing(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1, Configure: func(_ string, file *config.File) {
		file.Fleet.RetryMin, file.Fleet.RetryMax = time.Second, time.Second
	}}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=8")
		failCalls(t, c, http.MethodDelete, "/v2/droplets/{droplet_id}", http.StatusInternalServerError)
		c.Doproxy("scale", "web=2", "--no-wait")
		if calls := callsDuring(t, c, 20*time.Minute); calls.Of(http.MethodDelete, "/v2/droplets/{droplet_id}") > 1200+20*30 {
			t.Errorf("in 20 minutes: %+v", calls)
		}
		calls := callsDuring(t, c, 5*time.Minute)
		if n := calls.Of(http.MethodDelete, "/v2/droplets/{droplet_id}"); n == 0 || n > 5*31 || calls.Of(http.MethodGet, "/v2/droplets") < 4 {
			t.Errorf("in five more: %+v", calls)
		}
		awaitStatus(c, "deletes are throttled")
		if err := c.Cloud.ClearFaults(context.Background()); err != nil {
			t.Fatal(err)
		}
		c.AwaitServing("web", 2)
	})
}
