package condition

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// adviseOnDeploy gives a problem after a deploy the fix that follows from the comparison of the two releases.
func adviseOnDeploy(st *inventory.State, p *inventory.Pool, c *inventory.Condition, now time.Time) {
	r := release.CurrentRollout(st, p)
	switch {
	case mayQueueBeDown(st, r): // the fix names their queue
		keepRelease(c)
	case doOnlyOldFail(st, r):
		addSentences(c, "only the old droplets fail")
		c.Fix = adviseFinishing(r, c.Fix)
		keepRelease(c)
	case c.Type == inventory.EventPoolErrors && didOnlyOldFail(st, p, now):
		addSentences(c, "only the old droplets failed, and they have left the pool")
		c.Fix = "keep the release, and confirm with `doproxy status` that the errors end"
		keepRelease(c)
	case release.UndoesOnlyJobs(st, p, release.LastGood(st, r)):
		addSentences(c, "a rollback would change only the scheduled jobs")
		keepRelease(c)
	case release.DidRollbackTargetBetter(st, r, failingShare(st, r, c)):
		c.Fix = adviseRollback(st, p, c.Fix)
	default:
		addSentences(c, "the previous release did no better")
		keepRelease(c)
	}
}

// keepRelease marks a problem that a rollback would not solve.
func keepRelease(c *inventory.Condition) {
	c.Parameters = map[string]string{condition.ParameterKeepRelease: "true"}
}

// adviseFinishing returns the fix that completes a rollout. inspect stays the fix of one that has failed.
func adviseFinishing(r *inventory.Rollout, inspect string) string {
	switch {
	case r.Paused != nil:
		return inspect
	case release.AwaitsCanary(r) && r.Analysis != nil:
		return "let the rollout finish without its canary's wait: `doproxy rollout promote " + r.Pool + "`"
	}
	return "let the rollout finish, and follow it with `doproxy rollout status " + r.Pool + " --follow`"
}

// failingShare returns the share of the latest release's clients that a problem affects. Failing health checks count as all.
// The pool's rate may still include the previous release's requests.
func failingShare(st *inventory.State, r *inventory.Rollout, c *inventory.Condition) float64 {
	if c.Type == inventory.EventPoolErrors {
		return max(verdict.ReportOf(st, c.Pool).Ratio(), float64(r.Errors.NewPercent)/100)
	}
	return 1
}

// adviseBeyondLimit adds the rollback to the fix of a pool that is too small, if its errors are the application's. An overload can cause
// those, but so can a bad release.
func adviseBeyondLimit(st *inventory.State, p *inventory.Pool, c *inventory.Condition, now time.Time) {
	rate := verdict.ReportOf(st, p.Name)
	if c.Type != inventory.EventPoolErrors || rate.AppErrors <= rate.ProxyErrors {
		return
	}
	if g := recentGeneration(st, p, now); g == nil || g.Trigger != inventory.TriggerTemplate {
		return
	}

	r := release.CurrentRollout(st, p)
	if target := release.LastGood(st, r); target == nil || release.UndoesOnlyJobs(st, p, target) {
		return
	}
	if doOnlyOldFail(st, r) || didOnlyOldFail(st, p, now) {
		return
	}
	if release.DidRollbackTargetBetter(st, r, failingShare(st, r, c)) {
		c.Fix += ". If requests still fail then, roll back with " + release.UndoCommand(st, p)
	}
}

// doOnlyOldFail reports whether a rollout in progress replaces droplets that fail, and nothing shows that its own do.
func doOnlyOldFail(st *inventory.State, r *inventory.Rollout) bool {
	if !release.IsInProgress(r) || r.Errors.NewPercent > 0 {
		return false
	}
	if len(r.Crashes) > 0 || st.Generation(r.Pool, r.Generation).Failure != "" {
		return false
	}

	doOldFail := r.Errors.OldPercent > 0
	for _, d := range st.PoolDroplets(r.Pool) {
		if !isFailingInService(st, d) {
			continue
		}
		if release.IsNew(st, r, d) {
			return false
		}
		doOldFail = true
	}
	return doOldFail
}

