package simulation

import (
	"net/http"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// handover is for how long an agent that gave the leadership up may still send what it began.
const handover = 5 * time.Second

// leadership is who holds the leader key, and since when.
type leadership struct {
	name  string
	since time.Time
}

// noteLeader takes in who leads now. w.mu is held.
func (w *world) noteLeader(name string) {
	if name != w.leader.name {
		w.leader = leadership{name, time.Now()}
	}
}

// checkCaller: only the leader calls DigitalOcean, and whoever led before has stopped by the time that another one leads.
func (w *world) checkCaller(c *agenttest.Cluster, n *agenttest.Node, r *http.Request) {
	if r.Method == http.MethodGet && w.isRequesting.Load() {
		return // the node that serves a request reads, to check a template or to rebuild
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if l := w.leader; l.name != "" && l.name != n.Name && time.Since(l.since) > handover && c.LeaderOnRecord() == l.name {
		w.failf("%s sends %s %s, and %s leads for %s", n.Name, r.Method, r.URL.Path, l.name, time.Since(l.since))
	}
}
