package lifecycle

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// advance makes the transitions of a droplet that do not depend on other droplets.
func (pr *poolReconciler) advance(m *draft.Droplet, observed observe.Droplet) {
	if m.ID == 0 {
		pr.resolveCreate(m, observed)
	}
	if m.State() == observe.Exists || m.State() == observe.Gone {
		pr.findInList(m)
	}
	if m.IsRemovalRequested() {
		return // package disrupt decides when
	}
	switch m.Phase {
	case inventory.Booting:
		pr.advanceBooting(m)
	case inventory.Draining:
		pr.advanceDraining(m)
	case inventory.Deleting:
		pr.advanceDeleting(m)
	}
}

// firstCheckTime is how long past its deadline a booting droplet may wait for a first health check, for example after a reload.
const firstCheckTime = time.Minute

// advanceBooting waits for health on a quorum of nodes, up to the deadline. A droplet of a rollout may also wait for a probe.
func (pr *poolReconciler) advanceBooting(m *draft.Droplet) {
	p := pr.pool
	d := m.Droplet
	if d.Active.IsZero() || !observe.HasAddress(d) {
		pr.notes.AwaitDroplet(d.ID, d.Since)
	}
	if d.IsRestarting() {
		pr.awaitRestart(m)
		return
	}
	if observe.HasAddress(d) && pr.view.Nodes.IsHealthyOnQuorum(d) {
		if pr.watch.Withholds(d) { // it has booted, so its deadline no longer applies
			return
		}
		p.SetPhase(m, inventory.Serving, "", "")
		if d = p.Edit(m); d.Served.IsZero() {
			d.Served = pr.view.Now
		}
		d.Boot = nil
		p.SetMessage(m, fmt.Sprintf("healthy on %d of %d nodes",
			pr.view.Nodes.CountHealth(m.Stored(), inventory.Up), len(pr.view.Nodes.Running)))
		pr.streak.isHealthy = pr.streak.isHealthy || endsStreak(p.Pool, d)
		return
	}
	if pr.advanceContainer(m) {
		return
	}
	within := time.Duration(p.Policy.BootDeadline)
	since, wasOut := bootsSince(p.Pool, d)
	deadline := pr.view.Deadline(since, within)
	pr.notes.WakeAt(deadline)
	if pr.view.Now.Before(deadline) || pr.view.IsPaused(d.Pool) || isBootDeadlineSuspended(p.Pool, d) || pr.view.Nodes.IsHeld(d) ||
		len(pr.view.Nodes.Running) == 0 { // nothing can be healthy
		return
	}
	// Wait for a health check: a restored record may show a serving droplet as booting.
	if observe.HasAddress(d) {
		isObserved, isChecked := pr.view.Nodes.IsObserved(d)
		last := deadline.Add(firstCheckTime)
		if !isObserved || !isChecked && pr.view.Now.Before(last) {
			pr.notes.WakeAt(last)
			return
		}
	}
	reason := fmt.Sprintf("not healthy within %s", within)
	if d.Status == "active" && !observe.HasAddress(d) {
		reason += ": DigitalOcean reports no address for it"
	}
	if d.Adopted || d.Protected {
		// It may hold irreplaceable data.
		kept := "adopted"
		if d.Protected {
			kept = "protected"
		}
		if d.Reason != reason {
			d := p.Edit(m)
			d.ReasonType, d.Reason = inventory.ReasonUnhealthy, reason
		}
		pr.notes.AddCondition("unhealthy "+d.Name, condition.DropletUnhealthy, d.Pool, d.Name, fmt.Sprintf(
			"%s was %s. Because it was %s, it is only deleted on request and still counts toward the pool's size",
			d.Name, reason+pr.view.Nodes.DescribeCheck(d), kept)).Fix = "repair it, or `doproxy droplet delete " + d.Name + "`"
		return
	}
	reason += pr.view.Nodes.DescribeCheck(d)
	if d.Boot != nil {
		reason += "; last state: " + d.Boot.Message
	}
	pr.removeBooting(m, inventory.ReasonUnhealthy, reason)
	if !wasOut {
		pr.addFailure(d.Name+" was "+reason, condition.PoolUnhealthy, d)
	}
}

// removeBooting starts the removal of a droplet that never served.
func (pr *poolReconciler) removeBooting(m *draft.Droplet, reason inventory.DropletReason, message string) {
	phase := inventory.Deleting
	// A worker takes jobs for as long as it waits for its health command.
	mayHaveJob := observe.HasAddress(m.Droplet) && release.HasHealthCommand(pr.view.State, pr.pool.Stored(), m.Droplet)
	if mayHaveJob || pr.pool.MayServeUnseen(m) {
		phase = inventory.Draining
	}
	pr.pool.SetPhase(m, phase, reason, message)
	pr.pool.WriteWithPool(m)
}

