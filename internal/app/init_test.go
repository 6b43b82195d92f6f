package app

import (
	"testing"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/test/agenttest"
)

func withoutPools(_ string, file *config.File) { file.Pools = nil }

func TestInitFileRuns(t *testing.T) {
	t.Chdir(t.TempDir())
	helpOutput(t, "init", "--image", "registry.example.com/shop:v1", "--domain", "www.example.com")
	agenttest.Run(t, agenttest.Options{Nodes: 1, Configure: withoutPools}, func(c *agenttest.Cluster) {
		c.Doproxy("apply", "-f", "pools.yml")
		c.AwaitServing("web", 2)
	})
}
