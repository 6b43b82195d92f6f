package agent_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestCanaryIsJudgedByWhatNodesCount: a template whose droplets answer with errors or slowly is taken back, and another one is
// rolled out, by nothing but the figures that the nodes report.
//
//test:tier full (slow)
func TestCanaryIsJudgedByWhatNodesCount(t *testing.T) {
	const stable, next = "debian-12-x64", "ubuntu-24-04-x64"
	usual := dosim.Behaviour{Slow: dosim.Duration(20 * time.Millisecond), SlowSpread: 1.5}
	failing, slow := usual, usual
	failing.ErrorRate = 0.2
	slow.Slow *= 3
	configure := func(_ string, f *config.File) {
		f.Pools[0].Rollout = &inventory.RolloutPolicy{Canary: &inventory.Canary{Droplets: inventory.Amount{N: 1}}}
	}
	for name, test := range map[string]struct {
		behaviour dosim.Behaviour // of droplets of the next image
		image     string          // of all droplets in the end
	}{
		"as before":        {usual, next},
		"errors":           {failing, stable},
		"three times slow": {slow, stable},
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, agenttest.Options{Configure: configure}, func(c *agenttest.Cluster) {
				ctx := context.Background() // that of t belongs to real time
				for image, behaviour := range map[string]dosim.Behaviour{stable: usual, next: test.behaviour} {
					if err := c.Cloud.SetBehaviour(ctx, dosim.Selector{Image: image}, behaviour); err != nil {
						t.Fatal(err)
					}
				}
				c.Doproxy("create", "-n", "3")
				c.AwaitServing("web", 3)
				clients := c.StartClients("web")
				defer clients.Stop()
				file := filepath.Join(t.TempDir(), "pools.yml")
				spec := strings.Replace(c.Doproxy("pools", "get", "web", "-o", "yaml"), stable, next, 1)
				if err := os.WriteFile(file, []byte(spec), 0o600); err != nil {
					t.Fatal(err)
				}
				c.Doproxy("apply", "-f", file, "--no-wait")
				var rollout *inventory.Rollout
				for range 20 { // minutes at most
					time.Sleep(time.Minute)
					if rollout = c.State().Rollouts.Get("web"); rollout.Phase == inventory.RolloutComplete {
						break
					}
				}
				if rollout.Phase != inventory.RolloutComplete {
					t.Errorf("%+v, %+v", rollout, rollout.Analysis)
				}
				for _, d := range c.State().PoolDroplets("web") {
					if d.Image != test.image {
						t.Errorf("%s is of %s", d.Name, d.Image)
					}
				}
			})
		})
	}
}
