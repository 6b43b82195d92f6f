package agent_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cmd/doproxy/internal/agent/agenttest"
)

// TestNewDropletIsNotFound: a 404 about a droplet that was just created does not end its record, not even under a new leader, whose client
// has not seen the create. The droplet is deleted once DigitalOcean finds it.
func TestNewDropletIsNotFound(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		failCalls(t, c, "", "/v2/droplets/{droplet_id}", http.StatusNotFound)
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
		if calls := callsDuring(t, c, 15*time.Second); calls.Of(http.MethodDelete, "/v2/droplets/{droplet_id}") == 0 {
			t.Fatalf("no delete was tried: %+v", calls)
		}
		if c.State().Droplets.Get("web-0") == nil {
			t.Errorf("the record is gone, and DigitalOcean has %v", c.Droplets("web"))
		}
		if err := c.Cloud.ClearFaults(context.Background()); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(time.Minute); len(c.Droplets("web")) > 0 || c.State().Droplets.Len() > 0 {
			t.Errorf("DigitalOcean has %v, and %d are on record", c.Droplets("web"), c.State().Droplets.Len())
		}
	})
}
