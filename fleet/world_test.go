package fleet

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// drainDeadlineOfWorld is that of its pools.
const drainDeadlineOfWorld = 2 * time.Minute

// world is a cluster of three nodes that lag, and a cloud whose calls go wrong, in which
// operators and others change things.
type world struct {
	*controltest.World
	settings Settings
	watch    func(Input, Decision) // sees every decision; may be nil
	held     []string              // names that the scale-in guard holds now, sorted

	// The cloud.
	droplets    map[int64]*simDroplet
	nextID      int64
	sick        int                                             // how many of the next droplets are never healthy
	totals      map[string]map[int64]inventory.GenerationSample // requests by node and generation
	surge       int                                             // how many droplets there may be beyond the pool's max
	prices      map[string]inventory.MicroDollars
	vcpus       map[string]int
	soldOut     map[string]bool   // size and region
	unreachable map[string]bool   // regions that no node reaches
	serverIDs   map[string]uint32 // of droplets, as last seen
	doubles     bool              // droplets of one name were put there on purpose

	// What nodes do.
	nodes    []string
	lags     map[string]int                  // reports that a node leaves out
	reloaded map[string]int                  // reports in which a node knows of no health check
	sessions map[string]map[string]time.Time // by node and droplet: when they end; zero while it serves
	drained  map[string]time.Time            // when a droplet's drain was first on record
	served   map[int64]bool                  // ids that some node gave sessions
	floor    map[string]int64                // what nodes remember, by hostname prefix

	// tags are those of delete batches, with the ids that have them.
	tags    map[string]map[int64]bool
	batched int // droplets that were deleted in batches

	// After an older copy of the store was restored.
	restored  bool
	protected map[int64]bool  // ids of what served
	released  int             // that may go all the same
	excused   map[string]bool // names that the copy has without a droplet
}

type simDroplet struct {
	cloud.Droplet
	born, activeAt, healthyAt time.Time
	goneAt                    time.Time // zero: it lives
	sick                      bool      // never healthy
	fails                     bool      // healthy, and nodes find it to be an outlier
	isOff                     bool
	// unknown droplets died before their id was on record: the name gets another one.
	unknown bool
}

func (d *simDroplet) lives(at time.Time) bool {
	return !d.born.After(at) && (d.goneAt.IsZero() || d.goneAt.After(at))
}

func newWorld(t *rapid.T) *world {
	w := &world{
		settings: Settings{}.WithDefaults(), nodes: []string{"lb-1", "lb-2", "lb-3"},
		droplets: map[int64]*simDroplet{}, nextID: 100, serverIDs: map[string]uint32{},
		lags: map[string]int{}, reloaded: map[string]int{}, sessions: map[string]map[string]time.Time{}, drained: map[string]time.Time{}, served: map[int64]bool{},
		soldOut: map[string]bool{}, unreachable: map[string]bool{}, floor: map[string]int64{}, excused: map[string]bool{}, tags: map[string]map[int64]bool{},
	}
	w.settings.MinBatch = -1
	w.World = controltest.NewWorld(t, func() control.Controller {
		o := Options{Keys: w.Keys, UID: controltest.UID, Cloud: w, Batches: w, Settings: w.settings, Floor: func() map[string]int64 { return w.floor }}
		if w.prices != nil {
			o.Sizes = w
		}
		return newController(o, w.plan)
	})
	w.Committed = w.noteCommit
	w.addPool("web")
	for _, n := range w.nodes {
		w.sessions[n] = map[string]time.Time{}
		w.report(n)
	}
	return w
}

func (w *world) addPool(name string) {
	w.Put(w.Keys.Pool(name), inventory.Pool{PoolSpec: inventory.PoolSpec{
		Name: name, HostnamePrefix: name, Max: 30, Template: inventory.Template{Size: "size-" + name},
		Policy: inventory.Policy{BootDeadline: inventory.Duration(5 * time.Minute), DrainDeadline: inventory.Duration(drainDeadlineOfWorld)},
	}})
}

