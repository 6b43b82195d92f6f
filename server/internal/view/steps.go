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

// PoolSteps returns what a request for a pool waits for. after is the state with the change.
func (b *Builder) PoolSteps(after *inventory.State, asked change.Request, res *pb.PoolChange) []change.Step {
	name := api.ID(res.GetPool().GetName())
	p := after.Pools.Get(name)
	if p == nil { // it was deleted during an Apply of several transactions, which the step reports
		return []change.Step{{Kind: change.Apply, Pool: name}}
	}
	steps := change.ForPool(asked, res, b.FullPool(after, p, false))
	if b.needsRequestWatch(after, res) {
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
	if b.mayRepeatFailedBackend(after, p, asked) {
		steps = append(steps, change.Step{Kind: change.Apply, Pool: name, WatchesRequests: true})
	}
	return steps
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

// needsRequestWatch reports whether a call changes the backend of a working site, while there is no second node for a trial.
func (b *Builder) needsRequestWatch(after *inventory.State, res *pb.PoolChange) bool {
	pool := api.ID(res.GetPool().GetName())
	switch {
	case after.Nodes.Len() > 1, !change.ChangesStagedField(res):
		return false
	case res.GetGeneration() > 0: // the rollout guard watches it
		return false
	case b.isFailing(after, pool): // the change is not the cause
		return false
	}
	return b.HasRequests != nil && b.HasRequests(pool)
}

// mayRepeatFailedBackend reports whether a call that changes nothing asks for a backend with which most requests fail.
func (b *Builder) mayRepeatFailedBackend(st *inventory.State, p *inventory.Pool, asked change.Request) bool {
	switch r := release.CurrentRollout(st, p); {
	case asked.IsDeploy, asked.IsOutsideTrial, asked.IsRestore:
		return false
	case r.SkipsGuard: // the operator has accepted that this release fails requests
		return false
	case release.IsInProgress(r), serving.IsInMaintenance(p):
		return false
	}
	return b.isFailing(st, p.Name)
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
	if report.IsBad(verdict.Gross) {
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
