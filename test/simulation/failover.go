package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	// failoverLimit is how long a reserved IP may stay at a load balancer that serves nobody, while nothing stands in its way.
	failoverLimit = 45 * time.Second
	// holdDown is the default of ingress.hold_down.
	holdDown = 5 * time.Second
)

// comebacks are events after which a reserved IP needs a load balancer that has just come back with servers that are gone.
var comebacks = []kind{
	{1, func(w *world) (string, func()) {
		n, d := w.anyNode(), drainDeadline+5*time.Minute // the first drain waits for it
		if !w.ReservedIP.IsValid() || !n.IsRunning() {
			return "", nil
		}
		return fmt.Sprintf("the agent of %s crashes for %s, while all droplets are replaced", n.Name, d), func() {
			n.Crash()
			w.isAway(n, d)
			w.endAfter(d, "the agent of "+n.Name+" starts with a slow HAProxy, and the others crash", func() {
				w.slowDown(n, 8*time.Second, time.Minute)
				n.Start()
				for _, other := range w.CurrentNodes() {
					if other != n && other.IsRunning() {
						w.crash(other, 10*time.Second)
					}
				}
			})
			w.try("rollout", "restart", w.target.name, "--no-wait")
			w.next = w.next.Add(d)
		}
	}},
}

// outage is that of the one load balancer which serves nobody.
type outage struct {
	node *agenttest.Node // nil: all serve
	// isOff says that its agent has ended, too.
	isOff bool
	// movable is since when nothing stands in the way of its reserved IP.
	movable time.Time
}

// beginOutage notes that a load balancer serves nobody, and returns what ends that.
func (w *world) beginOutage(n *agenttest.Node, isOff bool) (end func()) {
	set := func(o outage) {
		w.excuse()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.isAnyOff, w.outage = o.node != nil, o
	}
	set(outage{n, isOff, time.Now()})
	return func() { set(outage{}) }
}

// checkHolder: the reserved IP goes to no load balancer whose HAProxy has none of the droplets that serve.
func (w *world) checkHolder(holder *agenttest.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, isRefusing := w.refusing[holder]
	hasMoved := w.ReservedIP.IsValid() && w.holder != nil && holder != nil && holder != w.holder
	if w.holder = holder; !hasMoved || isRefusing || time.Now().Before(w.away.end(holder)) {
		return // the call may have been on its way when that began
	}
	for _, p := range w.pools {
		w.checkServers(holder, p)
	}
}

// checkServers: the new holder of the reserved IP has one of a pool's serving droplets. w.mu is held.
func (w *world) checkServers(holder *agenttest.Node, p *poolModel) {
	lacking := ""
	for _, d := range w.LastState().PoolDroplets(p.name) {
		since, answers := w.serving[int(d.ID)]
		if isThere, _ := holder.HAProxy.State(d.Pool, d.Name); isThere && d.Phase == inventory.Serving {
			return
		} else if d.Phase == inventory.Serving && answers && time.Since(since) >= steady {
			lacking = d.Name
		}
	}
	if lacking != "" {
		w.failf("the reserved IP goes to %s, whose HAProxy lacks %s and all others that serve", holder.Name, lacking)
	}
}

// checkFailover: the reserved IP leaves a load balancer that serves nobody.
func (w *world) checkFailover(holder *agenttest.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	o, now := &w.outage, time.Now()
	switch {
	case !w.ReservedIP.IsValid() || o.node == nil:
	case holder != o.node || !w.canFailOver():
		o.movable = now
	case now.Sub(o.movable) > failoverLimit:
		w.failf("the reserved IP is at %s, which serves nobody, and could have moved for %s", holder.Name, failoverLimit)
		o.movable = now.Add(time.Hour) // once is enough
	}
}

// canFailOver says whether nothing keeps the reserved IP at the load balancer that serves nobody. w.mu is held.
func (w *world) canFailOver() bool {
	state, now := w.LastState(), time.Now()
	if a := state.Assignments.Get(w.ReservedIP); state.Pause != nil ||
		a != nil && len(a.Moves) > 0 && time.Since(a.Since) < holdDown<<(len(a.Moves)-1) {
		return false
	}
	isThrottled := func(c inventory.Condition) bool { return c.Type == inventory.EventThrottled }
	if w.hasThrottled && state.Report != nil && slices.ContainsFunc(state.Report.Conditions, isThrottled) {
		return false
	}
	hasSuccessor := false
	hasCaller := false // some node can call DigitalOcean
	for _, n := range w.CurrentNodes() {
		_, isRefusing := w.refusing[n]
		isOff := n == w.outage.node && w.outage.isOff
		if isRefusing || (!isOff && now.Before(w.away.end(n))) {
			return false
		}
		if !isOff && !now.Before(w.noAPI.end(n)) {
			hasCaller = true
		}
		if m := state.Members.Get(n.Name); n != w.outage.node && m != nil && m.Drained.IsZero() {
			hasSuccessor = hasSuccessor || slices.ContainsFunc(w.records(state), func(d *inventory.Droplet) bool {
				_, getsRequests := n.HAProxy.State(d.Pool, d.Name)
				return getsRequests && d.Phase == inventory.Serving
			})
		}
	}
	if !hasSuccessor || !hasCaller {
		return false
	}

	faults, err := w.Cloud.Faults(w.Context())
	return err == nil && !slices.ContainsFunc(faults, func(f dosim.Fault) bool { return !strings.HasPrefix(f.Path, "/v2/droplets") })
}
