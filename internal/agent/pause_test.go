package agent_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestPause: while the cluster or a pool is paused nothing changes at DigitalOcean, whoever leads. What is asked for waits.
//
//test:tier full (slow)
func TestPause(t *testing.T) {
	ctx := context.Background() // that of t belongs to real time
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=3")
		c.AwaitServing("web", 3)
		c.Doproxy("pause", "--reason", "maintenance at DigitalOcean")
		awaitStatus(c, "maintenance at DigitalOcean")
		if err := c.Cloud.ResetCalls(ctx); err != nil {
			t.Fatal(err)
		}
		c.Doproxy("scale", "web=5", "--no-wait")
		c.Doproxy("delete", "web-0", "--no-wait")
		if _, errs, exit := c.Try("failover", c.ReservedIP.String()); exit == 0 || !strings.Contains(errs, "doproxy resume") {
			t.Errorf("failover while paused: exit code %d\n%s", exit, errs)
		}
		former := c.Leader()
		former.PowerOff()
		time.Sleep(10 * time.Minute)
		calls, err := c.Cloud.Calls(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range calls.Calls {
			if x.Method != http.MethodGet && x.Count > 0 {
				t.Errorf("while paused: %s %s, %d times", x.Method, x.Path, x.Count)
			}
		}
		former.PowerOn()
		c.Doproxy("resume")
		c.AwaitServing("web", 4)
		if slices.Contains(c.Droplets("web"), "web-0") {
			t.Error("web-0 is still there")
		}

		// One pool is paused, another goes on.
		c.Doproxy("pause", "web")
		before := c.Droplets("web")
		const held = "web: held up: cloud changes for pool web are paused"
		if _, errs, exit := c.Try("scale", "web=2", "--timeout", "1m"); exit == 0 || !strings.Contains(errs, held) {
			t.Errorf("who waits for a pool that is paused does not learn of it: exit code %d\n%s", exit, errs)
		}
		c.Doproxy("delete", "web-1", "--no-wait")
		c.Doproxy("apply", "-f", writeFile(t, "{name: api, desired: 2, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}, "+
			"backend: {port: 8080, health_path: /health, paths: [/api]}}\n"))
		if after := c.Droplets("web"); !slices.Equal(before, after) {
			t.Errorf("while pool web is paused its droplets change from %v to %v", before, after)
		}
		awaitStatus(c, "doproxy resume web")
		c.Doproxy("resume", "web")
		c.Doproxy("scale", "web=1")
		c.AwaitServing("web", 1)
	})
}
