package simulation

import (
	"fmt"
	"path"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// lateWrites are events after which the store gets what its writer has long given up on.
var lateWrites = []kind{
	{6, func(w *world) (string, func()) {
		n, d, crashAfter := w.anyNode(), time.Duration(1+w.random.IntN(30))*time.Second, time.Duration(w.random.IntN(30))*time.Second
		if !n.IsRunning() || w.isAnyLate {
			return "", nil
		}
		return fmt.Sprintf("what %s writes reaches the store after %s", n.Name, d), func() {
			w.isAnyLate = true
			w.isAway(n, d)
			release := n.HoldCommits()
			if crashAfter < d {
				w.endAfter(crashAfter, "the agent of "+n.Name+" restarts", func() { w.restart(n) })
			}
			w.endAfter(d, "the store gets what "+n.Name+" wrote", func() {
				w.isAnyLate = false
				leader := w.LeaderOnRecord()
				w.checkWriter(n, leader, release())
			})
		}
	}},
}

// restart stops and starts an agent that runs.
func (w *world) restart(n *agenttest.Node) {
	if !n.IsRunning() {
		return
	}
	if slowest := w.slowest[n]; slowest > 0 { // it waits for its HAProxy, and its report may end meanwhile
		w.isAway(n, slowest)
	}
	n.Stop()
	n.Start()
}

// checkWriter: the store takes what only the leader writes from no other node.
func (w *world) checkWriter(n *agenttest.Node, leader string, taken []inventory.Txn) {
	if leader == n.Name {
		return
	}
	for _, txn := range taken {
		for _, op := range txn.Ops {
			if kind, _ := inventory.ParseKey(op.Key); kind == inventory.DropletKind || path.Base(op.Key) == "report" {
				w.failf("the store takes %s from %s, and %q leads", op.Key, n.Name, leader)
			}
		}
	}
}
