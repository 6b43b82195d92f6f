package simulation

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	drainDeadline  = 5 * time.Minute  // of the pool's policy
	removeDeadline = 30 * time.Second // within which each HAProxy takes out what is to be deleted
)

// checkDelete: before a droplet is deleted, no HAProxy may send it requests, and each whose node reports must have taken it out, unless
// doproxy has waited for as long as it says.
func (w *world) checkDelete(c *agenttest.Cluster, n *agenttest.Node, id int) {
	state := c.LastState()
	var record *inventory.Droplet
	for _, d := range w.records(state) {
		if d.ID == int64(id) {
			record = d
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now, servingSince := time.Now(), w.serving[id]
	if record == nil || servingSince.IsZero() || now.Sub(servingSince) < steady {
		return
	}
	w.deleted[record.Name] = now
	leaves, isLeaving := w.leaving[record.Name]
	isOverdue := now.Sub(record.Since) >= removeDeadline
	if len(w.clocks) > 0 { // the record has a leader's time
		isOverdue = isLeaving && now.Sub(leaves) >= removeDeadline*9/10-lookEvery*requestEvery
	}
	for _, balancer := range c.Nodes {
		isThere, getsRequests := balancer.HAProxy.State(record.Pool, record.Name)
		isLive := state.Nodes.Get(balancer.Name) != nil && now.After(w.away.end(balancer).Add(steady))
		switch {
		case getsRequests && (!isLeaving || now.Sub(leaves) < w.shortestDrain()-lookEvery*requestEvery):
			w.failf("%s deletes %s, to which the HAProxy of %s sends requests", n.Name, record.Name, balancer.Name)
		case isThere && isLive && !isOverdue:
			w.failf("%s deletes %s, which the HAProxy of %s has not taken out", n.Name, record.Name, balancer.Name)
		}
	}
}

// shortestDrain is how long doproxy waits at least before it deletes a droplet that may get requests. w.mu is held.
func (w *world) shortestDrain() time.Duration { return w.shortest(drainDeadline) }

// shortest returns how long a leader's wait takes at least. A leader follows a clock that was set by a tenth of the time that passes.
// w.mu is held.
func (w *world) shortest(wait time.Duration) time.Duration {
	if len(w.clocks) > 0 {
		return wait * 9 / 10
	}
	return wait
}
