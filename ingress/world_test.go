package ingress

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
)

// world is a cluster of three nodes that fail and recover, and a cloud whose calls go
// wrong, in which operators and others change things.
type world struct {
	*controltest.World
	settings  Settings
	nodes     []*simNode
	addresses []netip.Addr

	// The cloud.
	holders map[netip.Addr]int64
	records map[int64]cloud.DNSRecord
	foreign map[int64]bool // records of others, which never change
	nextID  int64

	meddled time.Time                  // when somebody else last deleted a record
	ours    map[netip.Addr]bool        // was at no droplet or a node's, or was asked for
	moves   map[netip.Addr][]time.Time // that nobody asked for
}

type simNode struct {
	name     string
	droplet  int64
	four     netip.Addr
	six      netip.Addr
	haproxy  string // "silent" does not report
	drained  bool
	troubled time.Time // when it was last unfit, if it is fit
}

func (n *simNode) String() string { return n.name }

func (n *simNode) fit() bool { return n.haproxy == "running" && !n.drained }

func newWorld(t *rapid.T) *world {
	w := &world{
		settings: Settings{}.withDefaults(), addresses: []netip.Addr{ip7, ip8, ip6},
		holders: map[netip.Addr]int64{ip7: 0, ip8: 99, ip6: 12}, nextID: 100, foreign: map[int64]bool{1: true},
		records: map[int64]cloud.DNSRecord{1: record(1, "198.51.100.1"), 2: record(2, "192.0.2.3")}, // the second is a node's: it is taken over
		ours:    map[netip.Addr]bool{ip7: true, ip6: true}, moves: map[netip.Addr][]time.Time{},
	}
	w.World = controltest.NewWorld(t, func() control.Controller {
		return newController(Options{Keys: w.Keys, UID: controltest.UID, Reserved: w, DNS: w, Settings: w.settings}, w.plan)
	})
	w.Committed = w.checkMoves
	w.Put(w.Keys.Settings(), inventory.Settings{Ingress: inventory.Ingress{ReservedIPs: w.addresses,
		DNS: []inventory.DNSName{{Domain: "example.com", Name: "www"}}}})
	for i := range 3 {
		n := &simNode{name: fmt.Sprintf("lb-%d", i+1), droplet: int64(11 + i), haproxy: "running",
			four: netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + i)}), six: netip.MustParseAddr(fmt.Sprintf("2001:db8::%d", i+1))}
		w.nodes = append(w.nodes, n)
		w.report(n)
	}
	return w
}

// plan is Plan, which must be pure.
func (w *world) plan(in Input) Decision {
	state, facts := controltest.Fingerprint(in.State), fmt.Sprintf("%+v", *in.Facts)
	d := Plan(in)
	if controltest.Fingerprint(in.State) != state || fmt.Sprintf("%+v", *in.Facts) != facts {
		w.T.Fatalf("Plan changed its input")
	}
	if again := Plan(in); !reflect.DeepEqual(d, again) {
		w.T.Fatalf("Plan of the same input differs:\n%s\n%s", dump(d), dump(again))
	}
	return d
}

// report writes a node's records.
func (w *world) report(n *simNode) {
	m := inventory.Member{Name: n.name}
	if n.drained {
		m.Drained = w.Now
	}
	if was := w.State().Members.Get(n.name); was == nil || was.Drained.IsZero() == n.drained {
		w.Put(w.Keys.Member(n.name), m)
	}
	if n.haproxy == "silent" {
		w.Delete(w.Keys.Node(n.name))
		return
	}
	w.Put(w.Keys.Node(n.name), inventory.Node{Name: n.name, HAProxy: n.haproxy, Droplet: n.droplet, PublicIPv4: n.four, PublicIPv6: n.six})
}

// actions are what nodes, operators and others do, and what goes wrong at the cloud.
func (w *world) actions() map[string]func() {
	return map[string]func(){
		"a node fails":      func() { w.change(controltest.Pick(w.World, "how", "failed", "starting", "stopped", "silent"), false) },
		"a node is drained": func() { w.change("running", true) },
		"a node is well":    func() { w.change("running", false) },
		"a call fails": func() {
			call := controltest.Pick(w.World, "call", slices.Sorted(maps.Keys(callFaults))...)
			w.Fail(call, controltest.Pick(w.World, "how", callFaults[call]...))
		},
		"an address is taken": func() {
			a := controltest.Pick(w.World, "address", w.addresses...)
			w.holders[a] = controltest.Pick(w.World, "droplet", int64(0), 99)
			w.ours[a] = w.ours[a] || w.holders[a] == 0
		},
		"a record is deleted": func() {
			if id := w.pickRecord(); id != 0 {
				delete(w.records, id)
				w.meddled = w.Now
			}
		},
		"a TTL is changed": func() {
			if id := w.pickRecord(); id != 0 {
				r := w.records[id]
				r.TTL = 600
				w.records[id] = r
			}
		},
		"an operator moves an address": func() {
			w.failover(controltest.Pick(w.World, "address", w.addresses...),
				controltest.Pick(w.World, "to", inventory.AnyNode, "lb-1", "lb-2", "lb-3"))
		},
	}
}

