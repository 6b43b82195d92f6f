package condition

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestProblems(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	ago := func(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }
	for name, test := range map[string]struct {
		rate        inventory.ErrorRate
		booting     time.Time
		maintenance bool
		haproxy     string
		absent      *inventory.Member
		want        string
	}{
		"healthy":         {},
		"low traffic":     {rate: inventory.ErrorRate{Requests: 0.4, AppErrors: 0.4}},
		"low ratio":       {rate: inventory.ErrorRate{Requests: 1000, AppErrors: 40}},
		"errors":          {rate: inventory.ErrorRate{Requests: 100, AppErrors: 3, ProxyErrors: 3}, want: "pool.errors"},
		"maintenance":     {rate: inventory.ErrorRate{Requests: 9, ProxyErrors: 9}, maintenance: true, want: "pool.maintenance"},
		"new pool":        {booting: ago(1), want: "pool.empty"},
		"clients wait":    {booting: ago(1), rate: inventory.ErrorRate{Requests: 9, ProxyErrors: 9}, want: "pool.down"},
		"never starts":    {booting: ago(11), want: "pool.down"},
		"hung HAProxy":    {haproxy: "failed", maintenance: true, want: "haproxy.down pool.maintenance"},
		"restart":         {absent: &inventory.Member{Silent: ago(1), Restarting: ago(99), RestartSince: ago(1)}, want: "node.restarting"},
		"failed restart":  {absent: &inventory.Member{Silent: ago(3), Restarting: ago(99), RestartSince: ago(3)}, want: "node.silent"},
		"drained first":   {absent: &inventory.Member{Silent: ago(1), Drained: ago(2)}, want: "node.drained"},
		"drained if dead": {absent: &inventory.Member{Silent: ago(2), Drained: ago(1)}, want: "node.silent"},
	} {
		st := &inventory.State{Settings: &inventory.Settings{}, Leader: inventory.Leader{Name: "lb-1"}}
		pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web"}, Desired: 1}
		pool.Backend.Maintenance = &inventory.Maintenance{Enabled: test.maintenance}
		st.Pools.Set("web", pool)
		droplet := &inventory.Droplet{Name: "web-1", Pool: "web", Phase: inventory.Serving}
		if !test.booting.IsZero() {
			droplet.Phase, droplet.Created = inventory.Booting, test.booting
		}
		st.Droplets.Set("web-1", droplet)
		st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", Features: inventory.KnownFeatures(), HAProxy: cmp.Or(test.haproxy, "running"),
			PoolErrors: map[string]inventory.ErrorRate{"web": test.rate}})
		if m := test.absent; m != nil {
			m.Name = "lb-2"
			st.Members.Set(m.Name, m)
		}
		var types []string
		for _, c := range Problems(st, nil, now) {
			types = append(types, string(c.Type))
		}
		if got := strings.Join(types, " "); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
