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
	for l := range w.cuts {
		if l.node == n && time.Now().Before(w.cuts.end(l).Add(steady)) && (isLeaving || l.droplet == droplet) {
			return false
		}
	}
	return true
}

// isReachedByMost says whether half of the load balancers or more have reached a droplet for some time. w.mu is held.
func (w *world) isReachedByMost(droplet string) bool {
	cut := 0
	for _, n := range w.Nodes {
		if n == w.outage.node || time.Now().Before(w.cuts.end(link{n, droplet}).Add(steady)) {
			cut++
		}
	}
	return 2*cut <= len(w.Nodes)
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

// checkDown: a droplet leaves for being down only if no more than half of the HAProxies send it requests. w.mu is held.
func (w *world) checkDown(d *inventory.Droplet) {
	if d.ReasonType != inventory.ReasonDown {
		return
	}
	users := 0
	for _, n := range w.Nodes {
		if _, getsRequests := n.HAProxy.State(pool, d.Name); getsRequests {
			users++
		}
	}
	if 2*users > len(w.Nodes) {
		w.failf("%s leaves (%s), and %d HAProxies of %d send it requests", d.Name, d.Reason, users, len(w.Nodes))
	}
}
