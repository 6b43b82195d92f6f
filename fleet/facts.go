package fleet

import (
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/inventory"
)

// Facts are what the leader learned from the cloud in this term, and which of
// its calls are under way. They live in memory only: all that must outlive a
// leader is on record, and the next one finds out the rest anew.
//
// Its methods are the only ones to change it. A call is noted with a Start
// method before it is sent, and with the matching End method once it is over.
type Facts struct {
	// Term is when this leader's term began.
	Term time.Time
	// List is the last list of which all pages were read, nil before the first.
	List *List
	// hasSeenWholeList says that a plan of this term found a list to lack no droplet.
	hasSeenWholeList bool
	// ThrottledUntil is the moment before which the cloud wants no call.
	ThrottledUntil time.Time

	// Sizes are as the cloud last listed them; Prices is nil before that.
	inventory.Sizes
	pricing        bool
	listingKeys    bool
	keysTried      time.Time
	pricesTried    time.Time
	pricesFailures int

	// nodes is when each was last seen alive, ordinals the highest next ordinal
	// seen on record of each hostname prefix.
	nodes        map[string]time.Time
	reporting    map[string]bool // that were alive when Observe was called last
	members      map[string]bool // that were on record
	ordinals     map[string]int64
	restored     map[string]time.Time // the last Pool.RestoredAt, which a request clears, by pool
	verify       verifyRequest
	repair       time.Time // when a repair was last asked for
	listing      bool
	listTried    time.Time
	listFailures int
	tokenRefused string                 // why the cloud does not take the token, as of the last list
	creating     map[string]time.Time   // names in a create call under way, by their Asked
	creates      map[string]int         // create calls under way, by pool
	outcomes     map[string]outcome     // of creates, by name, until they are on record
	calling      map[int64]callKind     // other calls under way
	gets         int                    // the gets among them
	known        map[int64]knownDroplet // what the last get said
	deletes      map[int64]deleteAttempt
	batches      map[string]batchAttempt // by name
	batchFailure batchFailure            // of the last batch
	tagged       map[int64]tagAttempt
	recorded     inventory.Droplets            // as of the last state, without those that this leader deletes
	vanished     map[string]*inventory.Droplet // that may exist and have no record, by name
	poweredOn    map[int64]time.Time           // when droplets were last powered on, by id
	canaries     map[string]analysis.History   // of pools whose canary is judged
	staged       map[string]stagedFacts        // by pool
	resting      restIndex
}

// NewFacts knows nothing yet. now is when the term began.
func NewFacts(now time.Time) *Facts {
	return &Facts{
		Term:     now,
		nodes:    map[string]time.Time{},
		members:  map[string]bool{},
		ordinals: map[string]int64{},
		restored: map[string]time.Time{},
		creating: map[string]time.Time{},
		creates:  map[string]int{},
		outcomes: map[string]outcome{},
		calling:  map[int64]callKind{},
		known:    map[int64]knownDroplet{},
		deletes:  map[int64]deleteAttempt{},
		batches:  map[string]batchAttempt{},
		tagged:   map[int64]tagAttempt{},

		vanished:  map[string]*inventory.Droplet{},
		poweredOn: map[int64]time.Time{},
		canaries:  map[string]analysis.History{},
		staged:    map[string]stagedFacts{},
	}
}

// List is the answer to one list call.
type List struct {
	// Sent is when the call was sent: the list says nothing of what came later.
	Sent time.Time
	All  []cloud.Droplet
	// unusable are entries without an id that can be.
	unusable []cloud.Droplet
	byID     map[int64]*cloud.Droplet
	byName   map[string]int64 // lowest id of the name
	// lastPartial is when the last list was sent that a plan found partial: this one, or one since which all are empty.
	lastPartial time.Time
	// earlier is when the two lists before an empty one were sent, the older first.
	earlier [2]time.Time
}

func newList(sent time.Time, all []cloud.Droplet) *List {
	var unusable []cloud.Droplet
	for i := range all {
		if all[i].ID <= 0 {
			unusable = append(unusable, all[i])
		}
	}
	if len(unusable) > 0 {
		all = slices.DeleteFunc(slices.Clone(all), func(d cloud.Droplet) bool { return d.ID <= 0 })
	}
	l := &List{
		Sent:     sent,
		All:      all,
		unusable: unusable,
		byID:     make(map[int64]*cloud.Droplet, len(all)),
		byName:   make(map[string]int64, len(all)),
	}
	for i := range all {
		d := &all[i]
		l.byID[d.ID] = d
		if id, ok := l.byName[d.Name]; !ok || d.ID < id {
			l.byName[d.Name] = d.ID
		}
	}
	return l
}

// verifyRequest is the last request of an operator to compare the inventory with the cloud.
type verifyRequest struct {
	id   string
	seen time.Time // by this leader
	done bool      // what it found
}

// Observe remembers of a state which nodes are alive, which names were used, and whether a
// verification is requested.
func (f *Facts) Observe(s *inventory.State, now time.Time) {
	for name := range f.reporting { // until now: a state is observed when it has changed, and may be old by then
		f.nodes[name] = now
	}
	f.reporting = map[string]bool{}
	for name := range s.Nodes.Keys() {
		f.nodes[name], f.reporting[name] = now, true
	}
	f.forgetNodes(s)
	f.observeBatches(s, now)
	f.observeCopiedRequests(s)
	f.observeVanished(s)
	for p := range s.Pools.Values() {
		f.ordinals[p.HostnamePrefix] = max(f.ordinals[p.HostnamePrefix], p.NextOrdinal)
		if !p.RestoredAt.IsZero() {
			f.restored[p.Name] = p.RestoredAt
		}
	}
	if v := s.Verify; v != nil && v.ID != f.verify.id {
		f.verify = verifyRequest{id: v.ID, seen: now}
		if v.Repair {
			f.repair = now
			f.ResetBackoff()
		}
	}
}

