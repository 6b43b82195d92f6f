package condition

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestFailingAPIComesBeforeARecentDeploy(t *testing.T) {
	st := newGroup()
	p := st.Pools.Get("shop")
	p.Desired = 2
	startRollout(st, p, "app:v0")
	local := []inventory.Condition{
		{Type: inventory.EventPoolDown, Pool: "shop", Fix: "see the log"},
		{Type: inventory.EventCloudUnavailable, Message: "DigitalOcean's API returns 503"},
	}

	got := Describe(Problems(st, local, time.Now())[0])
	for _, want := range []string{"DigitalOcean's API returns 503", "status page"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

func TestClientsAreServedOnlyIfTheirResponsesAgree(t *testing.T) {
	for want, rate := range map[string]inventory.ErrorRate{
		clientsAreServed:                 {},
		"3 of 3 requests failed":         {Requests: 0.1, AppErrors: 0.1, Failures: 3},
		"40% of clients give up waiting": {AbandonedPercent: 40},
	} {
		st := newGroup()
		st.Droplets.Set("shop-0", &inventory.Droplet{Name: "shop-0", ID: 1, Pool: "shop", Phase: inventory.Serving})
		st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "running", PoolErrors: map[string]inventory.ErrorRate{"shop": rate}})
		m := newImpact(st, nil, func(string) bool { return true }, time.Now())
		for _, got := range []string{m.describePool(st.Pools.Get("shop")), m.describeCluster()} {
			if !strings.HasSuffix(got, want) {
				t.Errorf("got %q, want %q at its end", got, want)
			}
		}
	}
}