// plan is Plan, which must be pure.
func (w *world) plan(in Input) Decision {
	in.Settings = w.settings
	state, facts := controltest.Fingerprint(in.State), checksum(reflect.ValueOf(in))
	d := Plan(in)
	if controltest.Fingerprint(in.State) != state || checksum(reflect.ValueOf(in)) != facts {
		w.T.Fatalf("Plan changed its input")
	}
	whole := in
	whole.inspectAll = true
	if all := Plan(whole); !reflect.DeepEqual(d, all) {
		w.T.Fatalf("steady droplets make a difference:\n%s", differingMembers("", []byte(dump(all)), []byte(dump(d))))
	}
	w.held = nil
	for _, n := range d.Conditions {
		w.held = append(w.held, n.Names...)
	}
	slices.Sort(w.held)
	w.checkReturns(in, d)
	if w.watch != nil {
		w.watch(in, d)
	}
	return d
}

// checkReturns checks that no droplet is created while surplus that drains could serve again.
func (w *world) checkReturns(in Input, d Decision) {
	next, created := in.State.Droplets, map[string]string{} // by pool
	for _, g := range d.Groups {
		for _, write := range g.Writes {
			if n := write.Droplet; n != nil {
				next.Set(n.Name, n)
				r := in.State.Rollouts.Get(n.Pool)
				isCanary := r != nil && r.Phase == inventory.RolloutCanary && n.Generation == r.Generation // no old droplet can be one
				if n.Mod == 0 && n.Phase == inventory.Requested && !isCanary {
					created[n.Pool] = n.Name
				}
			}
		}
	}
	nodes := observe.NewNodes(in.State)
	for was := range in.State.Droplets.Values() {
		if isUnfit(in.State, was) {
			continue
		}
		n := next.Get(was.Name)
		if created[was.Pool] != "" && was.Phase == inventory.Draining && was.ReasonType == inventory.ReasonSurplus && n.Phase.Leaving() &&
			nodes.HasQuorum(was, inventory.Up) && in.view().Lookup(was.ID).Result != observe.NotFound &&
			!slices.Contains(in.State.Pools.Get(was.Pool).Remove, was.Name) {
			w.T.Fatalf("%s is created while %s is %s", created[was.Pool], was.Name, n.Phase)
		}
	}
}

// isUnfit reports whether a droplet must not return, because its release was rejected or its rollout was superseded.
func isUnfit(st *inventory.State, d *inventory.Droplet) bool {
	r := st.Rollouts.Get(d.Pool)
	if r == nil {
		return false
	}
	isSuperseded := r.Stable < d.Generation && d.Generation < r.Generation
	return (isSuperseded && release.IsInProgress(r)) || release.RejectionsOf(st, st.Pools.Get(d.Pool), r).Has(d)
}

func dump(v any) string {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(err)
	}
	return string(data)
}

// noteCommit remembers what a transaction of the leader began.
func (w *world) noteCommit(_ *inventory.State, txn inventory.Txn) {
	if len(txn.Ops) > 100 {
		w.T.Fatalf("%d operations in a transaction", len(txn.Ops))
	}
	s := w.State()
	for p := range s.Pools.Values() {
		w.floor[p.HostnamePrefix] = max(w.floor[p.HostnamePrefix], p.NextOrdinal)
	}
	for name, d := range s.Droplets.All() {
		if _, known := w.drained[name]; !known && d.Phase == inventory.Draining {
			w.drained[name] = w.Now
		} else if d.Phase == inventory.Serving {
			delete(w.drained, name)
		}
	}
}

// step is a few seconds, with the nodes' reports, and what the leader does then.
func (w *world) step() {
	w.Pass(time.Duration(w.Number("seconds", 0, 6)) * time.Second)
	for _, n := range w.nodes {
		if w.lags[n] > 0 {
			w.lags[n]--
			continue
		}
		w.report(n)
	}
	w.Lead()
	w.check()
}

