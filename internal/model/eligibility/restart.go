package eligibility

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// firstProbeWait is how long the peers may take to report their first probe of a restarting node. If that node led, they first need a new
// leader of the store.
const firstProbeWait = 2 * time.Second

// restart follows a node's requested restart. The peers limit how long it excuses the node: they report their probes for 30 s.
type restart struct {
	// request is the last inventory.Member.Restart.
	request time.Time
	// probesDue is when missing probes stop excusing the node.
	probesDue time.Time
	// isExcused means that the node keeps its traffic although it does not report a running HAProxy.
	isExcused bool
}

// updated returns the restart after an observation.
func (r restart) updated(o observation, name string) restart {
	if m := o.state.Members.Get(name); m != nil && !m.Restart.Equal(r.request) {
		r.request = m.Restart
		if isRestartInProgress(m) {
			r.probesDue = o.now.Add(firstProbeWait)
		}
	}

	switch probes := checkRestartProbes(o.state, name); {
	case !isAgentStarting(o.state.Nodes.Get(name)):
		r.isExcused = false
	case probes == unknown:
		r.isExcused = o.now.Before(r.probesDue)
	default:
		r.isExcused = probes == passes
	}
	return r
}

// isRestartInProgress reports whether an agent was asked to restart, and is neither back nor known to be unresponsive.
func isRestartInProgress(m *inventory.Member) bool {
	isRequested := !m.Restart.IsZero() && m.Restart.Equal(m.Restarting)
	return isRequested && m.Silent.IsZero()
}

// isAgentStarting reports whether a restart can explain a report, which may be nil. An agent that finds HAProxy failed, or its machine
// shutting down, knows better than the peers.
func isAgentStarting(n *inventory.Node) bool { return n == nil || n.HAProxy == "starting" }

// checkRestartProbes passes if some peer connects to the HAProxy of a restarting node, and fails if all that try do not.
func checkRestartProbes(s *inventory.State, name string) outcome {
	result := unknown
	for _, peer := range s.SortedNodes() {
		connects, hasTried := peer.Uplink.Restarting[name]
		if connects {
			return passes
		}
		if hasTried {
			result = fails
		}
	}
	return result
}
