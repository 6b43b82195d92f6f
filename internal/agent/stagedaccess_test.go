package agent_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestAccessRulesAreNotStaged: all nodes get them immediately, and keep them when the rest of the change is rolled back.
func TestAccessRulesAreNotStaged(t *testing.T) {
	runOnCall(t, agenttest.Options{}, func(c *onCall) {
		c.applyBlueGreen()
		changed := strings.Replace(blueGreen, "port: 8080", "port: 9999, access: [{deny: [203.0.113.0/24]}]", 1)
		c.Doproxy("apply", "--yes", "--no-wait", "-f", c.file(changed))
		for i, wait := range []time.Duration{2 * time.Second, 2 * time.Minute} {
			time.Sleep(wait)
			if staged := c.State().StagedBackends.Get("blue"); staged == nil || staged.IsPending() != (i == 0) {
				t.Errorf("after %s, the staged backend is %+v", wait, staged)
			}
			for _, n := range c.Nodes {
				if len(n.HAProxy.Backend("blue").Options.Access) != 1 {
					t.Errorf("after %s, %s lacks the access rule", wait, n.Name)
				}
			}
		}
	})
}
