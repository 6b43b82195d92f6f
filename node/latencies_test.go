package node

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// TestRegionLatencies: a report has the median of each region's checks, only where there are several regions, and stays the same
// while that changes little.
func TestRegionLatencies(t *testing.T) {
	state := &inventory.State{Inventory: 1}
	sample := haproxy.Sample{Servers: map[string]haproxy.ServerHealth{}}
	add := func(pool, region string, isUp bool, took time.Duration) {
		state.Pools.Set(pool, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: pool}})
		id := int64(state.Droplets.Len() + 1)
		name := fmt.Sprintf("%s-%d", pool, id)
		state.Droplets.Set(name, &inventory.Droplet{Name: name, Pool: pool, ID: id, Region: region, Phase: inventory.Serving})
		sample.Servers[pool+"/"+haproxy.ServerName(id)] = haproxy.ServerHealth{Checked: true, Up: isUp, CheckTime: took}
	}
	for _, took := range []time.Duration{0, time.Millisecond, 400 * time.Millisecond} {
		add("web", "nyc3", true, took)
	}
	add("web", "ams3", true, 80*time.Millisecond)
	add("web", "ams3", false, 2*time.Second)
	add("web", "sgp1", false, 0)
	add("api", "nyc3", true, time.Millisecond)
	ms := func(n int) inventory.Duration { return inventory.Duration(time.Duration(n) * time.Millisecond) }
	var r regionLatencies
	for i, test := range []struct{ took, want int }{{80, 80}, {95, 80}, {61, 80}, {120, 120}, {100, 120}, {3, 3}, {7, 3}, {0, 3}, {9, 9}} {
		sample.Complete = time.Unix(int64(i+1), 0)
		sample.Servers["web/www-4"] = haproxy.ServerHealth{Checked: true, Up: true, CheckTime: time.Duration(test.took) * time.Millisecond}
		want := map[string]map[string]inventory.Duration{"web": {"nyc3": ms(1), "ams3": ms(test.want)}}
		if got := r.update(state, sample); !reflect.DeepEqual(got, want) {
			t.Errorf("step %d: %v, want %v", i, got, want)
		}
	}
}
