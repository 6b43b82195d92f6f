package simulation

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// linkFaults are what happens to the network between load balancers and droplets, while all else goes on.
var linkFaults = []kind{
	{6, func(w *world) (string, func()) {
		n, id, d := w.anyNode(), w.anyDroplet(), w.span()
		if id == 0 {
			return "", nil
		}
		link := link{n, w.nameOf(id)}
		return fmt.Sprintf("%s does not reach %s for %s", n.Name, link.droplet, d), func() {
			w.cut(link, d)
			n.HAProxy.Cut(link.droplet, true)
			w.endAfter(d, n.Name+" reaches "+link.droplet, func() { n.HAProxy.Cut(link.droplet, false) })
		}
	}},
	{3, func(w *world) (string, func()) {
		n, d := w.anyNode(), time.Minute+w.span()
		if w.isAnyOff {
			return "", nil
		}
		return fmt.Sprintf("%s reaches no droplet for %s", n.Name, d), func() {
			end := w.beginOutage(n, false)
			n.HAProxy.CutAll(true)
			w.endAfter(d, n.Name+" reaches droplets", func() { n.HAProxy.CutAll(false); end() })
		}
	}},
}

// link is the network between a load balancer and a droplet.
type link struct {
	node    *agenttest.Node
	droplet string
}

// cut notes that a droplet gives the clients of a load balancer no answers for some time.
func (w *world) cut(l link, d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cuts.begin(w, l, d)
}

// reaches says whether clients of a load balancer can count on a droplet that answers. While others are out of its reach, one that leaves
// may have been the only one for them. w.mu is held.
func (w *world) reaches(n *agenttest.Node, droplet string) bool {
	d := w.LastState().Droplets.Get(droplet)
	isLeaving := d != nil && d.Phase.Leaving()
	// A slow HAProxy finishes its current change before it applies the return.
	isReturning := w.delays[n] > 0 && time.Since(w.left[droplet]) < 2*w.delays[n]+lookEvery*requestEvery
	for l := range w.cuts {
		switch {
		case l.node != n || !time.Now().Before(w.cuts.end(l).Add(steady)):
		case isLeaving || l.droplet == droplet:
			return false
		case isReturning:
			w.reached[SlowReturn] = true
			return false
		}
	}
	return true
}

// isReachedByMost says whether half of the load balancers or more have reached a droplet for some time. w.mu is held.
func (w *world) isReachedByMost(droplet string) bool {
	return 2*w.countCutFrom(droplet) <= len(w.CurrentNodes())
}

// countCutFrom counts the nodes that do not reach a droplet, or recently did not. w.mu is held.
func (w *world) countCutFrom(droplet string) (cut int) {
	for _, n := range w.CurrentNodes() {
		if n == w.outage.node || time.Now().Before(w.cuts.end(link{n, droplet}).Add(steady)) {
			cut++
		}
	}
	return cut
}

// nameOf returns the name of a droplet.
func (w *world) nameOf(id int) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, of := range w.names {
		if of == id {
			return name
		}
	}
	return ""
}

// reportTime is how long a node may take to read and report a server that has come up.
const reportTime = 2 * time.Second

// noteRotation records since when most HAProxies send requests to each droplet. w.mu is held.
func (w *world) noteRotation(state *inventory.State) {
	for _, d := range w.records(state) {
		users := 0
		for _, n := range w.CurrentNodes() {
			if _, getsRequests := n.HAProxy.State(d.Pool, d.Name); getsRequests {
				users++
			}
		}
		if 2*users <= len(w.CurrentNodes()) {
			delete(w.inRotation, d.Name)
		} else if w.inRotation[d.Name].IsZero() {
			w.inRotation[d.Name] = time.Now()
		}
	}
}

// checkDown: a droplet is not evicted as down once most nodes could have reported that it gets requests. w.mu is held.
func (w *world) checkDown(d *inventory.Droplet) {
	switch since := w.inRotation[d.Name]; {
	case d.ReasonType != inventory.ReasonDown || since.IsZero():
	case time.Since(since) < reportTime:
		w.reached[RecoveryAtEviction] = true
	default:
		w.failf("%s leaves (%s), and most HAProxies have sent it requests for %s", d.Name, d.Reason, time.Since(since))
	}
}
