package agent_test

import (
	"strings"
	"testing"
	"time"
)

func TestPageDescribesTheNodesWithTraffic(t *testing.T) {
	runStorePages(t, func(c *storePages) {
		defer c.StartClients("web").Stop()
		c.bystander.HAProxy.CutAll(true)
		c.third.HAProxy.CutAll(true)
		time.Sleep(90 * time.Second)
		if got := strings.Join(c.take("/pager"), "\n"); strings.Contains(got, "pool.down") {
			t.Errorf("got %s, want no pool.down while clients are served", got)
		}
		c.wantText(c.Doproxy("status"), "warning pool.degraded web", "clients are served through "+c.holder.Name)

		c.holder.HAProxy.CutAll(true)
		time.Sleep(time.Minute)
		c.wantText(strings.Join(c.take("/pager"), "\n"), "clients get errors")
	})
}
