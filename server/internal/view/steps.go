package view

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PoolSteps returns what a request for a pool waits for. after is the state with the change. A dry run must not call it.
func (b *Builder) PoolSteps(after *inventory.State, asked change.Request, res *pb.PoolChange) []change.Step {
	name := api.ID(res.GetPool().GetName())
	p := after.Pools.Get(name)
	if p == nil { // it was deleted during an Apply of several transactions, which the step reports
		return []change.Step{{Kind: change.Apply, Pool: name}}
	}
	steps := change.ForPool(asked, res, b.FullPool(after, p, false))
	if b.recordBackendChange(after, res) {
		for i := range steps {
			steps[i].WatchesRequests = steps[i].Kind == change.Apply
		}
	}
	if asked.HasChanges {
		return steps
	}

	// The call may repeat one whose release has already ended in an outage, or without proof.
	if release.MayBeSiteDown(after, release.CurrentRollout(after, p), time.Now()) {
		steps = append(steps, change.Step{Kind: change.Outage, Pool: name, Subject: name})
	}
	for _, member := range append([]string{name}, res.GetLinkedPools()...) {
		if p := after.Pools.Get(api.ID(member)); p != nil && b.ReleaseOutcome(after, p) != api.OutcomeComplete {
			steps = append(steps, change.Step{Kind: change.Verdict, Pool: name, Subject: p.Name})
		}
	}
	return append(steps, b.repeatedBackendSteps(after, p, asked)...)
}

// ReleaseOutcome returns RolloutOutcome for a pool's latest rollout.
func (b *Builder) ReleaseOutcome(st *inventory.State, p *inventory.Pool) string {
	if release.IsUntried(st, p) {
		return api.OutcomeUntried
	}
	return RolloutOutcome(b.Rollout(st, p, release.CurrentRollout(st, p), time.Now()))
}

// RolloutOutcome returns the outcome of an operation that has succeeded with a rollout, which may be nil.
func RolloutOutcome(r *pb.Rollout) string {
	awaitsDroplet := r.GetDesired() == 0 && r.GetReleaseCommandState() == string(inventory.ReleasePending)
	switch {
	case r.GetState() == string(release.Untried), awaitsDroplet:
		return api.OutcomeUntried
	case r.GetGuard() != nil && r.GetGuard().GetVerdict() != string(inventory.VerdictPassed):
		return api.OutcomeUnverified
	}
	return api.OutcomeComplete
}

// recordBackendChange remembers a backend change that nothing else judges, and reports whether its operation must watch the requests.
func (b *Builder) recordBackendChange(after *inventory.State, res *pb.PoolChange) (isWatched bool) {
	if !change.ChangesStagedField(res) && !res.GetCreated() {
		return false
	}

	pool := api.ID(res.GetPool().GetName())
	hasTrial := after.Nodes.Len() > 1 && after.StagedBackends.Get(pool).IsPending()
	hasRelease := res.GetCreated() || res.GetGeneration() > 0
	failedBefore := b.isFailing(after, pool)
	previous, isUnproven := b.unproven.get(pool)
	mayHaveCausedIt := isUnproven && previous.isWatched
	isUnrelatedOutage := failedBefore && !mayHaveCausedIt
	if hasTrial || hasRelease || isUnrelatedOutage {
		b.AcceptBackend(pool, time.Now())
		return false
	}

	hasRequests := b.HasRequests != nil && b.HasRequests(pool)
	isWatched = hasRequests && after.Nodes.Len() <= 1
	b.unproven.put(pool, unprovenBackend{since: time.Now(), isWatched: isWatched, isRepair: mayHaveCausedIt})
	return isWatched
}

// repeatedBackendSteps returns the steps by which a call that changes nothing judges an unproven backend again. Any other outage is only
// a warning, because the pipeline's next command may deploy the fix.
func (b *Builder) repeatedBackendSteps(st *inventory.State, p *inventory.Pool, asked change.Request) []change.Step {
	switch r := release.CurrentRollout(st, p); {
	case asked.IsDeploy, asked.IsOutsideTrial, asked.IsRestore:
		return nil
	case r.SkipsGuard: // the operator has accepted that this release fails requests
		return nil
	case release.IsInProgress(r), serving.IsInMaintenance(p):
		return nil
	}

	isFailing := b.isFailing(st, p.Name)
	if backend, isUnproven := b.unproven.get(p.Name); isUnproven && (backend.isWatched || isFailing) {
		return []change.Step{{Kind: change.Apply, Pool: p.Name, WatchesRequests: true}}
	}
	if !isFailing {
		return nil
	}
	text := "most of the recent requests to pool " + p.Name + " failed: see `doproxy logs --pool " + p.Name + "`"
	return []change.Step{{Kind: change.Warning, Pool: p.Name, Subject: text}}
}

func (b *Builder) isFailing(st *inventory.State, pool string) bool {
	result, _ := b.JudgeRequests(st, pool, time.Time{}, time.Now())
	return result == verdict.Bad
}

// minBackendFailures is lower than that of verdict.Gross, because clients that wait for each failure send few requests.
const minBackendFailures = 3

// JudgeRequests returns Bad if most of a pool's requests fail, and the share of those that fail. It returns Unknown if too few have failed
// since start to tell, and otherwise Good, even without requests.
func (b *Builder) JudgeRequests(st *inventory.State, pool string, start, now time.Time) (verdict.Verdict, float64) {
	report := verdict.ReportOf(st, pool)
	backend, _ := b.unproven.get(pool)
	mayBeOfPrevious := backend.isRepair && !start.IsZero()
	if report.IsBad(verdict.Gross) && !mayBeOfPrevious {
		return verdict.Bad, report.Ratio()
	}
	if b.Outcomes == nil {
		return verdict.Good, report.Ratio()
	}

	// A report makes up for few requests with older ones, which may precede the change.
	window := slices.DeleteFunc(b.Outcomes(pool), func(i verdict.Interval) bool { return i.Time.Before(start) })
	threshold := verdict.Gross
	threshold.MinFailures = minBackendFailures
	switch local := threshold.Judge(window, now); {
	case local.Verdict == verdict.Bad && st.Nodes.Len() == 1: // with more nodes, the fault may be this one's
		return verdict.Bad, local.Counts.Ratio()
	case local.Verdict != verdict.Good && window.Since(start).Ratio() >= threshold.Ratio:
		return verdict.Unknown, report.Ratio()
	}
	return verdict.Good, report.Ratio()
}
