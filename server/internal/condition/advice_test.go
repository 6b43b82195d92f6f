package condition

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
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

// deployedGroup returns a state in which pool shop has just completed a deploy, and has an error rate.
func deployedGroup(rate inventory.ErrorRate, errors inventory.RolloutErrors) *inventory.State {
	st := newGroup()
	now := time.Now()
	st.Generations.Set("shop/1", &inventory.Generation{Pool: "shop", Number: 1, Created: now.Add(-time.Hour), Completed: now.Add(-time.Hour)})
	st.Generations.Set("shop/2", &inventory.Generation{
		Pool: "shop", Number: 2, Trigger: inventory.TriggerTemplate, Created: now, Completed: now, Template: st.Pools.Get("shop").Template,
	})
	st.Rollouts.Set("shop", &inventory.Rollout{Pool: "shop", Generation: 2, Stable: 2, Phase: inventory.RolloutComplete, Errors: errors})
	st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "running", PoolErrors: map[string]inventory.ErrorRate{"shop": rate}})
	return st
}

func TestAdviceAfterADeploy(t *testing.T) {
	atMax := []inventory.Condition{{Type: condition.AutoscalerLimited, Pool: "shop", Message: "needs 4 droplets", Fix: "raise max"}}
	const rollback = "roll back with `doproxy rollback shop`"
	for name, c := range map[string]struct {
		rate   inventory.ErrorRate
		errors inventory.RolloutErrors
		causes []inventory.Condition
		want   string
	}{
		"requests hang at max": {rate: inventory.ErrorRate{Requests: 10, ProxyErrors: 6, Abandoned: 6}, causes: atMax, want: "raise max"},
		"the application fails at max": {
			rate: inventory.ErrorRate{Requests: 10, AppErrors: 6}, causes: atMax, want: "raise max. If requests still fail then, " + rollback,
		},
		"the pool's rate still includes the better release": {
			rate: inventory.ErrorRate{Requests: 10, AppErrors: 7}, errors: inventory.RolloutErrors{OldPercent: 60, NewPercent: 100}, want: rollback,
		},
	} {
		st := deployedGroup(c.rate, c.errors)
		problems := append([]inventory.Condition{{Type: inventory.EventPoolErrors, Pool: "shop", Fix: "see the log"}}, c.causes...)
		addCauses(st, problems, time.Now())
		if got := problems[0].Fix; got != c.want {
			t.Errorf("%s: got the fix %q, want %q", name, got, c.want)
		}
	}
}
