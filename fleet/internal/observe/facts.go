package observe

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Facts is what the leader has learned from the cloud in this term, including the calls in flight. It lives only in memory: a new leader
// starts from the records.
//
// Each call is reported to a Start method before it is sent, and to the matching End method afterwards.
type Facts struct {
	// Term is when this leader's term began.
	Term time.Time
	// List is the latest list of which all pages were read, or nil.
	List *List
	// ThrottledUntil is when the cloud accepts calls again.
	ThrottledUntil time.Time
	// Sizes is the latest list of sizes. Prices is nil before the first.
	inventory.Sizes

	api      API
	droplets map[int64]*dropletCalls
	creates  map[string]createCall // by name, until the result is recorded
	batches  map[string]Batch
	pools    map[string]poolFacts
	nodes    map[string]nodeFacts
	ordinals map[string]int64 // highest next ordinal seen, by hostname prefix

	failedCreates map[string]control.Streak // by name, until the record has an ID

	recorded inventory.Droplets            // the last state's records, without those that this leader deletes
	vanished map[string]*inventory.Droplet // may exist, but have lost their record or list entry
	index    index

	hasSeenCompleteList bool
	restoredAt          time.Time          // Term, if it is the first after a restore of the store
	tokenRevision       inventory.Revision // of the last rotation of the token
	verify              Verification
	repair              time.Time // of the last `verify --repair`
}

// API is the status of the calls that are not about a particular droplet, and the number of those that are.
type API struct {
	List, Prices, SSHKeys Poll

	InFlight     int    // calls by droplet ID
	Gets         int    // the GETs among them
	TokenError   string // why the last list rejected the token
	BatchFailure BatchFailure
}

// Poll is the status of a periodic call.
type Poll struct {
	InFlight bool
	Sent     time.Time
	Failures int // consecutive
}

type poolFacts struct {
	createCalls int       // in flight
	restoredAt  time.Time // outlasts Pool.RestoredAt, which a request clears
	// failingCreates is the previous leader's condition, or nil.
	failingCreates *inventory.Condition
}

// NewFacts returns empty facts for a term that begins now.
func NewFacts(now time.Time) *Facts {
	return &Facts{
		Term:     now,
		droplets: map[int64]*dropletCalls{},
		creates:  map[string]createCall{},
		batches:  map[string]Batch{},
		pools:    map[string]poolFacts{},
		nodes:    map[string]nodeFacts{},
		ordinals: map[string]int64{},
		vanished: map[string]*inventory.Droplet{},

		failedCreates: map[string]control.Streak{},
	}
}

// Verification is the latest request to compare the inventory with the cloud.
type Verification struct {
	ID     string
	Seen   time.Time // by this leader
	IsDone bool      // its result was reported
}

// Observe records what must outlast a state: live nodes, used names, vanished records and verification requests.
func (f *Facts) Observe(s *inventory.State, now time.Time) {
	f.observeNodes(s, now)
	f.observeBatches(s, now)
	f.observeRestoredRequests(s)
	f.observeVanished(s)
	f.observeToken(s)
	for p := range s.Pools.Values() {
		f.ordinals[p.HostnamePrefix] = max(f.ordinals[p.HostnamePrefix], p.NextOrdinal)
		if !p.RestoredAt.IsZero() {
			f.markRestored(p.Name, p.RestoredAt)
		}
	}
	if v := s.Verify; v != nil && v.ID != f.verify.ID {
		f.verify = Verification{ID: v.ID, Seen: now}
		if v.Repair {
			f.repair = now
			f.ResetBackoff()
		}
	}
}

// EndVerify records that the differences found for the request with this ID are reported.
func (f *Facts) EndVerify(id string) {
	if f.verify.ID == id {
		f.verify.IsDone = true
	}
}

// ResetBackoff allows failed calls to be retried immediately. The cloud's rate limit and the stored backoff of creates still apply.
func (f *Facts) ResetBackoff() {
	f.api.List.Failures, f.api.BatchFailure = 0, BatchFailure{}
	clear(f.failedCreates)
	for _, c := range f.droplets {
		c.deletion.Attempts, c.tagging.Attempts = 0, 0
		if c.lookup.Failures > 0 {
			c.lookup = Lookup{}
		}
	}
}

func (f *Facts) recordThrottling(err error, now time.Time) {
	if t, ok := errors.AsType[*cloud.ThrottledError](err); ok {
		// Clock skew must not cause a tight loop.
		f.ThrottledUntil = timing.Later(f.ThrottledUntil, timing.Later(t.Until, now.Add(time.Second)))
	}
}

// Prune drops the facts that are recorded or obsolete. s must include all of this leader's writes.
func (f *Facts) Prune(s *inventory.State) {
	maps.DeleteFunc(f.creates, func(name string, c createCall) bool {
		d := s.Droplets.Get(name)
		return c.result != nil && (d == nil || d.ID != 0 || !d.Asked.Equal(c.result.Asked))
	})
	maps.DeleteFunc(f.failedCreates, func(name string, _ control.Streak) bool {
		d := s.Droplets.Get(name)
		return d == nil || d.ID != 0
	})
	f.pruneBatches(s)
	if len(f.droplets) == 0 {
		return
	}
	recorded, vanished := f.recordedIDs(s), map[int64]bool{}
	for _, d := range f.vanished {
		vanished[d.ID] = true
	}
	for id, c := range f.droplets {
		entry := f.List.Find(id)
		isRecorded, isListed := recorded[id] != "", entry != nil
		isAwaited := !isRecorded && isImporting(s, id)
		// Its backoff, or the proof that the list is wrong, must outlast the list.
		isRetried := vanished[id] && (c.lookup.Failures > 0 || c.lookup.Result == Found)
		isObsolete := !isRecorded && !isListed && !isAwaited && !isRetried

		// A 404 must be remembered until a later list omits the droplet.
		if f.List != nil && f.List.Sent.After(c.lookup.SentAt) && (isObsolete || isRecorded && isListed && c.lookup.Result == Found) {
			c.lookup = Lookup{}
		}
		if !isRecorded {
			c.poweredOn = time.Time{}
		}
		if !isRecorded && !isListed {
			c.deletion = Deletion{}
		}
		// The backoff of tag calls must last until a list shows the tag.
		isTagged := isListed && f.List.Sent.After(c.tagging.Sent) && entry.Pool != ""
		if isObsolete || isTagged && !isAwaited || c.tagging.NeedsConfirmation && isImportConfirmed(s, id) {
			c.tagging = Tagging{}
		}
		if c.isEmpty() {
			delete(f.droplets, id)
		}
	}
}

// isImporting reports whether any pool is importing a droplet.
func isImporting(s *inventory.State, id int64) bool {
	for p := range s.Pools.Values() {
		if slices.Contains(p.Import, id) {
			return true
		}
	}
	return false
}

// isImportConfirmed reports whether an operator allowed importing a droplet that lacks its pool's tag.
func isImportConfirmed(s *inventory.State, id int64) bool {
	for p := range s.Pools.Values() {
		if slices.Contains(p.ImportUntagged, id) {
			return true
		}
	}
	return false
}

// recordedIDs returns the names of the recorded droplets by ID.
func (f *Facts) recordedIDs(s *inventory.State) map[int64]string {
	if f.index.state == s {
		return f.index.names
	}
	names := make(map[int64]string, s.Droplets.Len())
	for name, d := range s.Droplets.All() {
		if d.ID != 0 {
			names[d.ID] = name
		}
	}
	return names
}