// forgetNodes forgets silent nodes that an operator has forgotten, so that nothing waits for them. If no member is left on
// record, nobody did that: the records are lost.
func (f *Facts) forgetNodes(s *inventory.State) {
	if s.Members.Len() == 0 {
		clear(f.members)
	}
	for name := range f.members {
		if s.Members.Get(name) == nil && s.Nodes.Get(name) == nil {
			delete(f.nodes, name)
			delete(f.members, name)
		}
	}
	for name := range s.Members.Keys() {
		f.members[name] = true
	}
}

// EndVerify notes that the differences found for the request with this id are reported.
func (f *Facts) EndVerify(id string) {
	if f.verify.id == id {
		f.verify.done = true
	}
}

// ResetBackoff lets what failed be retried at once. The cloud's own limit on requests stays in
// force, and so do the delays of creates, which are on record.
func (f *Facts) ResetBackoff() {
	f.listFailures = 0
	f.batchFailure = batchFailure{}
	for id, a := range f.deletes {
		a.count = 0
		f.deletes[id] = a
	}
	for id, g := range f.known {
		if g.failures > 0 {
			delete(f.known, id)
		}
	}
	for id, i := range f.tagged {
		i.count = 0
		f.tagged[id] = i
	}
}

// StartList notes that a list call is about to be sent.
func (f *Facts) StartList(now time.Time) {
	f.listing = true
	f.listTried = now
}

// EndList takes in a list, or why there is none.
func (f *Facts) EndList(a control.Answer[[]cloud.Droplet]) {
	f.listing = false
	f.tokenRefused = ""
	if refused := (*cloud.RefusedError)(nil); errors.As(a.Err, &refused) && refused.Field == inventory.TokenField {
		f.tokenRefused = refusal(refused)
	}
	if a.Err != nil {
		f.listFailures++
		f.throttled(a.Err, a.Ended)
		return
	}
	f.listFailures = 0
	before := f.List
	f.List = newList(a.Sent, a.Value)
	if before != nil && len(f.List.All) == 0 {
		f.List.lastPartial, f.List.earlier = before.lastPartial, [2]time.Time{before.earlier[1], before.Sent}
	}
	f.observeUnlisted()
	f.resolveBatches()
}

func (f *Facts) throttled(err error, now time.Time) {
	if t, ok := errors.AsType[*cloud.ThrottledError](err); ok {
		// A clock that runs apart from the cloud's must not make a tight loop.
		f.ThrottledUntil = later(f.ThrottledUntil, later(t.Until, now.Add(time.Second)))
	}
}

// Prune forgets what the records, as of a state that includes all that this
// leader wrote, have taken in or no longer ask for.
func (f *Facts) Prune(s *inventory.State) {
	for name, o := range f.outcomes {
		if d := s.Droplets.Get(name); d == nil || d.ID != 0 || !d.Asked.Equal(o.asked) {
			delete(f.outcomes, name)
		}
	}
	f.pruneBatches(s)
	if len(f.known)+len(f.deletes)+len(f.tagged)+len(f.poweredOn) == 0 {
		return
	}
	recorded := f.recordedIDs(s)
	listed := func(id int64) bool { return f.List != nil && f.List.byID[id] != nil }
	for id, g := range f.known {
		// What is gone must be remembered until a list sent afterwards lacks it.
		_, ok := recorded[id]
		isFormer := f.List != nil && f.List.Sent.After(g.sentAt)
		if isFormer && (ok && listed(id) && g.state == stateExists || !ok && !listed(id) && !importing(s, id)) {
			delete(f.known, id)
		}
	}
	for id := range f.poweredOn {
		if _, ok := recorded[id]; !ok {
			delete(f.poweredOn, id)
		}
	}
	for id := range f.deletes {
		if _, ok := recorded[id]; !ok && !listed(id) {
			delete(f.deletes, id)
		}
	}
	for id, i := range f.tagged {
		_, ok := recorded[id]
		// Its backoff must last for as long as the list asks for the call.
		isTagged := listed(id) && f.List.Sent.After(i.at) && f.List.byID[id].Pool != ""
		if isTagged && (ok || !importing(s, id)) || !ok && !listed(id) && !importing(s, id) || i.unconfirmed && confirmedImport(s, id) {
			delete(f.tagged, id)
		}
	}
}

// importing says that some pool waits for the droplet with this id.
func importing(s *inventory.State, id int64) bool {
	for p := range s.Pools.Values() {
		if slices.Contains(p.Import, id) {
			return true
		}
	}
	return false
}

// confirmedImport says that an operator wants the droplet although it lacks its
// pool's tag.
func confirmedImport(s *inventory.State, id int64) bool {
	for p := range s.Pools.Values() {
		if slices.Contains(p.ImportUntagged, id) {
			return true
		}
	}
	return false
}

// recordedIDs returns the names of the droplets on record, by id.
func (f *Facts) recordedIDs(s *inventory.State) map[int64]string {
	if f.resting.state == s {
		return f.resting.names
	}
	names := make(map[int64]string, s.Droplets.Len())
	for name, d := range s.Droplets.All() {
		if d.ID != 0 {
			names[d.ID] = name
		}
	}
	return names
}
