package lifecycle

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// firstCheckTime is how long past its deadline a booting droplet may wait for a first health check, for example after a reload.
const firstCheckTime = time.Minute

// bootAction is what becomes of a booting droplet.
type bootAction uint8

const (
	bootWait bootAction = iota
	bootServe
	// bootKeep is for a droplet that missed its deadline, but may hold irreplaceable data.
	bootKeep
	bootRemove
)

// bootOutcome is the decision about a booting droplet.
type bootOutcome struct {
	action bootAction
	reason string // why it waits, is kept or is removed

	until      time.Time               // when a wait ends; zero if that takes another event
	reasonType inventory.DropletReason // of a removal
	isFailure  bool                    // the removal counts toward the pool's failure streak
}

func waitFor(reason string, until time.Time) bootOutcome {
	return bootOutcome{action: bootWait, reason: reason, until: until}
}

// advanceBooting carries out the decision about a booting droplet.
func (pr *poolReconciler) advanceBooting(m *draft.Droplet) {
	if m.Active.IsZero() || !observe.HasAddress(m.Droplet) {
		pr.notes.AwaitDroplet(m.ID, m.Since)
	}

	switch outcome := pr.decideBoot(m.Droplet); outcome.action {
	case bootWait:
		pr.notes.WakeAt(outcome.until)
	case bootServe:
		pr.startServing(m)
	case bootKeep:
		pr.keepUnhealthy(m, outcome.reason)
	case bootRemove:
		pr.removeBooting(m, outcome.reasonType, outcome.reason)
		if outcome.isFailure {
			pr.addFailure(m.Name+" was "+outcome.reason, condition.PoolUnhealthy, m.Droplet)
		}
	}
}

// decideBoot lets a droplet serve once it is healthy on a quorum of nodes, and gives up on it at its deadline. It has no effects.
func (pr *poolReconciler) decideBoot(d *inventory.Droplet) bootOutcome {
	if d.IsRestarting() {
		return pr.decideRestart(d)
	}

	isHealthy := observe.HasAddress(d) && pr.view.Nodes.IsHealthyOnQuorum(d)
	if isHealthy && release.IsWithheld(pr.view.State, pr.pool.Stored(), pr.watch, d) { // it has booted, so its deadline no longer applies
		return waitFor("its rollout's probe has not passed", time.Time{})
	}
	if isHealthy {
		return bootOutcome{action: bootServe}
	}

	if outcome, isDecided := pr.decideContainer(d); isDecided {
		return outcome
	}
	return pr.decideByDeadline(d)
}

// decideByDeadline decides about a booting droplet that is not healthy.
func (pr *poolReconciler) decideByDeadline(d *inventory.Droplet) bootOutcome {
	within := time.Duration(pr.pool.Policy.BootDeadline)
	since, wasOut := bootsSince(pr.pool.Pool, d)
	deadline := pr.view.Deadline(since, within)
	if pr.view.Now.Before(deadline) {
		return waitFor("its boot deadline has not passed", deadline)
	}
	if why := bootDeadlineSuspension(pr.pool.Pool, d); why != "" {
		return waitFor(why, time.Time{})
	}
	if last := deadline.Add(firstCheckTime); awaitsFirstCheck(pr.view, d, last) {
		return waitFor("it has had no health check", last)
	}

	reason := fmt.Sprintf("not healthy within %s", within)
	if d.Status == "active" && !observe.HasAddress(d) {
		reason += ": DigitalOcean reports no address for it"
	}
	if d.Adopted || d.Protected {
		return bootOutcome{action: bootKeep, reason: reason}
	}

	reason += pr.view.Nodes.DescribeCheck(d)
	if d.Boot != nil {
		reason += "; last state: " + d.Boot.Message
	}
	return bootOutcome{action: bootRemove, reason: reason, reasonType: inventory.ReasonUnhealthy, isFailure: !wasOut}
}

// bootDeadlineSuspension returns why a droplet is not judged although its boot deadline has passed, or "".
func bootDeadlineSuspension(p *draft.Pool, d *inventory.Droplet) string {
	switch {
	case p.View.IsPaused(d.Pool):
		return "its pool is paused"
	case p.View.Nodes.IsHeld(d):
		return "a node holds its server"
	case len(p.View.Nodes.Running) == 0:
		return "no HAProxy runs that could check it"
	case release.AwaitsPeers(p.View.State, d):
		return "most serving workers fail their health command too"
	case p.IsRegionDown(d.Region):
		return "its region has failed"
	case p.Regions.Elsewhere == observe.ElsewhereUnknown:
		return "it probes whether a region has failed"
	case release.IsInOutage(p.Rollout()):
		return "its rollout waits for an outage to end"
	}
	return ""
}

// awaitsFirstCheck reports whether most nodes lack a droplet, or have not checked it and still have time to. A restored record may show a
// serving droplet as booting.
func awaitsFirstCheck(view *observe.View, d *inventory.Droplet, until time.Time) bool {
	if !observe.HasAddress(d) {
		return false
	}
	isObserved, isChecked := view.Nodes.IsObserved(d)
	if !isObserved {
		return true
	}
	return !isChecked && view.Now.Before(until)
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

// startServing puts a healthy droplet into service.
func (pr *poolReconciler) startServing(m *draft.Droplet) {
	p := pr.pool
	p.SetPhase(m, inventory.Serving, "", "")
	d := p.Edit(m)
	if d.Served.IsZero() {
		d.Served = pr.view.Now
	}
	d.Boot = nil

	nodes := pr.view.Nodes
	p.SetMessage(m, fmt.Sprintf("healthy on %d of %d nodes", nodes.CountHealth(m.Stored(), inventory.Up), len(nodes.Running)))
	pr.streak.isHealthy = pr.streak.isHealthy || endsStreak(p.Pool, d)
}

// keepUnhealthy records and reports that an adopted or protected droplet has missed its deadline.
func (pr *poolReconciler) keepUnhealthy(m *draft.Droplet, reason string) {
	if m.Reason != reason {
		d := pr.pool.Edit(m)
		d.ReasonType = inventory.ReasonUnhealthy
		d.Reason = reason
	}

	kept := "adopted"
	if m.Protected {
		kept = "protected"
	}
	message := fmt.Sprintf("%s was %s. Because it was %s, it is only deleted on request and still counts toward the pool's size",
		m.Name, reason+pr.view.Nodes.DescribeCheck(m.Droplet), kept)
	raised := pr.notes.AddCondition("unhealthy "+m.Name, condition.DropletUnhealthy, m.Pool, m.Name, message)
	raised.Fix = "repair it, or `doproxy droplet delete " + m.Name + "`"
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
