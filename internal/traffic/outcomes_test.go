package traffic

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

func TestOutcomes(t *testing.T) {
	type counts = haproxy.TrafficCounts
	for name, test := range map[string]struct {
		pool, app          counts
		maintenance        bool
		requests, failures int64
	}{
		"cut off":      {pool: counts{Requests: 9}, app: counts{Responses: 9, CutOff: 2}, requests: 9, failures: 2},
		"retried":      {pool: counts{Requests: 9}, app: counts{Responses: 9, FailedTries: 9}, requests: 9},
		"in progress":  {pool: counts{Requests: 9, InFlight: 9}},
		"no server":    {pool: counts{Requests: 9, ServerErrors: 9}, requests: 9, failures: 9},
		"maintenance":  {pool: counts{Requests: 9, ServerErrors: 9}, maintenance: true},
		"route checks": {pool: counts{Requests: 9, RouteChecks: 9}, app: counts{Responses: 9}},
		"local checks": {pool: counts{Requests: 9, RouteChecks: 7, EndsRouteChecks: true}, app: counts{Responses: 2}, requests: 2},
		"TCP":          {pool: counts{Failures: 2}, app: counts{Responses: 7}, requests: 9, failures: 2},
	} {
		st, pool := inventory.NewState(), &inventory.Pool{}
		pool.Backend.Maintenance = &inventory.Maintenance{Enabled: test.maintenance}
		st.Pools.Set("web", pool)
		last, now := &haproxy.Traffic{}, &haproxy.Traffic{Pools: map[string]counts{"web": test.pool}, Apps: map[string]counts{"web": test.app}}
		p, _ := (&meter{last: last}).measure(haproxy.Sample{Traffic: now}, func(string) bool { return true })
		var o outcomes
		o.addPools(p, last, now, st, st)
		if got := o.pools["web"].all.Since(time.Time{}); got != (verdict.Counts{Requests: test.requests, Failures: test.failures}) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestSlowRouteCheckIsNoClient: it would make a pool without clients count as used, and so move the reserved IP.
func TestSlowRouteCheckIsNoClient(t *testing.T) {
	state := inventory.NewState()
	state.Pools.Set("web", &inventory.Pool{})
	var o outcomes
	last := &haproxy.Traffic{}
	for i, step := range []struct {
		total          haproxy.TrafficCounts
		proxy5xx, want int64
	}{
		{total: haproxy.TrafficCounts{RouteChecks: 1}},
		{total: haproxy.TrafficCounts{RouteChecks: 1, Requests: 1, InFlight: 1}},
		{total: haproxy.TrafficCounts{RouteChecks: 1, Requests: 1}, proxy5xx: 1},
		{total: haproxy.TrafficCounts{RouteChecks: 1, Requests: 2}, proxy5xx: 1, want: 1},
	} {
		now := &haproxy.Traffic{Pools: map[string]haproxy.TrafficCounts{"web": step.total}}
		o.addPools(&Period{Pools: Table{"web": {Proxy5xx: step.proxy5xx}}}, last, now, state, state)
		last = now
		if got := o.pools["web"].all.Since(time.Time{}).Requests; got != step.want {
			t.Errorf("after period %d: got %d requests of clients, want %d", i, got, step.want)
		}
	}
}

// TestFirstRouteCheckIsNoClient: the agent sends it while it takes its first sample.
func TestFirstRouteCheckIsNoClient(t *testing.T) {
	state := inventory.NewState()
	state.Pools.Set("web", &inventory.Pool{})
	first := &haproxy.Traffic{Pools: map[string]haproxy.TrafficCounts{"web": {RouteChecks: 1}}}
	second := &haproxy.Traffic{Pools: map[string]haproxy.TrafficCounts{"web": {RouteChecks: 1, Requests: 1}}}

	var o outcomes
	o.skip(nil, first)
	o.addPools(&Period{Pools: Table{"web": {Proxy5xx: 1}}}, first, second, state, state)
	if got := o.pools["web"].all.Since(time.Time{}).Requests; got != 0 {
		t.Errorf("got %d requests of clients, want none", got)
	}
}

func TestOnlyANewPoolIsExcusedUntilItServes(t *testing.T) {
	for name, test := range map[string]struct {
		age       time.Duration
		hasServed bool
		want      int64
	}{
		"new":                 {},
		"lost its droplets":   {hasServed: true, want: 9},
		"agent has restarted": {age: time.Hour, want: 9},
	} {
		st, before := new(inventory.State), new(inventory.State)
		st.Pools.Set("web", &inventory.Pool{Desired: 1, Created: time.Now().Add(-test.age)})
		if test.hasServed {
			before.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", Phase: inventory.Serving})
		}
		now := &haproxy.Traffic{Pools: map[string]haproxy.TrafficCounts{"web": {Requests: 9}}}

		var o outcomes
		o.addPools(&Period{Pools: Table{"web": {Proxy5xx: 9}}}, &haproxy.Traffic{}, now, before, st)
		if got := o.pools["web"].all.Since(time.Time{}).Failures; got != test.want {
			t.Errorf("%s: got %d failures, want %d", name, got, test.want)
		}
	}
}

func TestRatesTellKindsOfFailuresApart(t *testing.T) {
	st := inventory.NewState()
	st.Pools.Set("web", &inventory.Pool{})
	now := &haproxy.Traffic{
		Pools: map[string]haproxy.TrafficCounts{"web": {Requests: 100}},
		Apps:  map[string]haproxy.TrafficCounts{"web": {Responses: 70, ServerErrors: 30, CutOff: 20}},
	}
	o := outcomes{pools: map[string]poolOutcomes{"web": {}}}
	for range 10 {
		o.expectAbandoned("web")
	}

	o.addPools(&Period{Pools: Table{"web": {Proxy5xx: 30}}}, &haproxy.Traffic{}, now, st, st)
	want := inventory.ErrorRate{Requests: 10, AppErrors: 5, CutOff: 2, ProxyErrors: 3, Abandoned: 1, Failures: 80}
	if got := o.pools["web"].rate(time.Now()); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestPercentageOfAFailingPoolIsCurrent(t *testing.T) {
	last := inventory.ErrorRate{Requests: 10, AppErrors: 8.7, Failures: 87}
	now := inventory.ErrorRate{Requests: 10, AppErrors: 10, Failures: 100}
	if isSimilar(now, last) {
		t.Error("got that the report of 87% stays at 100%, want a new report")
	}
}
