package ingress

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Observe notes what the state says of nodes, and which inventory.Verify was asked for. Call it
// before each Plan.
func (f *Facts) Observe(s *inventory.State, now time.Time) {
	if !trusted(s) {
		return
	}
	f.nodes.Observe(s, now)
	if !f.hasInherited {
		f.inheritMoves(s, now)
		f.hasInherited = true
	}
	f.observeMoves(s, now)
	if v := s.Verify; v != nil && v.ID != f.verify {
		f.verify, f.verifySeen = v.ID, now
		if v.Repair {
			f.clearBackoff()
		}
	}
}

// observeMoves records which moves are over, and since when each manual failover is pending.
func (f *Facts) observeMoves(s *inventory.State, now time.Time) {
	for at, a := range s.Assignments.All() {
		ip := f.addresses[at]
		if !a.Verified.IsZero() && !ip.calling {
			ip.endMove(a.Node)
		}
		if a.Want != "" {
			ip.requested = timing.Sooner(ip.requested, now)
		} else {
			ip.requested = time.Time{}
		}
		f.addresses[at] = ip
	}
}

// trusted says that the state may be acted upon at all.
func trusted(s *inventory.State) bool { return s.Listed && s.Err == nil && s.Settings != nil }

// nodeView answers which nodes may get clients. It decides nothing about any address or name.
type nodeView struct {
	state     *inventory.State
	order     []string // of the nodes with a report, by name
	standings eligibility.Standings
	doubles   map[string][]inventory.Duplicate // by node, those that were asked for
}

func newNodeView(s *inventory.State, standings eligibility.Standings) *nodeView {
	return &nodeView{s, slices.Sorted(s.Nodes.Keys()), standings, map[string][]inventory.Duplicate{}}
}

// excuseUnreported lets nodes keep their traffic if they only look stopped because their reports cannot reach this store.
func (v *nodeView) excuseUnreported(names []string) {
	for _, name := range names {
		if s := v.standings[name]; s.State == eligibility.Failed && s.Cause == eligibility.Stopped {
			s.State = eligibility.Suspect
			v.standings[name] = s
		}
	}
}

// nodeStatus is a node's standing, with its report or nil.
type nodeStatus struct {
	eligibility.Standing
	node *inventory.Node
}

func (st nodeStatus) isSettled() bool { return st.State == eligibility.Eligible }
func (st nodeStatus) isDrained() bool { return st.State == eligibility.Drained }

// failed returns the status of a node that has failed for one more reason.
func (st nodeStatus) failed(reason string) nodeStatus {
	st.Serves = false
	if !st.MustLeave() {
		st.State = eligibility.Failed
		st.Cause = eligibility.Stopped
		st.Reason = reason
	}
	return st
}

// status returns that of a node. One that is not known has failed.
func (v *nodeView) status(name string) nodeStatus {
	standing, isKnown := v.standings[name]
	st := nodeStatus{standing, v.state.Nodes.Get(name)}
	switch {
	case !isKnown:
		return st.failed(name + " is unknown")
	case st.node == nil && (st.MayTake() || st.Serves):
		return st.failed(name + " is unresponsive")
	}
	return st
}

// nodeOfDroplet is the live node with this droplet, or empty.
func (v *nodeView) nodeOfDroplet(droplet int64) string {
	for _, name := range v.order {
		if droplet != 0 && v.state.Nodes.Get(name).Droplet == droplet {
			return name
		}
	}
	return ""
}