func (w *world) change(haproxy string, drained bool) {
	w.set(controltest.Pick(w.World, "node", w.nodes...), haproxy, drained)
}

func (w *world) set(n *simNode, haproxy string, drained bool) {
	if !n.fit() {
		n.troubled = w.Now
	}
	n.haproxy, n.drained = haproxy, drained
	w.report(n)
}

// pickRecord draws a DNS record that is not another's; zero is none.
func (w *world) pickRecord() int64 {
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(w.records)), func(id int64) bool { return w.foreign[id] })
	if len(ids) == 0 {
		return 0
	}
	return controltest.Pick(w.World, "record", ids...)
}

// failover is one by hand, in place of one that is not carried out yet.
func (w *world) failover(a netip.Addr, to string) {
	next := inventory.Assignment{Address: a, Since: w.Now, Reason: "no node holds it yet"}
	if as := w.State().Assignments.Get(a); as != nil {
		next = *as
	}
	next.Want = to
	w.ours[a] = true
	w.Put(w.Keys.Assignment(a), next)
}

// checkMoves checks a transaction: whose addresses move, and how often.
func (w *world) checkMoves(before *inventory.State, _ inventory.Txn) {
	type place struct {
		node string
		four bool
	}
	taken := map[place]netip.Addr{}
	for _, address := range w.addresses {
		was, a := before.Assignments.Get(address), w.State().Assignments.Get(address)
		if a == nil {
			continue
		}
		at := place{a.Node, address.Is4()}
		if other, ok := taken[at]; ok && a.Node != "" {
			w.T.Fatalf("%s and %s are both meant for %s", address, other, a.Node)
		}
		taken[at] = address
		isYielded := a.Node == "" && a.From == ""
		if was == a || isYielded {
			continue
		}
		if !w.ours[address] {
			w.T.Fatalf("%s is somebody else's, and goes to %s: %s", address, a.Node, a.Reason)
		}
		if was == nil || was.Node == a.Node || was.Want != "" {
			continue
		}
		if n := w.node(was.Node); n != nil && n.fit() && !was.Verified.IsZero() && w.Now.Sub(n.troubled) > time.Minute {
			w.T.Fatalf("%s moves from %s, which is fit, to %s: %s", address, was.Node, a.Node, a.Reason)
		}
		if len(a.Moves) == 0 || !a.Moves[len(a.Moves)-1].Equal(w.Now) {
			continue
		}
		recent := slices.DeleteFunc(w.moves[address], func(t time.Time) bool { return w.Now.Sub(t) > movesKept })
		w.moves[address] = append(recent, w.Now)
		if len(w.moves[address]) > 10 {
			w.T.Fatalf("%s moved %d times in ten minutes", address, len(w.moves[address]))
		}
	}
}

// node is the one of a name, or nil.
func (w *world) node(name string) *simNode {
	for _, n := range w.nodes {
		if n.name == name {
			return n
		}
	}
	return nil
}

// How calls go wrong.
const (
	unanswered  = "no answer, and it is not done"
	doneLate    = "no answer, and it is done late"
	throttled   = "throttled"
	refusedCall = "refused"
	busyDroplet = "the droplet is busy"
	busyAddress = "the address is busy"
	takenLate   = "taken, and done late"
	takenNever  = "taken, and not done"
)

var callFaults = map[string][]string{
	"assign": {unanswered, doneLate, throttled, refusedCall, busyDroplet, busyAddress, takenLate, takenNever},
	"get":    {unanswered, throttled},
	"list":   {unanswered, throttled},
	"create": {unanswered, doneLate, throttled, refusedCall},
	"delete": {unanswered, doneLate, throttled},
	"ttl":    {unanswered, throttled},
}

