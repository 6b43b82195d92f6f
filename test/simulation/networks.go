package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// handoverLimit is how long a leader may lack DigitalOcean's API while nothing stands in the way of another. It calls at least every 30 s.
const handoverLimit = time.Minute

// networks models load balancers that lose a part of their networks. w.mu guards its fields.
type networks struct {
	w *world
	// noInternet is when nodes lack the public network.
	noInternet periods[*agenttest.Node]
	// seenDrains has the IDs of the events of drained nodes.
	seenDrains map[string]bool
	// troubled is when each node last had a fault that may move its traffic.
	troubled map[string]time.Time
	// assigned is when the reserved IP last got a holder, and replaceable since when a leader without the API could have handed over.
	assigned, replaceable time.Time
	// unconfirmed is the node that the reserved IP was meant for and had not reached at the last check, or "".
	unconfirmed string
}

func startNetworks(w *world, _ *rand.Rand) hooks {
	n := &networks{
		w: w, noInternet: periods[*agenttest.Node]{}, seenDrains: map[string]bool{},
		troubled: map[string]time.Time{}, replaceable: time.Now(),
	}
	return hooks{
		options: func(o *agenttest.Options) { o.ReservedIP = true },
		events:  5,
		kinds: []kind{
			{4, n.cutPublic}, {2, n.cutPrivate}, {3, n.cutAPI}, {1, n.cutDirection}, {1, n.freezeAgent}, {2, n.tightenFirewalls},
		},
		check: func(state *inventory.State) {
			n.checkMove(state)
			n.checkHandover(state)
			n.checkDiagnosis(state)
		},
	}
}

// victim returns the leader, the holder or any node, in equal shares.
func (n *networks) victim() *agenttest.Node {
	candidates := []*agenttest.Node{n.w.Node(n.w.LeaderOnRecord()), n.w.Holder(), n.w.anyNode()}
	if chosen := candidates[n.w.random.IntN(len(candidates))]; chosen != nil {
		return chosen
	}
	return candidates[2]
}

// during sets a fault for some time.
func (n *networks) during(faults periods[*agenttest.Node], node *agenttest.Node, d time.Duration, set func(bool)) {
	n.w.locked(func() { faults.begin(n.w, node, d) })
	set(true)
	n.w.endAfter(d, "the network of "+node.Name+" is repaired", func() { set(false) })
}

// isAny reports whether some node has one of the faults now.
func (n *networks) isAny(faults ...periods[*agenttest.Node]) (found bool) {
	n.w.locked(func() {
		for _, ps := range faults {
			for _, p := range ps {
				found = found || p.faults > 0
			}
		}
	})
	return found
}

func (n *networks) cutPublic(w *world) (string, func()) {
	node, d := n.victim(), 20*time.Second+w.span()
	if w.isAnyOff || n.isAny(w.noAPI) {
		return "", nil
	}
	return fmt.Sprintf("%s loses its public network for %s", node.Name, d), func() {
		end := w.beginOutage(node, false)
		n.during(n.noInternet, node, d, node.CutPublic)
		w.endAfter(d, "", end)
	}
}

func (n *networks) cutPrivate(w *world) (string, func()) {
	node, d := n.victim(), 20*time.Second+w.span()
	if w.isAnyOff {
		return "", nil
	}
	return fmt.Sprintf("%s loses its private network for %s", node.Name, d), func() {
		end := w.beginOutage(node, true)
		w.isAway(node, d)
		node.CutPrivate(true)
		w.endAfter(d, node.Name+" has its private network", func() {
			node.CutPrivate(false)
			end()
		})
	}
}

func (n *networks) cutAPI(w *world) (string, func()) {
	node, d := n.victim(), 20*time.Second+w.span()
	if n.isAny(w.noAPI, n.noInternet) {
		return "", nil
	}
	return fmt.Sprintf("%s loses DigitalOcean's API for %s", node.Name, d), func() { n.during(w.noAPI, node, d, node.CutAPI) }
}

// cutDirection affects only probes. The store is a model, which the nodes do not reach through each other.
func (n *networks) cutDirection(w *world) (string, func()) {
	from, to, d := w.anyNode(), n.victim(), 20*time.Second+w.span()
	if from == to || n.isAny(w.closed) {
		return "", nil
	}
	return fmt.Sprintf("%s cannot connect to %s for %s", from.Name, to.Name, d), func() {
		n.during(w.closed, to, d, func(isCut bool) { from.CutDirection(to, isCut) })
	}
}

// freezeAgent takes from an agent all that it talks to, and gives it back with its old state. Its timers cannot be stopped.
func (n *networks) freezeAgent(w *world) (string, func()) {
	node, d := n.victim(), w.span()
	if !node.IsRunning() || n.isAny(w.noAPI, n.noInternet) {
		return "", nil
	}
	store := node.Store
	return fmt.Sprintf("the agent of %s freezes for %s", node.Name, d), func() {
		w.isAway(node, d)
		store.Partition()
		n.during(w.noAPI, node, d, node.CutAPI)
		w.endAfter(d, "the agent of "+node.Name+" continues", store.Heal)
	}
}

