package node

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// TestMissingResponseTimes: a node says so when its HAProxy logs no response times of a pool whose canary is judged, once
// there are answers.
func TestMissingResponseTimes(t *testing.T) {
	type generations = map[int64]inventory.GenerationSample
	begin := time.Unix(1_800_000_000, 0)
	for name, test := range map[string]struct {
		generations generations
		isMissing   bool
	}{
		"no canary":            {nil, false},
		"no requests yet":      {generations{1: {}, 2: {}}, false},
		"none were answered":   {generations{1: {Requests: 30, ConnectErrors: 20}, 2: {Requests: 30, ResponseErrors: 30}}, false},
		"none are logged":      {generations{1: {Requests: 30}, 2: {}}, true},
		"a share is logged":    {generations{1: {Requests: 300, ResponseTimes: inventory.ResponseTimes{4: 1}}, 2: {Requests: 30}}, false},
		"the canary is silent": {generations{1: {Requests: 19}, 2: {Requests: 1}}, true},
	} {
		r := NewReporter(ReporterOptions{Self: Identity{Name: "lb-1"}, Now: time.Now})
		r.SetSample(haproxy.Sample{Pools: map[string]inventory.PoolSample{"web": {Generations: generations{1: {}}}}})
		for i := range 2 {
			at := begin.Add(time.Duration(i) * time.Second)
			r.SetSample(haproxy.Sample{At: at, Counted: at, Pools: map[string]inventory.PoolSample{"web": {Generations: test.generations}}})
		}
		found := r.Conditions(SourceResponseTimes)
		if (len(found) == 1) != test.isMissing {
			t.Errorf("%s: %+v", name, found)
		}
		if test.isMissing && (found[0].Pool != "web" || !found[0].Since.Equal(begin)) {
			t.Errorf("%s: %+v, since %s", name, found[0], found[0].Since)
		}
		r.SetSample(haproxy.Sample{})
		if left := r.Conditions(SourceResponseTimes); len(left) > 0 {
			t.Errorf("%s: %+v is left after the canary", name, left)
		}
		r.SetSample(haproxy.Sample{Pools: map[string]inventory.PoolSample{"web": {Generations: test.generations}}})
		if found := r.Conditions(SourceResponseTimes); len(found) > 0 {
			t.Errorf("%s: %+v, although the requests predate the next canary", name, found)
		}
	}
}
