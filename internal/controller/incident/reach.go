package incident

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// mostNodes is how many nodes a message lists.
const mostNodes = 7

// reach is which nodes responded to a watchdog.
type reach struct {
	state *inventory.State // the last one that this node saw
	// silent are the nodes that were asked in vain. A node without a peer address is in neither list.
	responding, silent []string
}

func newReach(st *inventory.State, responding []string) reach {
	r := reach{state: st, responding: responding}
	for _, name := range slices.Sorted(st.Members.Keys()) {
		if st.Members.Get(name).PeerAddress != "" && !slices.Contains(responding, name) {
			r.silent = append(r.silent, name)
		}
	}
	return r
}

// explain adds to a store's problem what was checked of the nodes, and so of the site.
func (r reach) explain(c inventory.Condition) inventory.Condition {
	sentences := []string{c.Message, "Responding: " + prose.List(r.responding, mostNodes)}
	if len(r.silent) > 0 {
		sentences = append(sentences, "Not responding: "+prose.List(r.silent, mostNodes))
		c.Fix = "start " + prose.List(r.silent, mostNodes) + "; if they are lost, see docs/disaster-recovery.md"
	}

	holders := maps.Collect(r.state.Assignments.All())
	for _, address := range slices.SortedFunc(maps.Keys(holders), netip.Addr.Compare) {
		switch holder := holders[address].Node; {
		case slices.Contains(r.silent, holder):
			sentences = append(sentences, fmt.Sprintf("Reserved IP %s is on %s, whose agent does not respond", address, holder),
				"Its HAProxy was not checked: if that has stopped too, the site is down")
			c.Fix = r.reassignFix(address) + "; " + c.Fix
		case slices.Contains(r.responding, holder):
			sentences = append(sentences, fmt.Sprintf("Reserved IP %s is on %s, which responds", address, holder))
		case holder != "":
			sentences = append(sentences, fmt.Sprintf("Reserved IP %s is on %s, which has no api.peer and was not checked", address, holder))
		}
	}
	if names := r.namesWithSilentNodes(); len(names) > 0 {
		sentences = append(sentences, "DNS still sends some clients of "+prose.List(names, mostNodes)+" to nodes that do not respond")
	}
	c.Message = strings.Join(sentences, ". ")
	return c
}

// reassignFix says how to move an address without the cluster.
func (r reach) reassignFix(address netip.Addr) string {
	for _, name := range r.responding {
		m := r.state.Members.Get(name)
		canHold := m != nil && m.Droplet != 0 && m.Drained.IsZero()
		if canHold && address.Is4() {
			return fmt.Sprintf("move %s to %s with `doctl compute reserved-ip-action assign %[1]s %[3]d`", address, name, m.Droplet)
		}
	}
	return fmt.Sprintf("assign %s to a responding node in DigitalOcean's control panel", address)
}

func (r reach) namesWithSilentNodes() (names []string) {
	for _, name := range slices.Sorted(r.state.DNS.Keys()) {
		if slices.ContainsFunc(r.state.DNS.Get(name).Records, func(x inventory.DNSRecord) bool { return slices.Contains(r.silent, x.Node) }) {
			names = append(names, name)
		}
	}
	return names
}