// faults are what goes wrong by itself.
func (w *world) faults() map[string]func() {
	return map[string]func(){
		"a call fails": func() {
			call := controltest.Pick(w.World, "call", slices.Sorted(maps.Keys(callFaults))...)
			w.Fail(call, controltest.Pick(w.World, "how", callFaults[call]...))
		},
		"a create fails":         func() { w.Fail("create", controltest.Pick(w.World, "how", callFaults["create"]...)) },
		"a droplet is born sick": func() { w.sick++ },
		"a droplet dies":         w.killDroplet,
		"a node lags": func() {
			w.lags[controltest.Pick(w.World, "node", w.nodes...)] = w.Number("reports", 1, 20)
		},
		"all HAProxies are reloaded": func() {
			for _, n := range w.nodes {
				w.reloaded[n] = w.Number("reports", 0, 3)
			}
		},
	}
}

// actions are also what operators ask for.
func (w *world) actions() map[string]func() {
	all := w.faults()
	all["a pool is scaled"] = func() { w.scale("web", w.Number("to", 0, 25)) }
	all["a pool is scaled back and forth"] = func() {
		desired := w.State().Pools.Get("web").Desired
		for range w.Number("times", 1, 4) {
			w.scale("web", max(0, desired-1))
			w.step()
			w.scale("web", desired)
			w.step()
		}
	}
	all["a droplet is removed by name"] = w.removeDroplet
	return all
}

func (w *world) killDroplet() {
	for _, id := range slices.Sorted(maps.Keys(w.droplets)) {
		d := w.droplets[id]
		if !d.lives(w.Now) {
			continue
		}
		d.goneAt = w.Now
		if rec := w.State().Droplets.Get(d.Name); rec != nil && rec.ID == 0 {
			d.unknown = true
		}
		return
	}
}

// scale is a request to change a pool's size.
func (w *world) scale(pool string, to int) {
	p := *w.State().Pools.Get(pool)
	p.Desired, p.RestoredAt = to, time.Time{}
	p.Stopped, p.Failures, p.RetryAt, p.Reason = time.Time{}, 0, time.Time{}, "" // it is tried again at once
	w.request(&p)
}

// removeDroplet is a request that one droplet go.
func (w *world) removeDroplet() {
	s := w.State()
	p := *s.Pools.Get("web")
	for _, name := range slices.Sorted(s.Droplets.Keys()) {
		if !s.Droplets.Get(name).Phase.Leaving() && !slices.Contains(p.Remove, name) && p.Desired > 0 {
			p.Remove = slices.Sorted(slices.Values(append(slices.Clone(p.Remove), name)))
			p.Desired--
			w.request(&p)
			return
		}
	}
}

// request writes what an operator wants, as a server does.
func (w *world) request(p *inventory.Pool) {
	staying := 0
	for d := range w.State().Droplets.Values() {
		if d.Pool == p.Name && !d.Phase.Leaving() && !slices.Contains(p.Remove, d.Name) {
			staying++
		}
	}
	p.ScaleInAllowance = max(0, staying-p.Desired)
	w.Put(w.Keys.Pool(p.Name), p)
}

