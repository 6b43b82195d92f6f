package condition

import (
	"slices"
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

func TestFailuresThatARollbackHasEndedAreNotCritical(t *testing.T) {
	for _, test := range []struct {
		name    string
		age     time.Duration
		failing []string
		want    bool
	}{
		{"just after the rollback", 18 * time.Second, nil, false},
		{"the restored droplet fails", 18 * time.Second, []string{"shop-0"}, true},
		{"failures continue", time.Minute, nil, true},
	} {
		st, now := newGroup(), time.Now()
		startRollout(st, st.Pools.Get("shop"), "app:v0")
		ended := now.Add(-test.age)
		st.Rollouts.Set("shop", &inventory.Rollout{Pool: "shop", Generation: 3, Phase: inventory.RolloutComplete, Started: ended, Since: ended})
		st.Generations.Set("shop/3",
			&inventory.Generation{Pool: "shop", Number: 3, Trigger: inventory.TriggerRevert, Restored: 1, Created: ended})
		st.Droplets.Set("shop-0", &inventory.Droplet{Name: "shop-0", ID: 1, Pool: "shop", Generation: 3, Phase: inventory.Serving})
		st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "running", FailingDroplets: test.failing,
			PoolErrors: map[string]inventory.ErrorRate{"shop": {Requests: 1, AppErrors: 0.26, Failures: 30}}})

		got := slices.ContainsFunc(Problems(st, nil, now), func(c inventory.Condition) bool { return c.Type == inventory.EventPoolErrors })
		if got != test.want {
			t.Errorf("%s: got pool.errors: %t, want %t", test.name, got, test.want)
		}
	}
}
