package node

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// untimedRequests is how many requests droplets must have got until it is odd that none of their answers was logged.
const untimedRequests = 20

// timesCheck finds the pools for which HAProxy logs no response times.
type timesCheck struct {
	// earlier has each pool's requests in its first sample. They may predate the logging, or this agent.
	earlier map[string]int64
}

// missingTimes returns a condition for each pool that has a canary and of which HAProxy logs no response times. before are
// the conditions that it returned last.
func (t *timesCheck) missingTimes(node string, sample haproxy.Sample, before []inventory.Condition) (all []inventory.Condition) {
	earlier := t.earlier
	t.earlier = map[string]int64{}
	for pool, measured := range lists.ByKey(sample.Pools) {
		if len(measured.Generations) == 0 {
			continue
		}
		var requests, timed int64
		for _, generation := range measured.Generations {
			requests += generation.Requests - generation.ServerErrors - generation.ConnectErrors - generation.ResponseErrors
			timed += generation.ResponseTimes.Count()
		}
		t.earlier[pool] = requests
		if first, isKnown := earlier[pool]; isKnown {
			t.earlier[pool] = first
		}
		if requests-t.earlier[pool] < untimedRequests || timed > 0 {
			continue
		}
		c := inventory.Condition{
			Key: "response-times " + pool, Type: condition.HAProxyUntimed, Pool: pool, Node: node, Since: timing.Stamp(sample.Counted),
			Message: fmt.Sprintf("HAProxy on %s does not log response times for pool %s: canary analysis uses only the error rate", node, pool),
			Fix: "copy the .LogResponses lines from `doproxy generate --default-template` into your HAProxy template, then run `doproxy " +
				"reload --all`; see `doproxy help docs/haproxy-template.md#response-times`",
		}
		if i := slices.IndexFunc(before, func(old inventory.Condition) bool { return old.Key == c.Key }); i >= 0 {
			c.Since = before[i].Since
		}
		all = append(all, c)
	}
	return all
}
