package draft

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Pool is one read-only version of a pool and its droplets.
type Pool struct {
	View    *observe.View
	Notes   *Notes
	Regions observe.Regions

	// The pool's settings, with defaults.
	Policy        inventory.Policy
	Healing       inventory.Healing
	RolloutPolicy inventory.RolloutPolicy

	stored, record *inventory.Pool // the same while unchanged
	droplets       []*Droplet
	steady         *observe.Steady
	strays         []observe.Stray
	isQuarantined  bool

	rollout  *inventory.Rollout
	fallback *inventory.Generation
	permit   release.Permit
	variants map[int64][]Variant // a cache, by generation
	// rejections is computed when it is first needed, because that hashes every template in the history.
	rejections func() release.Rejections

	events        []inventory.Event
	rolloutWrites rolloutWrites
	staged        *Write
	creates       []observe.Create
}

// rolloutWrites are the pending changes to a pool's rollout.
type rolloutWrites struct {
	isChanged    bool
	withPool     bool // in the pool's transaction
	isRolledBack bool // this plan begins a rollback
	events       []inventory.Event
	generations  []Write
}

// NewPool returns the first version of an observed pool. Its droplets are in the observed order.
func NewPool(view *observe.View, notes *Notes, observed *observe.Pool) *Pool {
	record := observed.Record
	p := &Pool{
		View: view, Notes: notes, Regions: observed.Regions,
		Policy: record.Policy.WithDefaults(), Healing: record.Healing.WithDefaults(), RolloutPolicy: record.RolloutWithDefaults(),
		stored: record, record: record, steady: observed.Steady, strays: observed.Strays, isQuarantined: observed.IsQuarantined,
		rollout: view.State.Rollouts.Get(record.Name), fallback: release.Fallback(view.State, record), variants: map[int64][]Variant{},
	}
	p.resetRejections(view.State)
	for _, d := range observed.Droplets {
		p.add(&Droplet{
			Droplet: d.Record, stored: d.Record, state: d.State,
			isRemovalRequested: !d.Record.Phase.Leaving() && p.IsNamedForRemoval(d.Record.Name),
		})
	}
	return p
}

func (p *Pool) add(m *Droplet) *Droplet {
	m.index = len(p.droplets)
	p.droplets = append(p.droplets, m)
	return m
}

// Name returns the pool's name.
func (p *Pool) Name() string { return p.stored.Name }

// Record returns the pool's record with the changes so far.
func (p *Pool) Record() *inventory.Pool { return p.record }

// Stored returns the pool's record as it was read.
func (p *Pool) Stored() *inventory.Pool { return p.stored }

// Droplets returns the droplets that have a record, except the steady ones.
func (p *Pool) Droplets() []*Droplet { return p.droplets }

// Steady returns the summary of the droplets that Droplets omits, or nil.
func (p *Pool) Steady() *observe.Steady { return p.steady }

// Strays returns the unrecorded droplets that count toward the pool.
func (p *Pool) Strays() []observe.Stray { return p.strays }

// IsQuarantined reports whether an unreadable record makes the pool's counts unreliable.
func (p *Pool) IsQuarantined() bool { return p.isQuarantined }

// IsNamedForRemoval reports whether a request asked for a droplet's deletion.
func (p *Pool) IsNamedForRemoval(name string) bool {
	_, found := slices.BinarySearch(p.stored.Remove, name)
	return found
}

// Expand returns the pool with its steady droplets in Droplets, if any decision could depend on them. A new rule that compares droplets
// must be covered here or by its stage's NeedsAllDroplets. The property tests check that by also planning without steady droplets.
func (p *Pool) Expand() *Pool {
	if p.steady == nil ||
		p.Count().Stored <= p.record.Desired && p.record.RestoredAt.IsZero() && !slices.ContainsFunc(p.droplets, p.affectsOthers) {
		return p
	}
	next := p.Propose().Pool
	for _, d := range p.View.State.PoolDroplets(p.Name()) {
		if p.steady.Has(d.Name) {
			next.add(&Droplet{Droplet: d, stored: d, state: observe.Exists})
		}
	}
	next.steady = nil
	return next
}

// affectsOthers reports whether decisions about a droplet may depend on steady droplets. Plain scaling does not.
func (p *Pool) affectsOthers(m *Droplet) bool {
	d := m.Droplet
	switch {
	case m.state == observe.Gone, d.Replaces != "", p.steady.HasServerID(d.ServerID):
		return true
	case d.Phase.Leaving():
		return IsReplacement(d.ReasonType) && !d.IsKept()
	case d.Phase == inventory.Serving:
		_, isOutlier := p.View.Nodes.OutlierVote(d)
		return isOutlier || !d.UnhealthySince.IsZero() || d.Ejection != nil || p.View.PriorDowntime(d) > 0 ||
			p.View.Nodes.HasQuorum(d, inventory.Down)
	}
	return false
}
