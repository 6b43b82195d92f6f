package simulation

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

// balancerFaults are what happens to load balancers, and between them and the store.
var balancerFaults = []kind{
	{8, func(w *world) (string, func()) {
		n, d := w.anyNode(), w.span()
		if !n.IsRunning() {
			return "", nil
		}
		return fmt.Sprintf("the agent of %s crashes for %s", n.Name, d), func() { w.crash(n, d) }
	}},
	{4, func(w *world) (string, func()) {
		n := w.anyNode()
		if !n.IsRunning() {
			return "", nil
		}
		return "the agent of " + n.Name + " restarts", func() { w.restart(n) }
	}},
	{4, func(w *world) (string, func()) {
		n, d := w.anyNode(), w.span()
		if !n.IsRunning() || w.isAnyOff {
			return "", nil
		}
		return fmt.Sprintf("the machine of %s is off for %s", n.Name, d), func() {
			end := w.beginOutage(n, true)
			w.isAway(n, d)
			n.PowerOff()
			w.endAfter(d, "the machine of "+n.Name+" starts", func() { n.PowerOn(); end() })
		}
	}},
	{3, func(w *world) (string, func()) {
		n, d := w.anyNode(), time.Duration(1+w.random.IntN(30))*time.Second
		if w.isAnyOff {
			return "", nil
		}
		return fmt.Sprintf("HAProxy of %s ends for %s", n.Name, d), func() {
			end := w.beginOutage(n, false)
			w.isAway(n, d)
			n.HAProxy.SetRunning(false)
			w.endAfter(d, "HAProxy of "+n.Name+" starts", func() { n.HAProxy.SetRunning(true); end() })
		}
	}},
	{3, func(w *world) (string, func()) {
		n, d := w.anyNode(), min(w.span(), drainDeadline/2)
		if w.isAnyOff {
			return "", nil
		}
		return fmt.Sprintf("HAProxy of %s refuses changes for %s", n.Name, d), func() {
			w.isAnyOff = true
			w.refuse(n, errors.New("cannot allocate memory"))
			w.endAfter(d, "HAProxy of "+n.Name+" takes changes", func() {
				w.isAnyOff = false
				w.refuse(n, nil)
				w.excuse() // until it has checked the droplets that it did not know
			})
		}
	}},
	{4, func(w *world) (string, func()) {
		n, d, delay := w.anyNode(), w.span(), time.Duration(1+w.random.IntN(8))*time.Second
		return fmt.Sprintf("HAProxy of %s takes %s for a change for %s", n.Name, delay, d), func() { w.slowDown(n, delay, d) }
	}},
	{6, func(w *world) (string, func()) {
		n, d := w.anyNode(), w.span()
		store := n.Store
		return fmt.Sprintf("%s loses the store for %s", n.Name, d), func() {
			store.Partition()
			w.isAway(n, d)
			w.endAfter(d, n.Name+" has the store", store.Heal)
		}
	}},
	{4, func(w *world) (string, func()) {
		n, count := w.anyNode(), 1+w.random.IntN(4)
		return fmt.Sprintf("%d answers of the store to %s are lost", count, n.Name), func() { n.Store.FailCommits(count, inventorytest.After) }
	}},
	{4, func(w *world) (string, func()) {
		n, d, latency := w.anyNode(), w.span(), time.Duration(w.random.IntN(20_000))*time.Millisecond
		return fmt.Sprintf("the store is %s away from %s for %s", latency, n.Name, d), func() {
			n.SetStoreDelay(latency)
			w.isAway(n, d+latency)
			w.endAfter(d, "the store is near "+n.Name, func() { n.SetStoreDelay(0) })
		}
	}},
	{3, func(w *world) (string, func()) {
		n, d := w.anyNode(), time.Duration(w.random.IntN(7200)-3600)*time.Second
		return fmt.Sprintf("the clock of %s is set to be %s ahead", n.Name, d), func() {
			n.SetClock(d)
			w.mu.Lock()
			defer w.mu.Unlock()
			w.clocks[n] = true
		}
	}},
}

// crash has an agent that runs be away for some time.
func (w *world) crash(n *agenttest.Node, d time.Duration) {
	n.Crash()
	w.isAway(n, d)
	w.endAfter(d, "the agent of "+n.Name+" starts", n.Start)
}

// slowDown has each change of a HAProxy take longer for some time.
func (w *world) slowDown(n *agenttest.Node, delay, d time.Duration) {
	set := func(delay time.Duration) {
		n.HAProxy.SetDelay(delay)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.slowest[n], w.delays[n] = max(w.slowest[n], delay), delay
	}
	set(delay)
	w.endAfter(d, "HAProxy of "+n.Name+" is fast", func() { set(0) })
}

// refuse has a HAProxy refuse changes, or take them again.
func (w *world) refuse(n *agenttest.Node, err error) {
	n.HAProxy.RefuseChanges(err)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil && time.Now().Before(w.away.end(n)) {
		w.frozen[n], w.reached[RejectionWithoutAgent] = period{since: w.refusing[n], until: time.Now()}, true
	}
	if delete(w.refusing, n); err != nil {
		w.refusing[n] = time.Now()
		if time.Now().Before(w.away.end(n)) { // it has had no change since then either
			w.refusing[n] = w.away[n].since
		}
	}
}

// excuse lets clients fail for as long as HAProxy may need to find out what has just happened.
func (w *world) excuse() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.excusedUntil = time.Now().Add(checkTime)
}

// isAway notes that the cluster does not hear of a node for some time.
func (w *world) isAway(n *agenttest.Node, d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.away.begin(w, n, d)
}

// withAwaited returns the cluster without the nodes that are given up: nothing waits for their HAProxies any more.
func (w *world) withAwaited(c *agenttest.Cluster) *agenttest.Cluster {
	w.mu.Lock()
	defer w.mu.Unlock()
	awaited := *c
	awaited.Nodes = slices.DeleteFunc(slices.Clone(c.CurrentNodes()), w.isGivenUp)
	return &awaited
}

// isGivenUp says whether the cluster has not heard of a node for as long as a drain may take. w.mu is held.
func (w *world) isGivenUp(n *agenttest.Node) bool {
	now := time.Now()
	return now.Before(w.away.end(n)) && now.Sub(w.away[n].since) >= w.shortestDrain()
}
