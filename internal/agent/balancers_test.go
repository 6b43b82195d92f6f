package agent_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

func TestLoadBalancerSettings(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		fails := func(want string, args ...string) {
			_, stderr, exit := c.Try(args...)
			if exit == 0 || !strings.Contains(oneLine(stderr), want) {
				t.Errorf("%v: exit code %d, want an error with %q: %s", args, exit, want, stderr)
			}
		}
		file := func(section string) string { return writeFile(t, "load_balancers: "+section+"\n") }
		c.Doproxy("scale", "web=1")
		fails("load_balancers.count", "apply", "-f", file("{size: s-1vcpu-1gb}"))
		fails("load_balancers.count", "apply", "-f", file("{count: 0}"))
		fails("load_balancers.size", "apply", "-f", file("{count: 3, size: s-none}"))
		fails("must stay nyc3", "apply", "-f", file("{count: 3, region: fra1}"))
		if stored := c.State().Settings.LoadBalancers; stored != nil {
			t.Errorf("stored without a valid request: %+v", stored)
		}

		fails("not in effect: cannot add or remove load balancers: the inventory is in etcd", "apply", "-f", file("{count: 5}"))
		fails("load_balancers.image", "apply", "-f", file("{image: debian-99-x64}"))
		c.Doproxy("apply", "-f", writeFile(t, "limits: {droplets: 9}\n"))
		c.Doproxy("apply", "--no-wait", "-f", file("{replace_after: 1m}"))
		if stored := c.State().Settings.LoadBalancers; !stored.IsEnabled() || stored.Count != 5 {
			t.Errorf("an omission changed the settings to %+v", stored)
		}

		c.PutRecord("load-balancers", `{"cluster": "shop", "by_name": {"shop-lb-4": {"name": "shop-lb-4", "phase": "booting"}}}`)
		time.Sleep(time.Second)
		fails("shop-lb-4 is being added or removed", "node", "restart", "--all")
	})
}
