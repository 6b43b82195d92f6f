package condition

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// BootFailure returns why a pool's new droplets do not start, or nil.
func BootFailure(st *inventory.State, p *inventory.Pool) *pb.StartFailure {
	if f := p.BootFailure; f != nil {
		return &pb.StartFailure{Message: f.Message, Log: f.Log}
	}
	if p.Template.Container == nil {
		return nil
	}
	for _, d := range st.PoolDroplets(p.Name) {
		if d.Phase == inventory.Booting && d.Boot != nil && len(d.Boot.Log) > 0 {
			return &pb.StartFailure{Message: d.Name + " is not healthy yet: " + d.Boot.Message, Log: d.Boot.Log, Retrying: true}
		}
	}
	return nil
}

func isFailedRelease(c *pb.Condition) bool {
	return condition.Of(c.GetType()).Has(condition.FailedRelease)
}

func isFailedStart(c *pb.Condition) bool { return condition.Of(c.GetType()).Has(condition.FailedStart) }

func isRollback(c *pb.Condition) bool { return typeOf(c) == condition.RolloutReverted }

// poolConditions has the active conditions of each pool, most severe first.
type poolConditions map[string][]*pb.Condition

func (all poolConditions) first(pool string, matches func(*pb.Condition) bool) *pb.Condition {
	if i := slices.IndexFunc(all[pool], matches); i >= 0 {
		return all[pool][i]
	}
	return nil
}

// releaseCauses finds the conditions that follow from a release, in its own pool or in one that is linked to it.
func releaseCauses(st *inventory.State, conditions []*pb.Condition) problem.Causes {
	byPool := poolConditions{}
	for _, c := range conditions {
		pool := api.ID(c.GetPool())
		byPool[pool] = append(byPool[pool], c)
	}

	causes := problem.Causes{}
	for _, c := range conditions {
		p := st.Pools.Get(api.ID(c.GetPool()))
		if p == nil {
			continue
		}
		if cause := byPool.causeOf(st, p, c); cause != nil && cause != c {
			causes[c] = cause
		}
	}
	return causes
}

func (all poolConditions) causeOf(st *inventory.State, p *inventory.Pool, c *pb.Condition) *pb.Condition {
	switch {
	case isRollback(c) && wasRevertedWithSource(st, p):
		return all.first(p.Template.Source(), isRollback)
	case typeOf(c) == condition.ReleaseBlocked:
		return all.causeOfHold(st, p)
	case isFailedStart(c):
		return all.causeOfFailedStart(st, p)
	}
	return nil
}

// causeOfHold returns the condition of the pool whose release p awaits, if that is what holds it.
func (all poolConditions) causeOfHold(st *inventory.State, p *inventory.Pool) *pb.Condition {
	if reason := release.HoldOf(st, p).Reason; reason != release.SourceCommandFailed && reason != release.SourceIsPaused {
		return nil
	}
	isPause := func(c *pb.Condition) bool { return typeOf(c) == condition.RolloutPaused }
	return cmp.Or(all.first(p.Awaits.Pool, isFailedRelease), all.first(p.Awaits.Pool, isPause))
}

func (all poolConditions) causeOfFailedStart(st *inventory.State, p *inventory.Pool) *pb.Condition {
	isOfTemplate := p.BootFailure != nil || p.FailedGeneration != 0
	if p.Reason != "" && !isOfTemplate { // such as the account's droplet limit, which no release changes
		return nil
	}
	if cause := cmp.Or(all.first(p.Name, isFailedRelease), all.causeOfHold(st, p)); cause != nil {
		return cause
	}
	if BootFailure(st, p) != nil {
		return all.first(p.Name, isFailedStart)
	}
	return nil
}

// revertedGeneration returns the generation that a pool's current one has rolled back automatically, or nil.
func revertedGeneration(st *inventory.State, pool string) *inventory.Generation {
	r := st.Rollouts.Get(pool)
	if r == nil {
		return nil
	}
	if g := st.Generation(pool, r.Generation); g == nil || g.Trigger != inventory.TriggerRevert {
		return nil
	}
	return st.Generation(pool, r.Generation-1)
}

// wasRevertedWithSource reports whether a linked pool and its source have rolled back the same release.
func wasRevertedWithSource(st *inventory.State, p *inventory.Pool) bool {
	own := revertedGeneration(st, p.Name)
	source := revertedGeneration(st, p.Template.Source())
	if own == nil || source == nil {
		return false
	}
	return release.Same(own.Template.Container, source.Template.Container)
}

// visibleLog returns the log of the failed release behind a problem, if the caller may read it.
func visibleLog(st *inventory.State, found *pb.Problem, caller auth.Identity) []string {
	p := st.Pools.Get(api.ID(found.GetCondition().GetPool()))
	if p == nil || caller.CheckMethod(pb.AppLogService_GetAppLog_FullMethodName) != nil {
		return nil
	}
	if isRollback(found.GetCondition()) {
		return revertedLog(st, p, caller)
	}

	current := st.Generation(p.Name, release.CurrentRollout(st, p).Generation)
	if problem.Has(found, isFailedRelease) {
		if run := p.CurrentRelease(); run.State.NeedsOperator() {
			return run.Log
		}
		if current != nil && len(current.FailureLog) > 0 {
			return current.FailureLog
		}
	}
	if failure := healthFailure(st, p); failure != nil && typeOf(found.GetCondition()) == inventory.EventPoolDown {
		return failure.Log
	}
	if problem.Has(found, isFailedStart) || typeOf(found.GetCondition()) == inventory.EventPoolDown {
		return BootFailure(st, p).GetLog()
	}
	return nil
}

// revertedLog returns the log of the generation that a pool has rolled back. A source keeps the log of whichever pool of its group
// failed, so the caller must have access to all of them.
func revertedLog(st *inventory.State, p *inventory.Pool, caller auth.Identity) []string {
	failed := revertedGeneration(st, p.Name)
	isHidden := func(linked *inventory.Pool) bool { return !caller.Covers(linked.Name) }
	if failed == nil || slices.ContainsFunc(release.Linked(st, p.Name), isHidden) {
		return nil
	}
	return failed.FailureLog
}
