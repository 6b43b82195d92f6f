package lifecycle

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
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

// advanceDraining waits until no session is left, or a worker has stopped, up to the deadline.
func (pr *poolReconciler) advanceDraining(m *draft.Droplet) {
	p := pr.pool
	if pr.view.MayBeRestored(m.Droplet) {
		p.Edit(m).Since = pr.view.Now // only reports after this write count
		return
	}

	within := time.Duration(p.Policy.DrainDeadline)
	deadline := pr.view.DrainDeadline(m.Since, within)
	message := cmp.Or(m.Stopped, "all sessions have closed")
	if !pr.awaitDrain(m, deadline) {
		if pr.notes.WaitUntil(deadline) {
			return
		}
		message = fmt.Sprintf("drain deadline of %s exceeded", within)
	}

	p.SetPhase(m, inventory.Deleting, m.ReasonType, m.Reason)
	p.SetMessage(m, message)
	pr.keepForRollback(m)
}

// awaitDrain reports whether a droplet has drained. If only time or an unresponsive node is in the way, it schedules a plan for then.
func (pr *poolReconciler) awaitDrain(m *draft.Droplet, deadline time.Time) (isDrained bool) {
	p := pr.pool
	hasAddress := observe.HasAddress(m.Droplet)
	if p.Stored().Worker {
		isStopped := m.Stopped != "" || !hasAddress
		return isStopped && !pr.view.Nodes.IsHeld(m.Droplet)
	}
	if pr.mayHaveClients(m) || pr.awaitsAssetRequests(m) {
		return false
	}
	if !hasAddress && !p.MayServeUnseen(m) { // not even an unresponsive node can have it
		return true
	}

	unresponsive := pr.view.UnresponsiveNodes(time.Duration(p.Policy.DrainDeadline))
	if len(unresponsive) == 0 {
		return true
	}
	pr.notes.WakeAt(unresponsive[0].Until)
	if pr.view.Now.Before(deadline) {
		pr.addBlockedDrain(m.Name, unresponsive, deadline)
	}
	return false
}

// mayHaveClients reports whether a live node may still send requests to a draining droplet.
func (pr *poolReconciler) mayHaveClients(m *draft.Droplet) bool {
	d, nodes := m.Droplet, pr.view.Nodes

	// A restored record may lack an address that the nodes have.
	mayHaveLostAddress := pr.view.State.Restored > 0 && pr.pool.MayServeUnseen(m)
	mayBeInHAProxy := observe.HasAddress(d) || mayHaveLostAddress || nodes.IsHeld(d)
	if !mayBeInHAProxy {
		return false
	}

	// Sticky clients return without holding a connection.
	isWorking := !nodes.HasQuorum(d, inventory.Down) && !pr.view.State.IsFaulty(d)
	if pr.pool.Stored().Backend.StickyCookie != "" && isWorking {
		return true
	}
	return !nodes.IsDrained(d)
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

	pr.followDeletion(d)
	if !pr.awaitRemoval(d) {
		return
	}
	if pr.stopContainer(m) && !d.IsRestorable() && d.BusySince.IsZero() {
		pr.calls.Delete(d)
	}
}

// followDeletion reports a delete call that failed, and looks for the effect of one that was accepted.
func (pr *poolReconciler) followDeletion(d *inventory.Droplet) {
	deletion := pr.view.Deletion(d.ID)
	if why := cmp.Or(deletion.Rejection, deletion.Failure); why != "" {
		pr.notes.AddCondition("delete "+d.Name, condition.DropletRefused, d.Pool, d.Name, "deletion rejected: "+why)
	}
	if deletion.Accepted.IsZero() {
		return
	}
	if deletion.InBatch {
		pr.notes.AwaitList(deletion.Accepted)
		return
	}

	pr.notes.AwaitDroplet(d.ID, deletion.Accepted)
	list := pr.view.List
	isListedSince := list != nil && list.Sent.After(deletion.Accepted)
	if isListedSince && list.Find(d.ID) == nil {
		pr.calls.Get(d.ID, list.Sent)
	}
}

// awaitRemoval reports whether the wait for every HAProxy to remove a droplet is over. Until then it schedules or reports that wait.
func (pr *poolReconciler) awaitRemoval(d *inventory.Droplet) (isOver bool) {
	isRemoved := pr.view.Nodes.IsRemoved(d)
	if node := pr.view.Nodes.Unmigrated; node != "" && d.Adopted && !isRemoved {
		pr.notes.AddCondition("delete "+d.Name, condition.DropletServed, d.Pool, d.Name, fmt.Sprintf(
			"%s is not deleted yet: HAProxy on %s still routes to it with its pre-migration configuration", d.Name, node))
		return false // no deadline: that configuration never takes it out
	}

	if pr.awaitUnresponsiveNodes(d) {
		return false
	}
	if isRemoved && !pr.view.MayBeRestored(d) {
		return true
	}
	return !pr.notes.WaitUntil(pr.view.Deadline(d.Since, pr.view.Settings.RemoveDeadline))
}

// awaitUnresponsiveNodes reports whether a kept droplet must wait as a drain would, and schedules the end of that wait. After a restore of
// the store, its record may predate a rollback that an unresponsive node's HAProxy still follows.
func (pr *poolReconciler) awaitUnresponsiveNodes(d *inventory.Droplet) (mustWait bool) {
	if d.KeptBy == 0 || pr.view.State.Restored == 0 || pr.pool.Stored().Worker {
		return false
	}
	unresponsive := pr.view.UnresponsiveNodes(time.Duration(pr.pool.Policy.DrainDeadline))
	return len(unresponsive) > 0 && pr.notes.WaitUntil(unresponsive[0].Until)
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
