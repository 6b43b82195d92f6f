package lifecycle

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// missingDroplet is a recorded droplet that the list should contain but does not.
type missingDroplet struct {
	pr      *poolReconciler
	droplet *draft.Droplet
}

// reviewMissing handles recorded droplets that the list omits. Lists lag, so only a GET can show that one is lost. It reports
// whether the cause of a suspect list is known.
func (rc *reconciler) reviewMissing() (isExplained bool) {
	var missing []missingDroplet
	for _, pr := range rc.pools {
		for _, m := range pr.listed.missing {
			missing = append(missing, missingDroplet{pr, m})
		}
	}
	if len(missing) == 0 {
		if rc.view.ListTrust == observe.ListSuspect {
			rc.notes.AddCondition("unlisted", condition.FleetHeld, "", "", fmt.Sprintf("DigitalOcean's droplet list is empty, but %d unrecorded "+
				"droplets may exist: creates are suspended", rc.fleet.Unlisted)).Fix = "check that the token belongs to the right account"
		}
		return false
	}
	slices.SortFunc(missing, func(a, b missingDroplet) int {
		return cmp.Compare(a.droplet.ID, b.droplet.ID)
	})
	if rc.view.ListTrust == observe.ListSuspect {
		missing, isExplained = rc.investigateEmptyList(missing)
	}
	dead := map[*poolReconciler][]*draft.Droplet{}
	for _, at := range missing {
		m := at.droplet
		switch lookup := rc.view.Lookup(m.ID); {
		case m.IsDropped() || m.Phase == inventory.Deleting:
		case m.State() == observe.Gone:
			dead[at.pr] = append(dead[at.pr], m)
		case lookup.Result == observe.Untagged:
			rc.calls.RestoreTags(m.Droplet, !lookup.SentAt.Before(rc.view.List.Sent))
		case lookup.Result == observe.Retagged && !lookup.SentAt.Before(rc.view.List.Sent): // the next list has it
			rc.notes.AwaitList(lookup.SentAt)
		default:
			rc.calls.Get(m.ID, rc.view.List.Sent)
		}
	}
	for _, pr := range rc.pools {
		pr.markLost(dead[pr])
	}
	return isExplained
}

// probes is how many GETs must fail before an empty list is attributed to the wrong account.
const probes = 3

// investigateEmptyList explains an empty list with a few GETs. Droplets that are found without a tag mean that the tag was deleted;
// with it, that the list is wrong; and none found suggests another account's token. It returns the droplets to review regardless.
func (rc *reconciler) investigateEmptyList(missing []missingDroplet) (confirmed []missingDroplet, isExplained bool) {
	var known, gone int
	held := map[*poolReconciler][]string{}
	for _, at := range missing {
		m := at.droplet
		if rc.view.IsConfirmed(m.Droplet) {
			confirmed = append(confirmed, at)
			continue
		}
		held[at.pr] = append(held[at.pr], m.Name)
		switch lookup := rc.view.Lookup(m.ID); {
		case lookup.Result == observe.Untagged, lookup.Result == observe.Retagged:
			rc.notes.AwaitList(rc.view.Term)
			rc.notes.AddCondition("tag", condition.TagLost, "", "", fmt.Sprintf("the cluster's tag was deleted at DigitalOcean: restoring it on %d "+
				"droplets", len(missing)))
			return missing, true
		case lookup.Result == observe.Found && !lookup.SentAt.Before(rc.view.List.Sent):
			known++
		case isRecentlyNotFound(rc.view, m.ID):
			gone++
		}
	}
	isExplained = known > 0 || gone >= probes || gone == len(missing)
	if known == 0 && gone < probes {
		rc.probeMissing(missing)
	}
	why, isConfirmable := "so they are being looked up by id", false
	switch {
	case known > 0:
		rc.notes.AwaitList(rc.view.Term)
		why = "although lookups by id find them: the list will be fetched again"
	case gone > 0:
		why, isConfirmable = "and lookups by id find none", true
	}
	for _, pr := range rc.pools {
		names := held[pr]
		if len(names) == 0 {
			continue
		}
		message := fmt.Sprintf("none of the %d droplets of pool %s is in DigitalOcean's list, %s. No droplet is marked as lost or created",
			len(names), pr.pool.Name(), why)
		fix := fixForLost(pr.pool.Name())
		if !isConfirmable {
			names, fix = nil, ""
		}
		rc.notes.AddCondition("vanished "+pr.pool.Name(), condition.FleetHeld, pr.pool.Name(), "", message, names...).Fix = fix
	}
	return confirmed, isExplained
}

// fixForLost is the advice when DigitalOcean does not find a pool's droplets.
func fixForLost(pool string) string {
	return fmt.Sprintf("check that the token belongs to the right account; if they were destroyed, "+
		"mark them as lost with `doproxy confirm %s`", pool)
}

// isRecentlyNotFound reports whether a 404 is still valid. It may predate the list, since lists can arrive every few seconds.
func isRecentlyNotFound(view *observe.View, id int64) bool {
	lookup := view.Lookup(id)
	return lookup.Result == observe.NotFound && !lookup.SentAt.Before(view.LookupCutoff())
}

// probeMissing requests a GET for the missing droplet with the oldest lookup, one at a time.
func (rc *reconciler) probeMissing(missing []missingDroplet) {
	var next int64
	for _, at := range missing {
		id := at.droplet.ID
		if rc.view.IsBusy(id) {
			return
		}
		lookup := rc.view.Lookup(id)
		isOldest := next == 0 || lookup.SentAt.Before(rc.view.Lookup(next).SentAt)
		if lookup.SentAt.Before(rc.view.List.Sent) && !isRecentlyNotFound(rc.view, id) && isOldest {
			next = id
		}
	}
	if next != 0 {
		rc.calls.Get(next, rc.view.List.Sent)
	}
}

// markLost marks droplets that are gone as lost. If they are most of the pool and still pass health checks, it holds them and repeats
// the GETs.
func (pr *poolReconciler) markLost(dead []*draft.Droplet) {
	p := pr.pool
	if len(dead) == 0 {
		return
	}
	var up, down []*draft.Droplet
	for _, m := range dead {
		if !m.Phase.Leaving() && !pr.view.IsConfirmed(m.Droplet) && pr.view.Nodes.HasQuorum(m.Droplet, inventory.Up) {
			up = append(up, m)
		} else {
			down = append(down, m)
		}
	}
	serving := p.Steady().Len()
	for _, m := range p.Droplets() {
		if m.IsStaying() && p.MayServe(m) {
			serving++
		}
	}
	if !scalein.IsBulk(len(up), serving) {
		down, up = append(down, up...), nil
	}
	for _, m := range down {
		p.SetPhase(m, inventory.Deleting, inventory.ReasonLost, "gone from DigitalOcean")
	}
	if len(up) == 0 {
		return
	}
	for _, m := range up {
		pr.calls.Get(m.ID, pr.view.Now.Add(-pr.view.Settings.PollIdle))
	}
	pr.notes.WakeAt(pr.view.Now.Add(pr.view.Settings.PollIdle))
	p.ReportHeld("gone", fmt.Sprintf("DigitalOcean reports %d of %d serving droplets as deleted, but they pass HAProxy's health "+
		"checks: blocked by the scale-in guard", len(up), serving), fixForLost(p.Name()), up)
}
