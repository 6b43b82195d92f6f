package view

import (
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// BaselineOf returns how a pool works before a change that starts no release.
func BaselineOf(st *inventory.State, pool string) *change.Baseline {
	return &change.Baseline{ErrorPercent: int(math.Ceil(100 * verdict.ReportOf(st, pool).Ratio()))}
}

// KnownFailure returns the evidence that a pool is failing, or nil. It uses only what the cluster already knows: the verdict on the
// pool's release while that holds, and the problem that would page.
func KnownFailure(st *inventory.State, p *inventory.Pool, before change.Baseline, now time.Time) *pb.Evidence {
	serving, _ := condition.CountServing(st, p.Name)
	isUnguarded := p.Rollout.WithDefaults().Guard == inventory.ActionNone
	if serving == 0 || isUnguarded || p.IsInMaintenance() {
		return nil
	}
	if release.MayStillFail(st, p, verdict.Gross.Ratio, now) {
		return GuardEvidence(p.Name, release.CurrentRollout(st, p).Guard)
	}

	failed := func(basis inventory.Basis, message string) *pb.Evidence {
		return &pb.Evidence{Pool: p.Name, Verdict: string(inventory.VerdictFailed), Basis: string(basis), Message: message}
	}
	switch c := condition.OfTraffic(st, p, now); {
	case c == nil:
	case c.Type == inventory.EventPoolDown:
		return failed(inventory.BasisHealthChecks, c.Message)
	case c.Type == inventory.EventPoolErrors && failsClients(verdict.ReportOf(st, p.Name), before):
		return failed(inventory.BasisClients, c.Message)
	}
	return nil
}

// failsClients reports whether a pool that pages for its errors fails half of its requests, or clearly more than before a change.
func failsClients(r verdict.Report, before change.Baseline) bool {
	// The load balancer's own errors may be those of an outage that the change has ended, as by adding droplets.
	isOver := r.Latest() == verdict.Good || (r.Latest() == verdict.Unknown && r.ProxyErrors > r.AppErrors)
	if isOver {
		return false
	}

	clearlyMore := 2*float64(before.ErrorPercent)/100 + verdict.Health.Ratio
	return r.Ratio() >= min(verdict.Gross.Ratio, clearlyMore)
}

// withBaseline makes the steps of a request that starts no release end with what the cluster knows about its pool.
func withBaseline(steps []change.Step, st *inventory.State, p *inventory.Pool, asked change.Request, res *pb.PoolChange) []change.Step {
	isFirstRelease := res.GetCreated() && !asked.IsRestore
	hasOtherResult := slices.ContainsFunc(steps, func(s change.Step) bool { return s.Kind.FollowsRollout() || s.Defers })
	if asked.SkipsGuard || isFirstRelease || hasOtherResult {
		return steps
	}

	before := BaselineOf(st, p.Name)
	if res.GetCreated() {
		before = change.UnknownBaseline()
	}
	wasFailing := KnownFailure(st, p, *before, time.Now()) != nil
	mustServe := asked.Deploys() || asked.IsRestore || asked.HasForcedMove
	before.IsAccepted = wasFailing && !mustServe // the pipeline's next command may deploy the fix

	last := slices.IndexFunc(steps, func(s change.Step) bool { return s.Kind == change.Apply || s.Kind == change.Healthy })
	switch {
	case last >= 0:
		steps[last].Before = before
	case wasFailing && release.IsFirstPending(p): // the leader judges it again
		steps = append(steps, change.Step{Kind: change.Apply, Pool: p.Name, Before: before})
	case wasFailing:
		steps = append(steps, change.Step{Kind: change.Verdict, Pool: p.Name, Subject: p.Name, Before: before})
	}
	return steps
}