// call is one to the cloud: it does, or fails as was drawn.
func (w *world) call(kind string, do func() error) error {
	w.Answer(w.Delay(time.Second))
	fault := w.Fault(kind)
	switch fault {
	case "":
		return do()
	case throttled:
		return &cloud.ThrottledError{Until: w.Now.Add(10 * time.Second)}
	case refusedCall:
		return &cloud.RefusedError{Status: 422, Message: "no"}
	case busyDroplet, busyAddress:
		return &cloud.BusyError{Droplet: fault == busyDroplet, Message: "pending event"}
	case takenLate:
		w.After(w.Delay(time.Minute), func() { _ = do() })
		return nil
	case takenNever:
		return nil
	case doneLate:
		w.After(w.Delay(w.settings.CallTimeout), func() { _ = do() })
	}
	w.Answer(w.settings.CallTimeout)
	return cloud.ErrAmbiguous
}

// ReservedIPs implements cloud.ReservedIPs.
func (w *world) ReservedIPs(context.Context) (all []cloud.ReservedIP, err error) {
	err = w.call("list", func() error {
		for _, a := range w.addresses {
			all = append(all, cloud.ReservedIP{Address: a, Droplet: w.holders[a]})
		}
		return nil
	})
	return all, err
}

// ReservedIP implements cloud.ReservedIPs.
func (w *world) ReservedIP(_ context.Context, a netip.Addr) (got cloud.ReservedIP, err error) {
	err = w.call("get", func() error {
		got = cloud.ReservedIP{Address: a, Droplet: w.holders[a]}
		return nil
	})
	return got, err
}

// Assign implements cloud.ReservedIPs.
func (w *world) Assign(_ context.Context, a netip.Addr, droplet int64) error {
	return w.call("assign", func() error {
		if !slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.droplet == droplet }) {
			return &cloud.RefusedError{Status: 422, Message: "no such droplet"}
		}
		for other, holder := range w.holders {
			if other != a && holder == droplet && sameFamily(other, a) {
				return &cloud.RefusedError{Status: 422, Message: "the droplet has one already"}
			}
		}
		w.holders[a] = droplet
		return nil
	})
}

// Records implements cloud.DNS.
func (w *world) Records(context.Context, string, string) (all []cloud.DNSRecord, err error) {
	err = w.call("list", func() error {
		for _, id := range slices.Sorted(maps.Keys(w.records)) {
			all = append(all, w.records[id])
		}
		return nil
	})
	return all, err
}

// CreateRecord implements cloud.DNS.
func (w *world) CreateRecord(_ context.Context, _ string, r cloud.DNSRecord) (cloud.DNSRecord, error) {
	w.nextID++
	r.ID = w.nextID
	err := w.call("create", func() error {
		w.records[r.ID] = r
		return nil
	})
	return r, err
}

// SetTTL implements cloud.DNS.
func (w *world) SetTTL(_ context.Context, _ string, r cloud.DNSRecord) error {
	w.checkOurs(r.ID)
	return w.call("ttl", func() error {
		if was, ok := w.records[r.ID]; ok {
			was.TTL = r.TTL
			w.records[r.ID] = was
		}
		return nil
	})
}

// checkOurs fails when a record of others is about to be changed.
func (w *world) checkOurs(id int64) {
	if w.foreign[id] {
		w.T.Fatalf("record %d is another's", id)
	}
}

// DeleteRecord implements cloud.DNS.
func (w *world) DeleteRecord(_ context.Context, _ string, id int64) error {
	w.checkOurs(id)
	if going, ok := w.records[id]; ok && w.Now.Sub(w.meddled) > time.Minute && !w.hasOther(going) {
		w.T.Fatalf("%s: %s is deleted, and no other %s record is of a fit node: %s", w.Now, going.Data, going.Type, dump(w.State()))
	}
	return w.call("delete", func() error {
		r, ok := w.records[id]
		delete(w.records, id)
		if ok && w.Now.Sub(w.meddled) > time.Minute && !slices.ContainsFunc(slices.Collect(maps.Values(w.records)), func(x cloud.DNSRecord) bool {
			return x.Type == r.Type && !w.foreign[x.ID]
		}) {
			w.T.Fatalf("%s was the last one of its family", r.Data)
		}
		return nil
	})
}

// hasOther says whether some other record of this one's type is of a fit node. A drained one that serves will do in place of a dead one.
func (w *world) hasOther(r cloud.DNSRecord) bool {
	isOf := func(x cloud.DNSRecord, n *simNode) bool { return x.Data == n.four.String() || x.Data == n.six.String() }
	works := slices.ContainsFunc(w.nodes, func(n *simNode) bool { return isOf(r, n) && n.haproxy == "running" })
	for id, x := range w.records {
		for _, n := range w.nodes {
			isBetter := n.fit() || n.haproxy == "running" && !works
			if id != r.ID && x.Type == r.Type && isOf(x, n) && isBetter {
				return true
			}
		}
	}
	return false
}