// advanceDraining waits until no session is left, or a worker has stopped, up to the deadline.
func (pr *poolReconciler) advanceDraining(m *draft.Droplet) {
	p := pr.pool
	if pr.view.MayBeRestored(m.Droplet) {
		p.Edit(m).Since = pr.view.Now // only reports after this write count
		return
	}
	within := time.Duration(p.Policy.DrainDeadline)
	deadline := pr.view.DrainDeadline(m.Since, within)
	// Sticky clients return without holding a connection.
	isAwaited := p.Stored().Backend.StickyCookie != "" && !pr.view.Nodes.HasQuorum(m.Droplet, inventory.Down) &&
		!pr.view.State.IsFaulty(m.Droplet)
	// A restored record may lack an address that the nodes have.
	mayHaveAddress := observe.HasAddress(m.Droplet) || pr.view.State.Restored > 0 && p.MayServeUnseen(m)
	isDrained := !mayHaveAddress && !pr.view.Nodes.IsHeld(m.Droplet) || !isAwaited && pr.view.Nodes.IsDrained(m.Droplet)
	isDrained = isDrained && !pr.awaitsAssetRequests(m)
	if p.Stored().Worker {
		isDrained = (m.Stopped != "" || !observe.HasAddress(m.Droplet)) && !pr.view.Nodes.IsHeld(m.Droplet)
	} else if isDrained && (observe.HasAddress(m.Droplet) || p.MayServeUnseen(m)) {
		if unresponsive := pr.view.UnresponsiveNodes(within); len(unresponsive) > 0 {
			isDrained = false
			pr.notes.WakeAt(unresponsive[0].Until)
			if pr.view.Now.Before(deadline) {
				pr.addBlockedDrain(m.Name, unresponsive, deadline)
			}
		}
	}
	switch {
	case isDrained:
		p.SetPhase(m, inventory.Deleting, m.ReasonType, m.Reason)
		p.SetMessage(m, cmp.Or(m.Stopped, "all sessions have closed"))
	case !pr.view.Now.Before(deadline):
		p.SetPhase(m, inventory.Deleting, m.ReasonType, m.Reason)
		p.SetMessage(m, fmt.Sprintf("drain deadline of %s exceeded", within))
	default:
		pr.notes.WakeAt(deadline)
		return
	}
	pr.keepForRollback(m)
}

// advanceDeleting deletes a droplet once no HAProxy has it, and its record once the cloud confirms that it is gone.
func (pr *poolReconciler) advanceDeleting(m *draft.Droplet) {
	d := m.Droplet
	switch m.State() {
	case observe.Queued, observe.Gone:
		pr.pool.Drop(m, d.Reason)
		return
	case observe.Creating:
		return // resolveCreate keeps looking for it
	}
	if d.IsKept() {
		pr.reviewKept(m)
	}
	if d.Mod == 0 || m.Droplet != m.Stored() {
		return // its ID, or the end of its time, is not recorded yet
	}
	if d.Protected {
		pr.notes.ReportProtected(d, "it is marked for deletion")
		return
	}
	deletion := pr.view.Deletion(d.ID)
	if why := cmp.Or(deletion.Rejection, deletion.Failure); why != "" {
		pr.notes.AddCondition("delete "+d.Name, condition.DropletRefused, d.Pool, d.Name, "deletion rejected: "+why)
	}
	switch l := pr.view.List; {
	case deletion.Accepted.IsZero():
	case deletion.InBatch:
		pr.notes.AwaitList(deletion.Accepted)
	default:
		pr.notes.AwaitDroplet(d.ID, deletion.Accepted)
		if l != nil && pr.view.List.Find(d.ID) == nil && l.Sent.After(deletion.Accepted) {
			pr.calls.Get(d.ID, l.Sent)
		}
	}
	if d.Adopted && pr.view.Nodes.Unmigrated != "" && !pr.view.Nodes.IsRemoved(d) {
		pr.notes.AddCondition("delete "+d.Name, condition.DropletServed, d.Pool, d.Name, fmt.Sprintf(
			"%s is not deleted yet: HAProxy on %s still routes to it with its pre-migration configuration", d.Name, pr.view.Nodes.Unmigrated))
		return // no deadline: that configuration never takes it out
	}
	deadline := pr.view.Deadline(d.Since, pr.view.Settings.RemoveDeadline)
	if (pr.view.MayBeRestored(d) || !pr.view.Nodes.IsRemoved(d)) && pr.view.Now.Before(deadline) {
		pr.notes.WakeAt(deadline)
		return
	}
	if pr.stopContainer(m) && !d.IsRestorable() && d.BusySince.IsZero() {
		pr.calls.Delete(d)
	}
}

// isBootDeadlineSuspended reports whether a booting droplet is in a failed region, probes whether there is an outage, or waits for one
// to end.
func isBootDeadlineSuspended(p *draft.Pool, d *inventory.Droplet) bool {
	if release.AwaitsPeers(p.View.State, d) {
		return true
	}
	return p.IsRegionDown(d.Region) || p.Regions.Elsewhere == observe.ElsewhereUnknown || release.IsInOutage(p.Rollout())
}

// bootsSince returns when a droplet's boot deadline starts, and whether an outage postponed that.
func bootsSince(p *draft.Pool, d *inventory.Droplet) (since time.Time, wasOut bool) {
	since = d.Since
	for _, o := range p.Record().Outages {
		// A time from a clock that was ahead would outrank every later droplet's own, and then expire its deadline immediately.
		if back := p.View.RecordedTime(o.BackSince); back.After(since) {
			since = back
			wasOut = true
		}
	}
	return since, wasOut
}

// pruneRemovals drops requested removals that have no record.
func pruneRemovals(p *draft.Proposal) {
	for _, name := range p.Stored().Remove {
		if d := p.View.State.Droplets.Get(name); d == nil || d.Pool != p.Name() {
			pool := p.EditPool()
			pool.Remove = slices.DeleteFunc(pool.Remove, func(x string) bool { return x == name })
		}
	}
}
