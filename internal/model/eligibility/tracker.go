package eligibility

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Tracker remembers for how long each node has failed its checks. It lives in memory, and a new one finds out the rest by itself.
type Tracker struct {
	began      time.Time
	nodes      map[string]*node
	lastChange lastChange
	traffic    requestRates
	// forgetAt is when the results for each pool without servers are dropped. That waits a little, because reports lag behind records.
	forgetAt map[string]time.Time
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

func newObservation(s *inventory.State, now time.Time) observation {
	var in inventory.Ingress
	if s.Settings != nil {
		in = s.Settings.Ingress
	}
	in = in.WithDefaults()
	return observation{
		checker: newChecker(s), now: now, checksApart: longestCheckInterval(s),
		failAfter: time.Duration(in.FailAfter), staleAfter: time.Duration(in.StaleAfter), settleAfter: time.Duration(in.SettleAfter),
	}
}

// patience returns for how long the outcome of a check must last to be steady.
func (o observation) patience(of need) time.Duration {
	if of == reachesServers {
		return o.staleAfter + o.checksApart
	}
	return o.staleAfter
}

// Observe takes in a state that has settings and is current.
func (t *Tracker) Observe(s *inventory.State, now time.Time) {
	o := newObservation(s, now)
	o.latest = t.lastChange.update(o.state)
	t.addNodes(o)
	t.forgetEmptyPools(o)

	hadFailed := map[string]bool{}
	for name, n := range t.nodes {
		hadFailed[name] = n.hasFailed(now)
		n.restart = n.restart.updated(o, name)
		n.checkLag(o)
	}
	t.runChecks(o)
	for name, n := range t.nodes {
		n.followRecovery(o, hadFailed[name])
	}
}

// At returns the standings of the live nodes and the members from one state alone, for a decision that cannot wait to see what lasts. It
// runs a Tracker's checks, but has no past: an outranked node is Suspect, none is Recovering, and lag does not count, because every node
// lags now and then.
func At(s *inventory.State) Standings {
	now := time.Unix(0, 0) // any time will do
	t, o := NewTracker(now), newObservation(s, now)
	for _, name := range slices.AppendSeq(slices.Collect(s.Nodes.Keys()), s.Members.Keys()) {
		t.nodes[name] = &node{name: name, stoppedDeadline: now}
	}
	t.runChecks(o)

	all := t.Standings(now)
	for name, standing := range all {
		standing.Next = time.Time{}
		all[name] = standing
	}
	return all
}

// runChecks checks each node, and then compares it with those that could take its traffic. A drained node is none of those, but it still
// shows what the others lack.
func (t *Tracker) runChecks(o observation) {
	t.traffic = t.traffic.updated(o.state, o.now)
	var rivals, witnesses []results
	for _, n := range t.nodes {
		n.runChecks(o)
		if !n.isWitness(o.now) {
			continue
		}
		witnesses = append(witnesses, n.results)
		if !isDrained(n.member) {
			rivals = append(rivals, n.results)
		}
	}
	for _, n := range t.nodes {
		n.comparison = compare(n.results, rivals, t.traffic)
		n.deficits = n.results.gainsAtAny(witnesses)
	}
}

// forgetEmptyPools leaves the pools that have had no servers for some time out of an observation.
func (t *Tracker) forgetEmptyPools(o observation) {
	known := t.forgetAt
	t.forgetAt = map[string]time.Time{}
	for pool := range o.empty {
		t.forgetAt[pool] = timing.Sooner(known[pool], o.now.Add(o.staleAfter/2))
	}
	o.all = slices.DeleteFunc(o.all, func(c check) bool { return isAboutServers(c) && isPast(t.forgetAt[c.pool], o.now) })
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
