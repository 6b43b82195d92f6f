package agent_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const formerImage, nextImage = "debian-12-x64", "ubuntu-24-04-x64"

// applyEdited applies pool web as it is, with texts of its file replaced: one by the next.
func applyEdited(t *testing.T, c *agenttest.Cluster, replacements ...string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "pools.yml")
	spec := strings.NewReplacer(replacements...).Replace(c.Doproxy("pools", "get", "web", "-o", "yaml"))
	if err := os.WriteFile(file, []byte(spec), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Doproxy("apply", "-f", file, "--no-wait")
}

// awaitImages waits until as many droplets of pool web serve, all of one image.
func awaitImages(c *agenttest.Cluster, image string, count int) {
	c.Await(fmt.Sprintf("%d droplets of %s serve", count, image), func() error {
		serving := 0
		for _, d := range c.State().PoolDroplets("web") {
			if d.Phase == inventory.Serving && d.Image == image {
				serving++
			}
		}
		if serving != count {
			return fmt.Errorf("%d do", serving)
		}
		return nil
	})
}

// TestStableGrowth: what a pool needs is of the template that works, until the next one has proved itself.
//
//test:tier full (slow)
func TestStableGrowth(t *testing.T) {
	ctx := context.Background() // that of t belongs to real time
	for name, test := range map[string]struct {
		policy string // of rollouts
		begin  func(c *agenttest.Cluster)
		most   int // droplets of the next image meanwhile
		end    func(c *agenttest.Cluster)
	}{
		"manual": {
			policy: "start: manual",
			end:    func(c *agenttest.Cluster) { c.Doproxy("rollout", "resume", "web", "--no-wait") },
		},
		"canary": {
			policy: "start: manual, canary: {}",
			end:    func(c *agenttest.Cluster) { c.Doproxy("rollout", "promote", "web", "--no-wait") },
		},
		"sick": {
			policy: "max_surge: 1",
			begin: func(c *agenttest.Cluster) {
				if err := c.Cloud.SetBehaviour(ctx, dosim.Selector{Image: nextImage}, dosim.Behaviour{NoApp: true}); err != nil {
					t.Error(err)
				}
			},
			most: 1,
			end: func(c *agenttest.Cluster) {
				if err := c.Cloud.SetBehaviour(ctx, dosim.Selector{Image: nextImage}, dosim.Behaviour{}); err != nil {
					t.Error(err)
				}
				c.Doproxy("resume", "web")
			},
		},
		"refused": {
			policy: "max_surge: 1",
			begin: func(c *agenttest.Cluster) {
				if err := c.Cloud.Retire(ctx, nextImage); err != nil {
					t.Error(err)
				}
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
				c.Doproxy("create", "-n", "3")
				c.AwaitServing("web", 3)
				if test.begin != nil {
					test.begin(c)
				}
				applyEdited(t, c, formerImage, nextImage, "backend:", "rollout: {min_healthy_time: 5s, "+test.policy+"}\n    backend:")
				time.Sleep(30 * time.Second)
				c.Doproxy("scale", "web=8", "--no-wait")
				awaitImages(c, formerImage, 8)
				for _, d := range c.State().PoolDroplets("web") { // one that dies is replaced by one of its kind
					if d.Image == formerImage {
						if err := c.Cloud.KillApp(ctx, int(d.ID)); err != nil {
							t.Fatal(err)
						}
						break
					}
				}
				for range 30 {
					time.Sleep(20 * time.Second)
					count := 0
					for _, d := range c.State().PoolDroplets("web") {
						if d.Image == nextImage && !d.Phase.Leaving() && d.ID != 0 {
							count++
						}
					}
					if count > test.most {
						t.Fatalf("%d droplets are of a template that nobody knows to work", count)
					}
				}
				awaitImages(c, formerImage, 8)
				if test.end != nil {
					test.end(c)
					awaitImages(c, nextImage, 8)
				}
			})
		})
	}
}

// TestReleaseOnAnotherPort: a release whose application answers on another port and at another health path is rolled out and taken back
// without a failed request.
//
//test:tier full (slow)
func TestReleaseOnAnotherPort(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		behaviour := dosim.Behaviour{Port: 8081, HealthPath: "/ready"}
		if err := c.Cloud.SetBehaviour(context.Background(), dosim.Selector{Image: nextImage}, behaviour); err != nil {
			t.Fatal(err)
		}
		c.Doproxy("create", "-n", "4")
		c.AwaitServing("web", 4)
		clients := c.StartClients("web")
		applyEdited(t, c, formerImage, nextImage, "port: 8080", "port: 8081", "/health", "/ready")
		awaitImages(c, nextImage, 4)
		time.Sleep(time.Minute)
		c.Doproxy("rollout", "undo", "web")
		awaitImages(c, formerImage, 4)
		if b := c.State().Pools.Get("web").Backend; b.Port != 8080 || b.HealthPath != "/health" {
			t.Errorf("after the undo the backend is %+v", b)
		}
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("%+v", traffic)
		}
	})
}
