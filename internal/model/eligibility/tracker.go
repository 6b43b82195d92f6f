package eligibility

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Tracker remembers for how long each node has failed its checks. It lives in memory, and a new one finds out the rest by itself.
type Tracker struct {
	began      time.Time
	nodes      map[string]*node
	lastChange lastChange
}

// NewTracker returns a tracker that has seen nothing yet.
func NewTracker(now time.Time) *Tracker { return &Tracker{began: now, nodes: map[string]*node{}} }

// observation is one state of the inventory, with the operator's times.
type observation struct {
	*checker
	now    time.Time
	latest inventory.Revision
	// failAfter is how long HAProxy may be down, staleAfter how long a node may fail another check, and settleAfter how long it recovers.
	failAfter, staleAfter, settleAfter time.Duration
	// checksApart is how much later than another node one may notice that a server is down, or up again.
	checksApart time.Duration
}

// Observe takes in a state that has settings and is current.
func (t *Tracker) Observe(s *inventory.State, now time.Time) {
	in := s.Settings.Ingress.WithDefaults()
	o := observation{
		checker: newChecker(s), now: now, checksApart: longestCheckInterval(s),
		failAfter: time.Duration(in.FailAfter), staleAfter: time.Duration(in.StaleAfter), settleAfter: time.Duration(in.SettleAfter),
	}
	o.latest = t.lastChange.update(o.state)
	t.addNodes(o)

	hadFailed := map[string]bool{}
	ranks := map[string]rank{}
	for name, n := range t.nodes {
		hadFailed[name] = n.hasFailed(now)
		n.runChecks(o)
		if n.stopped == "" && !n.isJoining() {
			ranks[name] = n.rank
		}
	}
	for name, n := range t.nodes {
		n.isOutranked = isOutranked(n.rank, ranks)
		n.followRecovery(o, hadFailed[name])
	}
}

// addNodes starts to follow the nodes that any record names.
func (t *Tracker) addNodes(o observation) {
	names := slices.AppendSeq(slices.Collect(o.state.Nodes.Keys()), o.state.Members.Keys())
	for a := range o.state.Assignments.Values() {
		names = append(names, a.Node)
	}
	for name := range o.state.DNS.Values() {
		for _, r := range name.Records {
			names = append(names, r.Node)
		}
	}

	missingSince := o.now
	if len(t.nodes) == 0 && t.began.Before(o.now) {
		missingSince = t.began
	}
	for _, name := range names {
		if name != "" && t.nodes[name] == nil {
			t.nodes[name] = newNode(name, o, missingSince)
		}
	}
}

// Standings returns those of all nodes that it has seen, at or after the last observation.
func (t *Tracker) Standings(now time.Time) Standings {
	all := Standings{}
	for name, n := range t.nodes {
		all[name] = withDrain(n.standing(now), n.member)
	}
	return all
}

func longestCheckInterval(s *inventory.State) (longest time.Duration) {
	for pool := range s.Pools.Values() {
		longest = max(longest, time.Duration(pool.Backend.WithDefaults().CheckInterval))
	}
	return longest
}
