package lifecycle

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// reviewStrays acts on the state of each droplet without a record, and returns the invalid ones.
func (rc *reconciler) reviewStrays() (invalid []invalidEntry) {
	all := slices.Clone(rc.fleet.Strays)
	for _, pr := range rc.pools {
		for _, s := range pr.pool.Strays() {
			pr.reviewStray(s)
			all = append(all, s)
		}
	}
	var vanished []*cloud.Droplet
	for _, s := range all {
		switch c := s.Droplet; s.State {
		case observe.Vanished:
			vanished = append(vanished, c)
		case observe.Invalid, observe.Unverified:
			invalid = append(invalid, invalidEntry{c, c.Name, s.Reason, "it is not adopted"})
			if c.Problem != "" {
				rc.calls.Get(c.ID, rc.view.LookupCutoff())
			}
		case observe.Deleted:
			if rc.view.List.Sent.After(rc.view.Lookup(c.ID).SentAt.Add(2 * rc.view.Settings.PollIdle)) {
				rc.calls.Get(c.ID, rc.view.List.Sent) // no list lags for so long
			}
		case observe.Renamed:
			name := rc.view.RecordOf(c.ID)
			message := fmt.Sprintf("droplet %d is recorded as %s but named %s at DigitalOcean", c.ID, name, c.Name)
			rc.notes.AddCondition(fmt.Sprintf("renamed %d", c.ID), condition.DropletRenamed, c.Pool, name, message).Fix =
				"rename it back, or " + replaceWith(name)
		case observe.Foreign:
			rc.notes.AddCondition(fmt.Sprintf("stranger %d", c.ID), condition.DropletStranger, c.Pool, c.Name,
				fmt.Sprintf("droplet %d %s: ignoring it", c.ID, s.Reason))
		case observe.PoolMissing:
			rc.notes.AddCondition("pool "+c.Pool, condition.PoolMissing, c.Pool, "",
				fmt.Sprintf("pool %q has droplets but no record: ignoring them", c.Pool))
		}
	}
	rc.probeVanished(vanished)
	return invalid
}

// probeVanished looks up a few vanished droplets at a time.
func (rc *reconciler) probeVanished(vanished []*cloud.Droplet) {
	slices.SortFunc(vanished, func(a, b *cloud.Droplet) int { return cmp.Compare(a.Name, b.Name) })
	list, requested := rc.view.List, 0
	for _, c := range vanished {
		rc.notes.AwaitList(c.Created)
		if c.ID != 0 && list != nil && requested < probes && rc.needsLookup(c.ID) {
			rc.calls.Get(c.ID, list.Sent)
			requested++
		}
	}
}

// needsLookup reports whether the last list calls for another lookup of a vanished droplet. Wrong lists come every few seconds, and say
// nothing new about a droplet that was just found.
func (rc *reconciler) needsLookup(id int64) bool {
	lookup := rc.view.Lookup(id)
	if lookup.Result == observe.Found && rc.view.ListTrust == observe.ListSuspect {
		return lookup.SentAt.Before(rc.view.LookupCutoff())
	}
	return lookup.SentAt.Before(rc.view.List.Sent)
}

// reviewStray adopts or deletes a listed stray of the pool, once that is safe.
func (pr *poolReconciler) reviewStray(s observe.Stray) {
	p := pr.pool
	switch c := s.Droplet; s.State {
	case observe.Orphan:
		detectRestore(p, c)
		if p.TransactionSize() < draft.MaxWrites {
			adopt(p, s)
		}
	case observe.Unconfirmed:
		detectRestore(p, c)
		pr.calls.Get(c.ID, pr.view.List.Sent)
	case observe.Terminating:
		detectRestore(p, c)
		pr.notes.WakeAt(pr.view.DeletionDeadline(c.ID))
	case observe.Shadowed:
		detectRestore(p, c)
	case observe.ImportBlocked:
		pr.notes.AddCondition(fmt.Sprintf("import %d", c.ID), condition.ImportWaiting, c.Pool, c.Name,
			fmt.Sprintf("droplet %d cannot be imported as %s: the name is already in use", c.ID, c.Name)).Fix = "rename it at DigitalOcean"
	case observe.Duplicate:
		// It is deleted only while the recorded droplet is known to exist.
		if d := pr.view.State.Droplets.Get(c.Name); pr.view.IsListed(d.ID) && pr.view.Lookup(d.ID).Result != observe.NotFound {
			pr.notes.AddCondition(fmt.Sprintf("duplicate %d", c.ID), condition.DropletDuplicate, c.Pool, c.Name,
				fmt.Sprintf("droplet %d is a duplicate of %s (id %d) and will be deleted", c.ID, c.Name, d.ID))
			pr.calls.Delete(&c.Droplet)
		}
	}
}

// detectRestore marks a pool as restored if an orphan has a name that the pool has not assigned yet. Names are recorded before they are
// used, so the record must be stale.
func detectRestore(p *draft.Proposal, c *cloud.Droplet) {
	n, ok := inventory.Ordinal(p.Record().HostnamePrefix, c.Name)
	if ok && n >= p.Record().NextOrdinal && !slices.Contains(p.Stored().Import, c.ID) {
		markRestored(p, n+1, fmt.Sprintf("%s exists at DigitalOcean with id %d", c.Name, c.ID))
	}
}

// adopt creates the record of a stray.
func adopt(p *draft.Proposal, s observe.Stray) {
	c, release := s.Droplet, s.Droplet.Release
	if p.View.IsRebuilding() && !slices.Contains(p.Stored().Import, c.ID) {
		release = cmp.Or(release, inventory.UnknownRelease)
	}
	m := p.Adopt(s, &inventory.Droplet{
		Name: c.Name, Pool: p.Name(), Phase: inventory.Booting, Since: p.View.Now, Release: release,
		ID: c.ID, Created: p.View.Now, Adopted: true, Protected: slices.Contains(p.Stored().ImportProtected, c.ID),
	})
	p.SetEvent(m, condition.DropletAdopted, fmt.Sprintf("found at DigitalOcean with id %d", c.ID))
	if lookup := p.View.Lookup(c.ID); lookup.Result == observe.Found {
		c = &lookup.Droplet // a list may mix up values, and later lists are compared with this record
	}
	fillGaps(p, m, c)
	discardAdopted(p, m, c)
	pool := p.EditPool() // written in any case: its guard fails if the pool is deleted meanwhile
	if !slices.Contains(pool.Import, c.ID) {
		endImport(pool, c.ID) // a lost record's protection is in the new record now
	}
	n, ok := inventory.Ordinal(pool.HostnamePrefix, c.Name)
	if ok && n >= pool.NextOrdinal && !p.View.IsOrdinalTooFar(pool.HostnamePrefix, pool.NextOrdinal, n) {
		pool.NextOrdinal = n + 1
	}
}
