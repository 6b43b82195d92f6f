package agent_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestWebhookFilterWarnings checks that apply names filters that match nothing. A pool in the same file counts as existing.
func TestWebhookFilterWarnings(t *testing.T) {
	file := writeFile(t, `
pools: [{name: shop, min: 0, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}, backend: {hosts: [shop.test]}}]
notifications:
  webhooks:
    - {name: typo, url: "https://hooks.test/", format: slack, types: [node.down, nodes.draned, rolout, node.xyz], pools: [shpo]}
    - {name: good, url: "https://hooks.test/", format: slack, types: [node, droplet.died], pools: [shop]}
`)
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		for _, flag := range []string{"--dry-run", "--no-wait", "--no-wait"} {
			out := oneLine(c.Doproxy("apply", flag, "-f", file))
			for _, want := range []string{"mean node.silent?", "mean node.drained?", "mean rollout?", "one of node.absent", "mean shop?"} {
				if !strings.Contains(out, want) || strings.Contains(out, "webhook good") {
					t.Errorf("apply %s lacks %q, or warns of a good filter: %s", flag, want, out)
				}
			}
		}
	})
}
