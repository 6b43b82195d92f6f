package release

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Conditions returns what a pool's rollout or its replacements wait for, if an operator should know. r may be nil. A release command
// and a hold have conditions of their own.
func Conditions(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, now time.Time) []inventory.Condition {
	if r == nil {
		return nil
	}
	found := func(key string, kind inventory.EventType, message, fix string) []inventory.Condition {
		return []inventory.Condition{{Key: key + " " + p.Name, Type: kind, Pool: p.Name, Message: message, Fix: fix}}
	}
	foundInPool := func(key string, kind inventory.EventType, detail, fix string) []inventory.Condition {
		return []inventory.Condition{found(key, kind, "", fix)[0].WithDetail(detail)}
	}
	subject := func() string {
		return "the rollout of " + describeNumber(st, p.Name, r.Generation) + " in pool " + p.Name
	}
	checkShared := "check what they share, such as a database or a queue; see `doproxy logs --app --pool " + p.Name + "`"

	switch state := StateWith(st, p, r); {
	case state == Failed && !p.CurrentRelease().State.NeedsOperator():
		return found("rollout failed", condition.RolloutFailed, subject()+" failed: "+r.Paused.Message, failureFix(st, p, r))
	case MayHaveCausedOutage(st, p, r):
		return found("rollout outage", condition.RolloutOutage, subject()+" waits: "+describeOutage(r.Outage), OutageFix(st, p, checkShared))
	case state == SharedOutage, state == PriorOutage:
		return found("rollout outage", condition.RolloutOutage, subject()+" waits: "+r.Outage.Message, checkShared)
	case AreReplacementsStopped(r) && replacesRoutinely(p):
		detail := "replacements are stopped for max_age and rebalancing: " + r.ReplacementStop.Message
		return foundInPool("replacements", condition.RolloutReplacementsStopped, detail,
			"apply a fixed template, or retry with `doproxy resume "+p.Name+"`")
	case IsSiteDown(st, r, now):
		return found("rollout outage", condition.RolloutOutage, SiteDownMessage(st, r), ReturnAdvice(st, r))
	case state == Complete && r.Outage != nil:
		return found("rollout outage", condition.RolloutOutage, "a replacement in pool "+p.Name+" waits: "+r.Outage.Message, checkShared)
	case state == Progressing && r.SkippedCanary != "":
		return foundInPool("rollout canary", condition.RolloutCanarySkipped, "canary analysis is skipped: "+r.SkippedCanary,
			"to analyze later releases, raise rollout.canary.deadline or rollout.canary.droplets")
	}
	return nil
}

// GroupConditions returns what a pool's rollout should say about the other pools of its group: that it waits for its source, or that a
// linked pool fails as it did before.
func GroupConditions(st *inventory.State, p *inventory.Pool, now time.Time) (all []inventory.Condition) {
	if StateOf(st, p) == Progressing && AwaitsSource(st, p) {
		all = append(all, inventory.Condition{Key: "source " + p.Name, Type: condition.ReleaseAwaitsSource, Pool: p.Name,
			Message: fmt.Sprintf("pool %s keeps its old droplets until pool %s has served the release", p.Name, p.Template.Source())})
	}
	for _, linked := range Linked(st, p.Name) {
		if StateOf(st, linked) == PriorOutage {
			all = append(all, Conditions(st, linked, st.Rollouts.Get(linked.Name), now)...)
		}
	}
	return all
}

// suspectTime is for how long failing requests are attributed to a rollout that ended with them.
const suspectTime = time.Hour

// MixedReportTime is how long after a change the nodes' reports may include requests from before it.
const MixedReportTime = 2 * verdict.ReportSeconds * time.Second

// EndedInOutage reports whether a rollout completed with most requests failing, as a rollback or although they succeeded before it.
// For a rollback it is enough that clients fare worse.
func EndedInOutage(r *inventory.Rollout) bool {
	if r.Phase != inventory.RolloutComplete || r.Guard == nil {
		return false
	}
	return r.Guard.IsOutage || r.Guard.IsRegression
}

// IsSuspect reports whether a rollout has recently EndedInOutage.
func IsSuspect(r *inventory.Rollout, now time.Time) bool {
	return EndedInOutage(r) && now.Sub(r.Since) < suspectTime
}

