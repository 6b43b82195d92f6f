package agent_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestSavedCredentials: the copy on disk follows tokens and settings although HAProxy does not depend on them. A rebuild would otherwise
// bring a revoked token back.
func TestSavedCredentials(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("token", "create", "--name", "old", "--role", "admin")
		c.Doproxy("scale", "web=1")
		for _, step := range []struct {
			command []string
			isSaved func(*inventory.State) bool
		}{
			{[]string{"token", "revoke", "old"}, func(s *inventory.State) bool { return s.Tokens.Get("old") == nil }},
			{[]string{"token", "create", "--name", "new", "--role", "admin"}, func(s *inventory.State) bool { return s.Tokens.Get("new") != nil }},
			{[]string{"apply", "-f", writeFile(t, "limits: {cost_hourly: 3}")}, func(s *inventory.State) bool { return s.Settings.Limits.CostHourly > 0 }},
		} {
			time.Sleep(time.Minute)
			c.Doproxy(step.command...)
			time.Sleep(time.Minute)
			if saved, err := inventory.LoadState(filepath.Join(c.Nodes[0].Dir(), "inventory.json")); err != nil || !step.isSaved(saved) {
				t.Errorf("%v is not on the disk (%v)", step.command, err)
			}
		}
	})
}
