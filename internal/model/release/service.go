package release

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// A rollout's verdict says nothing about a release that skipped the guard, or that failed only until its database was repaired. The
// leader therefore reviews a release that has not passed, until its clients are served well. That only chooses the target of a rollback.

// wellServedTime is how long a release must serve without failing, so that a few lucky requests do not clear it.
const wellServedTime = time.Minute

// IsUnderReview reports whether a pool's complete release has neither passed nor served well. Nodes then report its requests, even if
// they succeed.
func IsUnderReview(st *inventory.State, p *inventory.Pool) bool {
	r := CurrentRollout(st, p)
	if !IsRolledOut(r) || p.Worker || serviceOf(p, r.Generation).Result == inventory.ServedWell {
		return false
	}
	if r.Guard == nil {
		isUnguarded := r.Generation > 1 && !hasGuard(p, r)
		return isUnguarded || serviceOf(p, r.Generation).Result == inventory.ServedBadly
	}
	return !hasPassed(r.Guard)
}

// serviceOf returns what the leader has recorded of a pool's latest generation.
func serviceOf(p *inventory.Pool, generation int64) inventory.Service {
	if p.Service == nil || p.Service.Generation != generation {
		return inventory.Service{}
	}
	return *p.Service
}

// Review is the leader's memory of a release that IsUnderReview. The zero value knows nothing.
type Review struct {
	generation int64
	// from is when the nodes' reports have only this release's requests, and goodSince when those began to succeed.
	from, goodSince time.Time
}

// Advance returns the next memory, and the pool with new evidence, or nil if there is none.
func (v Review) Advance(st *inventory.State, p *inventory.Pool, now time.Time) (Review, *inventory.Pool) {
	r := CurrentRollout(st, p)
	if v.generation != r.Generation {
		v = Review{generation: r.Generation, from: completedAt(p, r).Add(MixedReportTime)}
	}

	next := *p
	switch report := verdict.ReportOf(st, p.Name); {
	case now.Before(v.from):
	case report.Ratio() >= verdict.Health.Ratio, HasOpenChecks(p):
		v.goodSince = time.Time{}
		next.Service = failedService(st, r)
		if next.Service != nil && serviceOf(p, r.Generation).Result == "" {
			return v, &next
		}
	case report.Latest() != verdict.Good:
	case v.goodSince.IsZero():
		v.goodSince = now
	case now.Sub(v.goodSince) >= wellServedTime:
		next.Service = &inventory.Service{Generation: r.Generation, Result: inventory.ServedWell}
		return v, &next
	}
	return v, nil
}

// Due returns when Advance may have a result although the reports stay the same, or zero.
func (v Review) Due(now time.Time) time.Time {
	if due := timing.Later(v.from, v.goodSince.Add(wellServedTime)); due.After(now) {
		return due
	}
	return time.Time{}
}

// failedService returns the failures that the nodes report for a rollout's pool, or nil if they are too few to page.
func failedService(st *inventory.State, r *inventory.Rollout) *inventory.Service {
	report := verdict.ReportOf(st, r.Pool)
	if !report.IsBad(verdict.Health) {
		return nil
	}

	counts := report.Counts()
	return &inventory.Service{
		Generation: r.Generation, Result: inventory.ServedBadly, ErrorPercent: int(math.Round(allFail * report.Ratio())),
		Message: fmt.Sprintf("%d of %d requests failed", counts.Failures, counts.Requests),
	}
}

// firstService returns the fault that a generation begins with, because its template was at fault when it last served, or nil. Droplets
// that already run it get no new verdict.
func (s start) firstService(begun, ended *inventory.Generation) *inventory.Service {
	for _, g := range slices.Concat([]*inventory.Generation{ended}, s.st.PoolGenerations(begun.Pool)) {
		if g.Completed.IsZero() || !g.Template.IsEquivalent(&begun.Template) {
			continue
		}
		if !isAtFault(g) {
			return nil
		}
		return &inventory.Service{Generation: begun.Number, Result: inventory.ServedBadly, Message: faultOf(g)}
	}
	return nil
}

// finalService returns the Service of the generation that ends, or nil if its rollout's verdict says all that is known.
func (s start) finalService(ended *inventory.Generation) *inventory.Service {
	if ended.Completed.IsZero() || hasPassed(ended.Guard) {
		return nil
	}
	service := serviceOf(s.current, ended.Number)
	if service.Result == "" {
		service = s.unrecordedService(ended)
	}

	switch {
	case service.Result == "":
		return nil
	case service.Result == inventory.ServedBadly && s.hasInheritedOutage(service.ErrorPercent):
		service.Result = inventory.ServedInOutage
	}
	return &service
}

// unrecordedService returns the failures of the generation that ends, if the leader has not recorded them.
func (s start) unrecordedService(ended *inventory.Generation) inventory.Service {
	if isFailing(ended.Guard, isRollback(ended)) {
		return inventory.Service{
			Generation: ended.Number, Result: inventory.ServedBadly, ErrorPercent: s.last.Errors.NewPercent, Message: ended.Guard.Message,
		}
	}
	if failed := failedService(s.st, s.last); failed != nil && IsUnderReview(s.st, s.current) {
		return *failed
	}
	return inventory.Service{}
}

// hasInheritedOutage reports whether the release that ends failed no more than its predecessor had just begun to, which was not at fault.
func (s start) hasInheritedOutage(errorPercent int) bool {
	previous := lastServedBefore(s.st, s.last.Pool, s.last.Generation)
	switch before := s.last.Baseline; {
	case previous == nil, isAtFault(previous):
		return false
	case before.IsDown:
		return true
	default:
		return before.ErrorPercent > 0 && errorPercent > 0 && !judge.IsWorse(float64(errorPercent)/allFail, before.ErrorPercent)
	}
}

// isAtFault reports whether an earlier generation completed, failed its clients by its own fault, and never served well. g may be nil.
func isAtFault(g *inventory.Generation) bool { return faultOf(g) != "" }

// faultOf returns the evidence for isAtFault, or "".
func faultOf(g *inventory.Generation) string {
	switch {
	case g == nil:
		return ""
	case g.Service == nil && isFailing(g.Guard, isRollback(g)): // an older version has ended it
		return g.Guard.Message
	case g.Service != nil && g.Service.Result == inventory.ServedBadly:
		return g.Service.Message
	}
	return ""
}
