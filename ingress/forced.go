package ingress

import "github.com/doproxy/doproxy/internal/model/eligibility"

// isForced reports whether an operator has chosen a node for the address, and that choice still counts. It does not outlast the node's
// ability to serve, so that a forgotten override cannot prevent a failover.
func (q *plan) isForced(name string, st nodeStatus) bool {
	a := q.assignment()
	return a != nil && a.Forced == name && st.IsLastResort()
}

// expireForce ends an operator's override once the holder needs none, or no longer holds the address.
func (p *addressPlanner) expireForce(q *plan) {
	a := q.assignment()
	if a == nil || a.Forced == "" || a.Forced == a.Want {
		return
	}
	st := p.nodes.holderStatusFor(q, a.Forced)
	isRepaired := st.State == eligibility.Eligible && st.Deficits == 0
	if a.Forced != a.Node || isRepaired {
		q.edit().Forced = ""
	}
}