// report is one node looking at the inventory, applying it and reporting.
func (w *world) report(name string) {
	s := w.State()
	n := inventory.Node{Name: name, HAProxy: "running", Applied: s.Revision, Seen: s.Revision, Servers: map[string]inventory.ServerState{}}
	have := w.sessions[name]
	for _, key := range slices.Sorted(s.Droplets.Keys()) { // in order, so that a history tells all
		d := s.Droplets.Get(key)
		sim := w.droplets[d.ID]
		up := d.ID != 0 && sim != nil && sim.lives(w.Now) && !sim.sick && !sim.isOff && !w.unreachable[sim.Region] && !w.Now.Before(sim.healthyAt) && d.PrivateIPv4.IsValid()
		ends, busy := have[d.Name]
		switch {
		case d.Phase == inventory.Serving && up:
			have[d.Name] = time.Time{}
			w.served[d.ID] = true
		case d.Phase == inventory.Deleting:
			if busy && up && w.Now.Before(w.drained[d.Name].Add(drainDeadlineOfWorld)) {
				w.T.Fatalf("%s is cut off on %s with a session before its drain deadline", d.Name, name)
			}
			delete(have, d.Name)
		case busy && up && ends.IsZero():
			have[d.Name] = w.Now.Add(w.Delay(time.Minute))
		case !up || busy && !w.Now.Before(ends):
			delete(have, d.Name)
		}
		st := inventory.ServerState{Health: inventory.Down}
		if up {
			st.Health = inventory.Up
		}
		if w.reloaded[name] > 0 {
			st.Health = inventory.Unchecked
		}
		if _, busy := have[d.Name]; busy {
			st.Sessions = 1
		}
		if leavesOrBoots := d.Phase == inventory.Booting || d.Phase == inventory.Draining; leavesOrBoots && d.PrivateIPv4.IsValid() ||
			d.Phase == inventory.Serving && st.Health != inventory.Up {
			n.Servers[d.Name] = st
		}
	}
	w.reloaded[name] = max(0, w.reloaded[name]-1)
	n.OutlierVotes = w.votes(s)
	maps.DeleteFunc(have, func(d string, _ time.Time) bool { return s.Droplets.Get(d) == nil })
	w.Put(w.Keys.Node(name), n)
}

// made counts the droplets of a name that there ever were, as far as records knew.
func (w *world) made(name string) (n int) {
	for _, d := range w.droplets {
		if d.Name == name && !d.unknown {
			n++
		}
	}
	return n
}

// check checks what must hold at every moment.
func (w *world) check() {
	live := 0
	names := map[string]int64{}
	for id, d := range w.droplets {
		if !d.lives(w.Now) {
			continue
		}
		if d.Pool == "web" {
			live++
		}
		if other, ok := names[d.Name]; ok && !w.doubles {
			w.T.Fatalf("%s is at the cloud twice, as %d and %d", d.Name, id, other)
		}
		names[d.Name] = id
	}
	w.checkServerIDs()
	w.checkAddresses()
	for name, d := range w.State().Droplets.All() {
		if (d.Reason == "") != (d.ReasonType == "") {
			w.T.Fatalf("%s has the reason %q of type %q", name, d.Reason, d.ReasonType)
		}
	}
	if live > 30+w.surge && !w.doubles {
		w.T.Fatalf("%d droplets of pool web at the cloud, its max is 30, and %d for a surge", live, w.surge)
	}
}

// checkServerIDs checks that each droplet has a number that no other of its pool has,
// for life.
func (w *world) checkServerIDs() {
	type place struct {
		pool string
		id   uint32
	}
	names := map[place]string{}
	for name, d := range w.State().Droplets.All() {
		if d.ServerID == 0 || d.ServerID > inventory.MaxServerID {
			w.T.Fatalf("%s has the server id %d", name, d.ServerID)
		}
		at := place{d.Pool, d.ServerID}
		if other := names[at]; other != "" {
			w.T.Fatalf("%s and %s have the server id %d", name, other, d.ServerID)
		}
		names[at] = name
		if was, ok := w.serverIDs[name]; ok && was != d.ServerID && !w.doubles {
			w.T.Fatalf("%s had the server id %d and has %d", name, was, d.ServerID)
		}
		w.serverIDs[name] = d.ServerID
	}
}

// checkAddresses checks that what serves is on record with the address that it has. An
// older copy of the store may learn it from a list that was wrong for the records before.
func (w *world) checkAddresses() {
	if w.restored {
		return
	}
	for name, d := range w.State().Droplets.All() {
		sim := w.droplets[d.ID]
		if d.Phase != inventory.Serving || sim == nil {
			continue
		}
		if is := w.describe(sim).PrivateIPv4; d.PrivateIPv4 != is {
			w.T.Fatalf("%s serves at %s and is on record with %s", name, is, d.PrivateIPv4)
		}
	}
}