func (n *networks) tightenFirewalls(w *world) (string, func()) {
	nodes, which, d := w.CurrentNodes(), "all nodes", 20*time.Second+w.span()
	if w.random.IntN(2) == 0 {
		nodes = []*agenttest.Node{n.victim()}
		which = nodes[0].Name
	}
	if n.isAny(w.closed) {
		return "", nil
	}
	return fmt.Sprintf("a firewall closes %s to peers for %s", which, d), func() {
		for _, node := range nodes {
			n.during(w.closed, node, d, node.SetFirewalled)
		}
	}
}

// hadLately reports whether a node has a fault, or had it so recently that the cluster may still act on it.
func hadLately(faults periods[*agenttest.Node], node *agenttest.Node) bool {
	return time.Since(faults.end(node)) < steady
}

// mayLookCutOff reports whether the rules may find a node cut off from the internet. w.mu is held.
func (n *networks) mayLookCutOff(node *agenttest.Node) bool {
	return hadLately(n.noInternet, node) || hadLately(n.w.noAPI, node) && hadLately(n.w.closed, node)
}

// isTroubled reports whether a node has a fault that may move its traffic. w.mu is held.
func (n *networks) isTroubled(state *inventory.State, node *agenttest.Node) bool {
	w, member := n.w, state.Members.Get(node.Name)
	_, isRefusing := w.refusing[node]
	isOut := member == nil || !member.Drained.IsZero() || state.Nodes.Get(node.Name) == nil || hadLately(w.away, node)
	hasBadHAProxy := isRefusing || w.delays[node] > 0 || !node.HAProxy.IsRunning()
	// Certificates last only minutes here, so they have expired by a wrong clock.
	mayLackCertificates := w.clocks[node] && state.SiteCertificates.Len() > 0
	for l := range w.cuts {
		if l.node == node && time.Now().Before(w.cuts.end(l)) {
			return true
		}
	}
	return isOut || hasBadHAProxy || mayLackCertificates || node == w.outage.node || n.mayLookCutOff(node)
}

// observeDrains marks the nodes that were drained since the last check, because a restart may be so quick that it falls between two. It
// does not go by the events' times, which are those of a leader's clock.
func (n *networks) observeDrains(state *inventory.State) {
	for _, e := range state.Events {
		if e.Type == inventory.EventNodeDrained && !n.seenDrains[e.ID] {
			n.seenDrains[e.ID] = true
			n.troubled[e.Node] = time.Now()
		}
	}
}

// checkMove: the reserved IP leaves no node that is well. w.mu is held.
func (n *networks) checkMove(state *inventory.State) {
	w := n.w
	n.observeDrains(state)
	for _, node := range w.CurrentNodes() {
		if n.isTroubled(state, node) {
			n.troubled[node.Name] = time.Now()
		}
	}
	a := state.Assignments.Get(w.ReservedIP)
	if a == nil {
		return
	}
	neverArrived := n.unconfirmed == a.From
	n.unconfirmed = ""
	if a.Verified.IsZero() {
		n.unconfirmed = a.Node
	}
	if a.Since.Equal(n.assigned) {
		return
	}

	n.assigned = a.Since
	hasLeftNode := w.Node(a.From) != nil && a.From != a.Node
	wasRejected := a.Error != "" || neverArrived // the error is cleared as soon as the next holder is confirmed
	if !hasLeftNode || wasRejected || time.Since(w.restored) < failoverLimit {
		return
	}
	if well := time.Since(n.troubled[a.From]); well > failoverLimit {
		w.failf("the reserved IP leaves %s, which is well: %s", a.From, a.Reason)
	}
}

// checkHandover: a leader that cannot call DigitalOcean makes way for one that can. w.mu is held.
func (n *networks) checkHandover(state *inventory.State) {
	w, now := n.w, time.Now()
	leader := w.Node(state.Leader.Name)
	lacksAPI := w.noAPI[leader].faults+n.noInternet[leader].faults > 0
	isAble := func(other *agenttest.Node) bool {
		report := state.Nodes.Get(other.Name)
		return other != leader && report != nil && !report.Uplink.HasHandedOver && !hadLately(w.away, other)
	}
	if !lacksAPI || hadLately(w.away, leader) || !slices.ContainsFunc(w.CurrentNodes(), isAble) || w.hasCloudFaults() {
		n.replaceable = now
		return
	}
	if now.Sub(n.replaceable) > handoverLimit {
		w.failf("%s leads without DigitalOcean's API, and another node could have for %s", leader.Name, handoverLimit)
	}
}

// checkDiagnosis: only a node that is cut off is reported as such. w.mu is held.
func (n *networks) checkDiagnosis(state *inventory.State) {
	if state.Report == nil || state.Report.Node != state.Leader.Name || time.Since(n.w.restored) < steady {
		return
	}
	for _, c := range state.Report.Conditions {
		if eligibility.IsStaleDiagnosis(state, c) { // neither the status nor a page has it
			n.w.reached[StaleDiagnosis] = true
			continue
		}
		node := n.w.Node(c.Node)
		if c.Type == condition.NodeNoInternet && node != nil && n.noInternet[node].until.IsZero() && !n.mayLookCutOff(node) {
			n.w.failf("%s has its public network, and is reported: %s", c.Node, c.Message)
		}
	}
}

// hasCloudFaults reports whether DigitalOcean may fail or delay a call now.
func (w *world) hasCloudFaults() bool {
	faults, err := w.Cloud.Faults(w.Context())
	return err != nil || len(faults) > 0
}
