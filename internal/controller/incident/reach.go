package incident

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
)

// mostNodes is how many nodes a message lists.
const mostNodes = 7

// reach is what a watchdog found out about the nodes and the site, without the store.
type reach struct {
	// state is the last one that this node saw, but its only reports are those that nodes have just sent.
	state *inventory.State
	// silent are the nodes that were asked in vain. A node without a peer address is in neither list.
	responding, silent []string
	// site has the responses of the public addresses that were requested.
	site map[netip.Addr]siteResponse
}

func newReach(st *inventory.State, responses []peer.Result[peerStatus]) reach {
	r := reach{state: new(*st)}
	r.state.Nodes = inventory.Map[string, *inventory.Node]{}
	for _, response := range responses {
		r.responding = append(r.responding, response.Node)
		if report := response.Value.Report; report != nil {
			r.state.Nodes.Set(response.Node, report)
		}
	}

	for _, name := range slices.Sorted(st.Members.Keys()) {
		if st.Members.Get(name).PeerAddress != "" && !slices.Contains(r.responding, name) {
			r.silent = append(r.silent, name)
		}
	}
	return r
}

// mayBeCutOff reports whether the nodes that did not respond could be a working cluster.
func (r reach) mayBeCutOff() bool { return 2*len(r.responding) <= r.state.Members.Len() }

// reservedIPs come from the settings, because an agent that starts without the store has no assignments.
func (r reach) reservedIPs() []netip.Addr {
	if r.state.Settings == nil {
		return nil
	}
	return r.state.Settings.Ingress.ReservedIPs
}

// addresses returns the public addresses whose responses explain uses.
func (r reach) addresses() []netip.Addr {
	if len(r.reservedIPs()) == 0 {
		return nil
	}
	return slices.Concat(r.reservedIPs(), publicAddresses(r.state, r.responding))
}

// explain adds to a store's problem what was checked of the site, which comes first, and of the nodes.
func (r reach) explain(c inventory.Condition) inventory.Condition {
	// A store that responds with an error has its own fix, and recovering it would do harm.
	mayBeDown := storeaccess.Fix(r.state.Err) == "" && !errors.Is(r.state.Err, inventory.ErrMoved)
	if mayBeDown && len(r.silent) > 0 {
		c.Fix = r.quorumFix()
	}
	if mayBeDown && r.mayBeCutOff() {
		c = r.addDoubt(c)
	}

	var sentences []string
	fixes := []string{c.Fix}
	for _, address := range r.reservedIPs() {
		response, wasRequested := r.site[address]
		if !wasRequested {
			continue
		}
		sentences = append(sentences, r.describeAddress(address, response))
		if fix := r.reassignFix(address, response); fix != "" {
			fixes = append(fixes, fix)
		}
	}
	if names := r.namesWithSilentNodes(); len(names) > 0 {
		sentences = append(sentences, "DNS may still send some clients of "+prose.List(names, mostNodes)+" to nodes that do not respond")
	}
	sentences = append(sentences, c.Message, "Responding: "+prose.List(r.responding, mostNodes))
	if len(r.silent) > 0 {
		sentences = append(sentences, "Not responding: "+prose.List(r.silent, mostNodes))
	}

	c.Message = prose.Sentences(sentences...)
	c.Fix = strings.Join(fixes, "; ")
	return c
}

// quorumFix says how to restore a quorum that needs the silent nodes.
func (r reach) quorumFix() string {
	silent := prose.List(r.silent, mostNodes)
	if name := launchedetcd.Name(r.state); name != "" {
		return launchedetcd.QuorumFix(name, silent)
	}
	return "start " + silent + "; if they are lost, see `doproxy help docs/disaster-recovery.md`"
}

// addDoubt says that the problem may be the sender's alone. Recovering the store there would make a second cluster.
func (r reach) addDoubt(c inventory.Condition) inventory.Condition {
	own := prose.List(r.responding, mostNodes)
	doubt := own + " reach no other load balancer, so they may be the ones that are cut off"
	if len(r.responding) == 1 {
		doubt = own + " reaches no other load balancer, so it may be the one that is cut off"
	}
	c.Message = doubt + ". Otherwise, " + c.Message
	c.Fix = "run `doproxy status` on another load balancer: if the store works there, repair only the private network of " + own +
		"; otherwise " + c.Fix
	return c
}

// lastHolder returns the node that had an address when the store last worked, or "".
func (r reach) lastHolder(address netip.Addr) string {
	if a := r.state.Assignments.Get(address); a != nil {
		return a.Node
	}
	return ""
}

func (r reach) describeAddress(address netip.Addr, response siteResponse) string {
	text := "Reserved IP " + address.String()
	switch {
	case response.err != nil:
		text += " does not respond to this node"
	case response.status == 0:
		text += " accepts connections"
	default:
		text += fmt.Sprintf(" responds with status %d", response.status)
	}

	switch holder := r.lastHolder(address); {
	case holder == "":
		return text
	case slices.Contains(r.silent, holder):
		return text + ", and was last on " + holder + ", whose agent does not respond"
	default:
		return text + ", and was last on " + holder
	}
}

// reassignFix says how to move an address without the cluster, or returns "" if no node is known to serve its clients better. It has the
// operator check first, because a firewall or this node's own network may be all that failed the request.
func (r reach) reassignFix(address netip.Addr, response siteResponse) string {
	standings := eligibility.At(r.state)
	for _, name := range r.responding {
		m := r.state.Members.Get(name)
		if !canHold(m, address) {
			continue
		}
		// A node that is alone is eligible whatever it reaches, because no other node does better.
		servesClients := standings[name].MayTake() && eligibility.ReachesAnyServer(r.state, r.state.Nodes.Get(name))
		own, wasRequested := r.site[m.PublicIPv4]
		if !servesClients || !wasRequested || !own.isBetterThan(response) {
			continue
		}

		return fmt.Sprintf("if your site at %s fails for you too, move the address to %s with %s",
			address, name, problem.ReassignCommand(address, m.Droplet))
	}
	return ""
}

// canHold reports whether DigitalOcean could assign an address to a member, which may be nil.
func canHold(m *inventory.Member, address netip.Addr) bool {
	return m != nil && m.Droplet != 0 && (address.Is4() || m.PublicIPv6.IsValid())
}

func (r reach) namesWithSilentNodes() (names []string) {
	for _, name := range slices.Sorted(r.state.DNS.Keys()) {
		if slices.ContainsFunc(r.state.DNS.Get(name).Records, func(x inventory.DNSRecord) bool { return slices.Contains(r.silent, x.Node) }) {
			names = append(names, name)
		}
	}
	return names
}
