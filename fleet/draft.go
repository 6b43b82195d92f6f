package fleet

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// draft is what the records are to be. Decisions about droplets gather in their drafts, those
// about pools in snapshot.next, and emit turns both into transactions.
type draft struct {
	pools  []*poolDraft // by name
	byName map[string]*poolDraft

	poolMissing bool                        // a droplet's pool has no record
	missing     []missingDroplet            // that the cloud's list should have
	poolless    map[string][]*cloud.Droplet // orphans whose pool is to be made from tags
	// emptyListExplained says that the reason is known for which the list is doubted.
	emptyListExplained bool
}

func (p *planner) newDraft() draft {
	s := p.State
	d := draft{byName: make(map[string]*poolDraft, s.Pools.Len())}
	for _, pool := range s.SortedPools() {
		pp := &poolDraft{snapshot: p.newSnapshot(pool)}
		d.pools = append(d.pools, pp)
		d.byName[pool.Name] = pp
	}
	return d
}

// poolDraft is what is decided of one pool.
type poolDraft struct {
	snapshot

	events        []inventory.Event
	rolloutWrites rolloutWrites
	staged        *Write // of the record of a changed backend; nil if it stays
	creates       []Create

	row     rowUpdate
	listed  listedValues
	waiting waiting
	// refusedNow are hashes of variants that were refused since the last plan.
	refusedNow []string
}

// rolloutWrites is what is decided of a pool's rollout.
type rolloutWrites struct {
	isChanged   bool // snapshot.rollout is a copy that may be changed
	withPool    bool // it is written in the pool's transaction, as one that begins is
	events      []inventory.Event
	generations []Write                 // that are written with the rollout
	begun       *inventory.RolloutStart // that the leader begins; nil if none
}

// listedValues are what the cloud's list has otherwise than the records of a pool's droplets.
type listedValues struct {
	missing     []int // indexes of droplets that it should have
	changes     []change
	unaddressed []string
	drifts      []drift
}

// waiting is what limits, nodes or refusals hold up in a pool.
type waiting struct {
	toExist    int      // droplets wanted that wait
	headroom   headroom // for this
	toLeave    int      // droplets that wait for their turn to leave
	forVariant int      // droplets that wait for a variant that can be had
	noVariant  string   // why none can be; empty if one can
	// isCostLimited says that one could be but for the limit of cost.
	isCostLimited bool
	drains        silentDrains
}

func (pp *poolDraft) edit() *inventory.Pool {
	if pp.next == nil {
		next := *pp.old
		next.Remove = slices.Clone(next.Remove)
		next.Import, next.ImportUntagged, next.ImportProtected =
			slices.Clone(next.Import), slices.Clone(next.ImportUntagged), slices.Clone(next.ImportProtected)
		pp.next = &next
	}
	return pp.next
}

func (pp *poolDraft) event(now time.Time, kind inventory.EventType, message string) *inventory.Event {
	pp.events = append(pp.events, inventory.Event{Time: now, Type: kind, Pool: pp.name(), Message: message})
	return &pp.events[len(pp.events)-1]
}
