package eligibility

import (
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// State is what becomes of a node's traffic.
type State string

// The states of a node.
const (
	// Eligible nodes take traffic.
	Eligible State = "eligible"
	// Recovering nodes failed a short time ago. They take traffic that no Eligible node can.
	Recovering State = "recovering"
	// Suspect nodes keep their traffic and get no more.
	Suspect State = "suspect"
	// Failed nodes lose their traffic.
	Failed State = "failed"
	// Drained nodes lose it by request.
	Drained State = "drained"
)

// Cause is what is wrong with a node. It is empty if nothing is.
type Cause string

// The causes, worst first.
const (
	// Stopped means that the node's agent or HAProxy does not run.
	Stopped Cause = "stopped"
	// CutOff means that the node has no connection to the internet.
	CutOff Cause = "cut off"
	// Lagging means that its HAProxy lacks the current servers.
	Lagging Cause = "lagging"
	// Outranked means that another node serves clients better.
	Outranked Cause = "outranked"
)

// Standing is a node's state, and why.
type Standing struct {
	State State
	Cause Cause
	// Reason is a sentence about the node. It is empty if the node may take traffic.
	Reason string
	// Serves means that the node is known to serve clients, whatever it lacks.
	Serves bool
	// Deficits counts the checks that the node fails and another one passes, however briefly, and even if no request needs them.
	Deficits int
	// Unreachable are the pools that the node has not reached for long, while another node has. They may be without requests.
	// ReachesNoPool means that it reaches no other.
	Unreachable   []string
	ReachesNoPool bool
	// IsClosedToPeers means that no peer has connected to its public address for long. LacksAPI means that DigitalOcean's API responds to
	// another node and not to this one. Neither moves traffic alone.
	IsClosedToPeers, LacksAPI bool
	// Next is when the standing changes without a new report. It is zero for never.
	Next time.Time
}

// MayTake reports whether the node may get more traffic.
func (s Standing) MayTake() bool { return s.State == Eligible || s.State == Recovering }

// MustLeave reports whether the node's traffic moves, if another node can take it.
func (s Standing) MustLeave() bool { return s.State == Failed || s.State == Drained }

// IsLastResort reports whether the node serves clients although it may not take traffic. That is better than a node that serves none, and
// an operator may prefer it to any.
func (s Standing) IsLastResort() bool { return s.Serves && !s.MayTake() && s.State != Drained }

// Standings has the standing of each node, by name.
type Standings map[string]Standing

// CanReplace reports whether any other node may take this one's traffic.
func (all Standings) CanReplace(name string) bool {
	for other, s := range all {
		if other != name && s.MayTake() {
			return true
		}
	}
	return false
}

// MustYield reports whether a node has failed, and another one can take its traffic.
func (all Standings) MustYield(name string) bool {
	return all[name].State == Failed && all.CanReplace(name)
}

// IsLastInService reports whether a node serves clients, and no other node could take them.
func (all Standings) IsLastInService(name string) bool {
	own := all[name]
	return own.Serves && own.State != Drained && !all.CanReplace(name)
}

// ReasonsBesides returns why each other node may not take traffic, in the order of their names.
func (all Standings) ReasonsBesides(name string) (reasons []string) {
	for _, other := range slices.Sorted(maps.Keys(all)) {
		if other != name && !all[other].MayTake() {
			reasons = append(reasons, all[other].Reason)
		}
	}
	return reasons
}

// withDrain returns a standing as an operator's drain changes it. m may be nil.
func withDrain(s Standing, m *inventory.Member) Standing {
	if !isDrained(m) {
		return s
	}
	if s.State != Failed {
		s.Reason = m.Name + " is drained"
		if m.Reason != "" {
			s.Reason += ": " + m.Reason
		}
	}
	s.State = Drained
	return s
}
