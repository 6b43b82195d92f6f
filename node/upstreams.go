package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// keepUpstreams keeps a pool's serving members while the store has lost their records, until the leader has admitted members again.
// last is the previous result, or nil.
func keepUpstreams(last, state *inventory.State) *inventory.State {
	if last == nil || last.Upstreams == state.Upstreams {
		return state
	}
	isAdmitted := func(d *inventory.Droplet) bool {
		return d.Phase != inventory.Booting || d.Upstream != nil && d.Upstream.IsDrained
	}
	next := *state
	for key := range state.Upstreams.Changed(last.Upstreams) {
		old := last.Upstreams.Get(key)
		if old == nil || old.Phase != inventory.Serving {
			continue
		}
		p := state.Pools.Get(old.Pool)
		if p != nil && old.IsSelectedBy(p) && !slices.ContainsFunc(state.PoolServers(p.Name), isAdmitted) {
			next.Upstreams.Set(key, old)
		}
	}
	return &next
}

// recheck is a run of passing health checks of an undrained member.
type recheck struct {
	revision inventory.Revision
	since    time.Time
}

// recheckTime returns how long an undrained member must be up. HAProxy does not report when a check ran, so its last result may predate
// the deploy. Within this time the next check has started, connected and ended, even if the application hangs.
func recheckTime(b inventory.Backend, checkTimeout time.Duration) time.Duration {
	b = b.WithDefaults()
	checkTimeout = cmp.Or(checkTimeout, schema.WithDefaults(haproxy.Timeouts{}).Check)
	return time.Duration(max(2, b.Rise))*time.Duration(b.CheckInterval) + checkTimeout
}