// IsSiteDown reports whether a rollout IsSuspect, and the nodes report that most requests still fail.
func IsSiteDown(st *inventory.State, r *inventory.Rollout, now time.Time) bool {
	return IsSuspect(r, now) && verdict.ReportOf(st, r.Pool).IsBad(verdict.Gross)
}

// failureFix returns the ways out of a failed rollout.
func failureFix(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) string {
	retry := "or retry with `doproxy rollout resume " + p.Name + "`"
	if IsRollback(st, r) && p.Template.Source() == "" {
		return ReturnAdvice(st, r) + ", " + retry
	}
	if hasNoWayBack(st, r) || hasSourceNoWayBack(st, p) {
		return "apply a fixed template, " + retry
	}
	owner := cmp.Or(st.Pools.Get(ownerOfFailure(st, p)), p)
	return "apply a fixed template, roll back with " + UndoCommand(st, owner) + ", " + retry
}

// hasSourceNoWayBack reports whether only its source could roll a linked pool back, and no earlier release of the source has served.
func hasSourceNoWayBack(st *inventory.State, p *inventory.Pool) bool {
	owner := ownerOfFailure(st, p)
	r := st.Rollouts.Get(owner)
	return owner != p.Name && r != nil && hasNoWayBack(st, r)
}

// SiteDownMessage describes a rollout that EndedInOutage.
func SiteDownMessage(st *inventory.State, r *inventory.Rollout) string {
	if isWorkerPool(st, r.Pool) {
		return fmt.Sprintf("generation %d of pool %s is in service, and its workers are not healthy: %s", r.Generation, r.Pool, r.Guard.Message)
	}
	if r.Guard.IsRegression {
		return fmt.Sprintf("generation %d of pool %s is in service, and fails requests that generation %d did not: %s",
			r.Generation, r.Pool, r.Generation-1, r.Guard.Message)
	}
	return fmt.Sprintf("generation %d of pool %s is in service, and fails most of its requests: %s", r.Generation, r.Pool, r.Guard.Message)
}

// ReturnAdvice says how to return to a release that worked, after a rollout that has completed.
func ReturnAdvice(st *inventory.State, r *inventory.Rollout) string {
	advice := returnAdvice(st, rolloutToUndo(st, r))
	if isWorkerPool(st, r.Pool) {
		return "check the queue that the workers use; if it works, " + advice
	}
	return advice
}

// rolloutToUndo returns the rollout of a linked pool's source if that has caused r, and otherwise r.
func rolloutToUndo(st *inventory.State, r *inventory.Rollout) *inventory.Rollout {
	p := st.Pools.Get(r.Pool)
	previous := st.Generation(r.Pool, r.Generation-1)
	if p == nil || previous == nil || !LeavesSource(p, previous) {
		return r
	}
	return cmp.Or(st.Rollouts.Get(p.Template.Source()), r)
}

func returnAdvice(st *inventory.State, r *inventory.Rollout) string {
	p := st.Pools.Get(r.Pool)
	previous := Predecessor(st, r)
	target := cmp.Or(LastGood(st, r), lastAlternativeToSuggest(st, r))
	if IsRollback(st, r) {
		previous = st.Generation(r.Pool, r.Generation-1)
		target = ReturnTarget(st, r)
	}

	switch {
	case p == nil, previous == nil, target != nil && target.Template.IsEquivalent(&p.Template):
		return "deploy a fix"
	case UndoesOnlyJobs(st, p, cmp.Or(target, previous)):
		return OnlyJobsAdvice
	case target == nil && KnownFailure(st, previous) == "": // a linked pool's own rollback
		return "return to the previous release with " + RollbackCommand(st, p, previous)
	case target == nil && IsRollback(st, r):
		return "the release that was rolled back failed too, so check the services that both use, or deploy a fix"
	case target == nil:
		return "deploy a fix, because the previous release failed too: " + KnownFailure(st, previous)
	case target != previous:
		return "return to the last release that worked with " + RollbackCommand(st, p, target)
	case IsRollback(st, r): // a second rollback must name its target
		return "return to the previous release with " + RollbackCommand(st, p, target)
	}
	return "return to the previous release with " + UndoCommand(st, p)
}
