package eligibility

import (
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

// Standing is a node's state, and why.
type Standing struct {
	State State
	// Reason is a sentence about the node. It is empty if the node may take traffic.
	Reason string
	// IsLastResort means that the node serves clients although it may not take traffic. That is better than a node that serves none.
	IsLastResort bool
	// Unreachable are the pools that the node has not reached for long, while another node does. IsCutOff means that it reaches no other.
	Unreachable []string
	IsCutOff    bool
	// Next is when the standing changes without a new report. It is zero for never.
	Next time.Time
}

// MayTake reports whether the node may get more traffic.
func (s Standing) MayTake() bool { return s.State == Eligible || s.State == Recovering }

// MustLeave reports whether the node's traffic moves, if another node can take it.
func (s Standing) MustLeave() bool { return s.State == Failed || s.State == Drained }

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

// At returns the standings of the live nodes from one state alone, for a request that cannot wait to see what lasts. A node that
// another one outranks is Suspect. Lag does not count, because every node lags now and then.
func At(s *inventory.State) Standings {
	c := newChecker(s)
	ranks := map[string]rank{}
	for name, n := range s.Nodes.All() {
		if isRunning(n) {
			ranks[name] = c.rankOf(n, c.faultsOf(n))
		}
	}

	all := Standings{}
	for name, n := range s.Nodes.All() {
		standing := Standing{State: Eligible}
		if !isRunning(n) {
			standing = Standing{State: Failed, Reason: stoppedReason(name, n)}
		} else if isOutranked(ranks[name], ranks) {
			standing = Standing{State: Suspect, Reason: ranks[name].describe(name), IsCutOff: ranks[name].isCutOff}
		}
		all[name] = withDrain(standing, s.Members.Get(name))
	}
	return all
}

// IsLastInService reports whether a node serves clients, and no other node could take them.
func IsLastInService(s *inventory.State, name string) bool {
	isInService := isRunning(s.Nodes.Get(name)) && !isDrained(s.Members.Get(name))
	return isInService && !At(s).CanReplace(name)
}

// isOutranked also counts drained nodes, so that a drain does not move clients to a node that serves them worse.
func isOutranked(own rank, all map[string]rank) bool {
	for _, other := range all {
		if other.beats(own) {
			return true
		}
	}
	return false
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
	s.IsLastResort = false
	return s
}
