package agent_test

import (
	"context"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// creates returns how many calls DigitalOcean got that create droplets.
func creates(t *testing.T, c *agenttest.Cluster) int {
	t.Helper()
	calls, err := c.Cloud.Calls(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return calls.Of("POST", "/v2/droplets")
}

// TestRefusedCreates: those of a template that DigitalOcean refuses end, until it is changed. While the account is full they are tried later
// and later, and succeed when there is room.
//
//test:tier full (slow)
func TestRefusedCreates(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1, Cloud: dosim.Options{DropletLimit: 5}}, func(c *agenttest.Cluster) {
		applyEdited(t, c, "template:", "template:\n      ssh_keys: [163420]")
		c.Doproxy("scale", "web=1", "--no-wait")
		awaitStatus(c, "163420 are invalid key identifiers")
		time.Sleep(25 * time.Minute)
		awaitStatus(c, "creates are stopped: 10 consecutive failures")
		before := creates(t, c)
		time.Sleep(time.Hour)
		if n := creates(t, c) - before; n > 0 {
			t.Errorf("%d creates after the leader has stopped", n)
		}
		c.Doproxy("apply", "--no-wait", "-f", writeFile(t, "{name: web, max: 50, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}, "+
			"backend: {port: 8080, health_path: /health}}\n"))
		c.AwaitServing("web", 1)

		c.Doproxy("scale", "web=4")
		before = creates(t, c)
		c.Doproxy("create", "-n", "2", "--no-wait")
		awaitStatus(c, "droplet limit")
		time.Sleep(10 * time.Minute)
		if n := creates(t, c) - before; n < 3 || n > 30 {
			t.Errorf("%d creates in ten minutes in which they are refused", n)
		}
		c.Doproxy("scale", "web=4")
		c.AwaitServing("web", 4)
	})
}

// TestAmbiguousCreates: creates whose answer is lost, before or after they are done. Nothing is made twice, and nothing forgotten.
//
//test:tier full (slow)
func TestAmbiguousCreates(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		want := 0
		for _, fault := range []dosim.Fault{
			{Kind: dosim.FaultReset, When: dosim.After}, {Kind: dosim.FaultReset, When: dosim.Before},
			{Kind: dosim.FaultError, Status: 503, When: dosim.After}, {Kind: dosim.FaultHang, When: dosim.After},
		} {
			fault.Method, fault.Path, fault.Count = "POST", "/v2/droplets", 1
			if _, err := c.Cloud.SetFault(context.Background(), fault); err != nil {
				t.Fatal(err)
			}
			want += 3
			c.Doproxy("create", "-n", "3")
			time.Sleep(5 * time.Minute)
			c.AwaitServing("web", want)
		}
		if next := c.State().Pools.Get("web").NextOrdinal; next != int64(want) {
			t.Errorf("%d droplets were made, want %d", next, want)
		}
	})
}