// didOnlyOldFail reports whether the failed requests in a pool's reports are those of the droplets that a complete rollout has just
// replaced, and nothing shows that its own fail.
func didOnlyOldFail(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	r := release.CurrentRollout(st, p)
	if release.IsInProgress(r) || !release.MayCountReplacedDroplets(st, p, now) {
		return false
	}
	if r.Errors.OldPercent == 0 || r.Errors.NewPercent > 0 {
		return false
	}
	return !slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool { return isFailingInService(st, d) })
}

// mayQueueBeDown reports whether a rollout's old workers fail their health command, and no new one has passed its own. A queue
// that is down then explains more than either release.
func mayQueueBeDown(st *inventory.State, r *inventory.Rollout) bool {
	doOldFail := false
	for _, d := range st.PoolDroplets(r.Pool) {
		isNew := release.IsNew(st, r, d)
		if isNew && d.Phase == inventory.Serving && d.HealthFailure == nil {
			return false
		}
		doOldFail = doOldFail || (!isNew && d.HealthFailure != nil)
	}
	return release.IsInProgress(r) && doOldFail
}

func isFailingInService(st *inventory.State, d *inventory.Droplet) bool {
	isDown := !d.UnhealthySince.IsZero() || 2*st.CountDown(d) > st.Nodes.Len()
	return d.Phase == inventory.Serving && (isDown || serving.IsFailing(st, d))
}

const (
	// reportLag is how long failures stay in the nodes' reports after the droplets that caused them have finished their requests.
	reportLag = 30 * time.Second
	// maxRollbackGrace bounds how long after an automatic rollback failures are attributed to the release that it has removed.
	maxRollbackGrace = 90 * time.Second
)

// hasRollbackEnded reports whether a condition only counts the last failures of a release that was rolled back automatically. The
// rollback has a warning of its own. An outage that has paged stays until requests show the recovery.
func hasRollbackEnded(st *inventory.State, c inventory.Condition, now time.Time) bool {
	if c.Type != inventory.EventPoolErrors || revertedGeneration(st, c.Pool) == nil {
		return false
	}
	r := st.Rollouts.Get(c.Pool)
	areReportsCurrent := !release.IsInProgress(r) && now.Sub(r.Since) > reportLag
	if areReportsCurrent || now.Sub(r.Started) > maxRollbackGrace {
		return false
	}
	if hasOpenOutage(st, c.Pool) {
		return false
	}
	return !slices.ContainsFunc(st.PoolDroplets(c.Pool), func(d *inventory.Droplet) bool {
		isRejected := release.IsInProgress(r) && !release.IsNew(st, r, d)
		servesRejected := isRejected && d.Phase == inventory.Serving
		return servesRejected || isFailingInService(st, d)
	})
}

func hasOpenOutage(st *inventory.State, pool string) bool {
	for i := range st.Incidents.Values() {
		if i.Condition.Pool == pool && condition.Of(i.Condition.Type).Paging.Outage == condition.PoolOutage {
			return true
		}
	}
	return false
}

// cloudCause returns the failure of DigitalOcean's API that keeps a pool from replacing the droplets that it lacks, if there is one.
func cloudCause(st *inventory.State, p *inventory.Pool, problems []inventory.Condition) inventory.Condition {
	i := slices.IndexFunc(problems, func(c inventory.Condition) bool {
		isOfWholeAPI := c.Pool == ""
		return c.Type == inventory.EventCloudUnavailable && (c.Pool == p.Name || isOfWholeAPI)
	})
	if count, _ := CountServing(st, p.Name); i < 0 || int(count) >= p.Desired {
		return inventory.Condition{}
	}
	cause := problems[i]
	if cause.Fix == "" {
		cause.Fix = "see DigitalOcean's status page"
	}
	return cause
}
