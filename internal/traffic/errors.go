package traffic

import (
	"maps"
	"math"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// reportErrors updates the only statistics that go through the store; see inventory.Node.PoolErrors.
func (c *Collector) reportErrors() {
	sum := newPeriod(time.Time{})
	c.mu.Lock()
	periods, _ := c.current() // none while HAProxy does not respond
	for _, p := range periods {
		sum.addPools(p, nil)
	}
	c.mu.Unlock()
	if next := errorRates(sum, c.o.State(), c.o.Node, c.reported); !maps.Equal(next, c.reported) {
		c.reported = next
		c.o.OnErrors(next)
	}
}

// errorRates returns the rates of the pools whose errors are elevated on any node. It keeps the reported rates that are still close.
func errorRates(p *Period, state *inventory.State, self string, reported map[string]inventory.ErrorRate) map[string]inventory.ErrorRate {
	elsewhere := map[string]bool{}
	for name, node := range state.Nodes.All() {
		for pool, rate := range node.PoolErrors {
			elsewhere[pool] = elsewhere[pool] || name != self && isElevated(rate)
		}
	}
	perSecond := func(n int64) float64 { return math.Round(100*float64(n)/p.Seconds) / 100 }
	isClose := func(now, last float64) bool { return math.Abs(now-last) <= last/4 }
	rates := map[string]inventory.ErrorRate{}
	for pool, c := range p.Pools {
		rate := inventory.ErrorRate{
			Requests: perSecond(max(c.Requests, c.App5xx+c.Proxy5xx)), AppErrors: perSecond(c.App5xx), ProxyErrors: perSecond(c.Proxy5xx),
		}
		if !isElevated(rate) && !elsewhere[pool] {
			continue
		}
		if last := reported[pool]; isElevated(rate) == isElevated(last) &&
			isClose(rate.Requests, last.Requests) && isClose(rate.AppErrors, last.AppErrors) && isClose(rate.ProxyErrors, last.ProxyErrors) {
			rate = last
		}
		rates[pool] = rate
	}
	return rates
}

func isElevated(r inventory.ErrorRate) bool { return r.AppErrors+r.ProxyErrors > r.Requests/100 }
