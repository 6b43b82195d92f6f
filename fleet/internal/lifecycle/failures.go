package lifecycle

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Rejected creates, missed boot deadlines and early deaths form a pool's failure streak. Each lengthens the backoff, and Settings.StopAfter
// of them stop the pool. During a rollout, a streak may belong to one generation (Pool.FailedGeneration) and leave the other unaffected.
//
// A droplet that becomes healthy ends the streak. After an early death, it must also be newer than the last failure and outlive
// Settings.EarlyDeath; otherwise droplets that start and then die would never stop the pool.

// diedEarly reports whether the droplet first served less than Settings.EarlyDeath ago.
func diedEarly(view *observe.View, m *draft.Droplet) bool {
	return !m.Served.IsZero() && view.Now.Sub(view.RecordedTime(m.Served)) < view.Settings.EarlyDeath
}

// streakUpdate is what one plan adds to a pool's failure streak.
type streakUpdate struct {
	failure *inventory.Event
	boot    *inventory.BootFailure // of that failure, if any
	// rejectedField becomes inventory.Pool.RefusedField.
	rejectedField string
	// failedGeneration is the one that failed; zero if several did, or none is being rolled out.
	failedGeneration int64
	throttledUntil   time.Time // throttled until
	isCreated        bool      // a droplet was created
	isHealthy        bool      // a droplet became Serving
}

// addFailure records a failure. Of several in one plan, the first by name is reported.
func (pr *poolReconciler) addFailure(reason string, kind inventory.EventType, d *inventory.Droplet) {
	p := pr.pool
	generation := int64(0)
	// A pool whose rollback fails grows with the release that it leaves. A full account is no reason for that.
	isRollbackAtLimit := p.IsRestoring() && cloud.IsDropletLimit(reason)
	if release.IsInProgress(p.Rollout()) && !isRollbackAtLimit {
		generation = max(d.Generation, p.Rollout().Stable) // older droplets have the stable template
	}
	switch {
	case pr.streak.failure == nil || generation == pr.streak.failedGeneration:
	case p.IsAbandoned(generation):
		return
	case p.IsAbandoned(pr.streak.failedGeneration):
		pr.streak.failure = nil
	default:
		generation = 0
	}
	pr.streak.failedGeneration = generation
	if pr.streak.failure == nil || d.Name < pr.streak.failure.Droplet {
		pr.streak.rejectedField, pr.streak.boot = "", bootFailure(reason, kind, d)
		pr.streak.failure = &inventory.Event{Time: pr.view.Now, Type: kind, Pool: p.Name(), Droplet: d.Name, Message: reason}
	}
}

// setStableRejected records whether the cloud rejects the stable template, if the droplet is of that template.
func setStableRejected(p *draft.Proposal, d *inventory.Droplet, isRejected bool) {
	if r := p.Rollout(); p.Fallback() != nil && d.Generation <= r.Stable && r.IsStableRejected != isRejected {
		p.SetRollout(release.WithStableRejected(r, isRejected))
	}
}

// endsStreak reports whether this droplet's success would end the failure streak.
func endsStreak(p *draft.Pool, d *inventory.Droplet) bool {
	return p.IsBackoffPoolWide() || p.Stored().IsFailing(d.Generation)
}

// countEarlyDeaths counts droplets that disappeared before or soon after they first served. Those that predate the last failure may
// share its cause and do not count again.
func (pr *poolReconciler) countEarlyDeaths() {
	p := pr.pool
	if !p.Record().RestoredAt.IsZero() {
		return // the records are stale, so these droplets are long gone
	}
	last := lastFailure(pr.view, p.Stored())
	for _, m := range p.Droplets() {
		if m.State() != observe.Gone || m.Phase != inventory.Deleting || m.Adopted ||
			m.Stored() == nil || m.Stored().Phase.Leaving() || m.IsRemovalRequested() || p.IsRegionDown(m.Region) {
			continue
		}
		var how string
		switch {
		case m.Created.Before(last):
			continue
		case diedEarly(pr.view, m):
			how = fmt.Sprintf("gone from DigitalOcean %s after it first served", pr.view.Now.Sub(m.Served).Round(time.Second))
		case m.Stored().Phase == inventory.Booting:
			how = "gone from DigitalOcean before it served"
		default:
			continue
		}
		if p.TransactionSize() < draft.MaxWrites {
			p.WriteWithPool(m)
		}
		pr.addFailure("early death: "+m.Name+" was "+how, condition.DropletDied, m.Droplet)
	}
}

// lastFailure returns the time of the streak's last failure, or zero.
func lastFailure(view *observe.View, pool *inventory.Pool) time.Time {
	if pool.Failures == 0 || pool.RetryAt.IsZero() {
		return time.Time{}
	}
	return pool.RetryAt.Add(-view.Backoff(pool.Failures))
}

// survivalTime returns when a droplet created after the last failure will have outlived Settings.EarlyDeath, or zero if none serves.
func survivalTime(p *draft.Pool) time.Time {
	last := lastFailure(p.View, p.Stored())
	var first time.Time // the earliest Served
	for _, m := range p.Droplets() {
		isServing := m.Phase == inventory.Serving && m.State() != observe.Gone && !m.Served.IsZero()
		if !isServing || m.Created.Before(last) || !endsStreak(p, m.Droplet) {
			continue
		}
		first = timing.Sooner(first, p.View.RecordedTime(m.Served))
	}
	if first.IsZero() {
		return time.Time{}
	}
	return first.Add(p.View.Settings.EarlyDeath)
}

// updateFailures updates the pool's create backoff. Several failures in one plan count once.
func (pr *poolReconciler) updateFailures() {
	pr.countEarlyDeaths()
	pr.updateStreak()
	clearReplacedTokenError(pr.pool)
	recordTokenError(pr.pool)
	reportStopped(pr.pool.Pool)
	pr.recordThrottling()
}

// updateStreak extends or ends the failure streak.
func (pr *poolReconciler) updateStreak() {
	p := pr.pool
	pool := p.Stored()
	diedEarly := pool.EarlyDeath != ""
	if pr.streak.failure != nil {
		pr.extendStreak()
		return
	}
	if !pool.Stopped.IsZero() {
		return
	}
	if diedEarly {
		if pool.Reason != "" && pool.RefusedField == "" && !pr.view.Now.Before(pool.RetryAt) { // creates resume, but the streak continues
			p.EditPool().Reason = ""
		}
		pr.notes.WakeAt(pool.RetryAt)
		if lastingAt := survivalTime(p.Pool); lastingAt.IsZero() || pr.view.Now.Before(lastingAt) {
			pr.notes.WakeAt(lastingAt)
			return
		}
	}
	switch {
	case (pr.streak.isHealthy || diedEarly) && (pool.Failures > 0 || !pool.RetryAt.IsZero() || pool.Reason != ""):
		p.EditPool().ClearFailures()
	case pr.streak.isCreated && pool.Reason != "" && !pr.view.Now.Before(pool.RetryAt):
		next := p.EditPool()
		next.Reason, next.RefusedField = "", ""
	}
}

// recordThrottling delays creates that hit the API rate limit. That does not count as a failure.
func (pr *poolReconciler) recordThrottling() {
	if pr.streak.throttledUntil.IsZero() {
		return
	}
	pool := pr.pool.EditPool()
	until := timing.Later(pr.streak.throttledUntil, pr.view.Now.Add(pr.view.Settings.RetryMin))
	if !until.After(pool.RetryAt) {
		return
	}
	pool.RetryAt = until
	if pr.streak.failure == nil && pr.pool.Stored().EarlyDeath == "" && pool.Stopped.IsZero() {
		pool.Reason, pool.RefusedField = cloud.ErrThrottled.Error(), ""
		pool.BootFailure = superseded(pool.BootFailure)
	}
}

// extendStreak counts this plan's failure, and stops the pool after Settings.StopAfter of them.
func (pr *poolReconciler) extendStreak() {
	p := pr.pool
	if before, now := p.Record().FailedGeneration, pr.streak.failedGeneration; p.Record().Failures > 0 && before != now {
		if p.IsAbandoned(now) && before == p.Rollout().Generation {
			pr.addFailureEvent()
			return
		}
		if p.IsAbandoned(before) {
			p.EditPool().ClearFailures()
		}
	}
	pool := p.EditPool()
	if pool.Failures++; pool.Failures == 1 || pool.FailedGeneration != pr.streak.failedGeneration {
		pool.FailedGeneration = 0
		if pool.Failures == 1 {
			pool.FailedGeneration = pr.streak.failedGeneration
		}
	}
	pool.RetryAt = pr.view.Now.Add(pr.view.Backoff(pool.Failures))
	reason := pr.streak.failure.Message
	switch {
	case pr.streak.failure.Type == condition.DropletDied:
		pool.EarlyDeath = reason
	case pool.Failures == 1:
		pool.EarlyDeath = ""
	case pool.EarlyDeath != "":
		reason += "; previously " + pool.EarlyDeath
	}
	pool.Reason, pool.RefusedField, pool.BootFailure = reason, pr.streak.rejectedField, pr.lastBootFailure()
	pr.addFailureEvent()
	if pr.view.Settings.StopAfter < 0 || pool.Failures < pr.view.Settings.StopAfter {
		return
	}
	pool.Reason = fmt.Sprintf("%d consecutive failures, most recently: %s", pool.Failures, reason)
	if pool.Stopped.IsZero() {
		pool.Stopped = pr.view.Now
		p.AddEvent(condition.PoolStopped, "creates are stopped: "+pool.Reason).Fix = pool.BackoffFix()
	}
}

// lastBootFailure returns the boot failure to store with this plan's failure. A rejected create keeps the previous one of a pool that
// has nothing else to run, because no other record has its log. In other pools, a kept one could fail a rollout.
func (pr *poolReconciler) lastBootFailure() *inventory.BootFailure {
	p, st := pr.pool, pr.view.State
	isServing := func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }
	hasAlternative := release.Fallback(st, p.Record()) != nil || slices.ContainsFunc(st.PoolDroplets(p.Name()), isServing)
	if pr.streak.failure.Type == condition.PoolRefused && !hasAlternative {
		return superseded(p.Record().BootFailure)
	}
	return pr.streak.boot
}

// superseded returns a copy of a boot failure that is no longer the pool's latest failure, or nil for nil.
func superseded(f *inventory.BootFailure) *inventory.BootFailure {
	if f == nil {
		return nil
	}
	next := *f
	next.IsSuperseded = true
	return &next
}

// clearReplacedTokenError ends a backoff that the previous API token caused, so that the new one is tried before it is blamed.
func clearReplacedTokenError(p *draft.Proposal) {
	token := p.View.State.CloudToken
	predatesRotation := token != nil && p.Stored().Mod < token.Mod
	if predatesRotation && p.Stored().RefusedField == inventory.TokenField {
		p.EditPool().ClearFailures()
	}
}

// recordTokenError stores a rejection of the API token in the pool while it blocks creates or deletes.
func recordTokenError(p *draft.Proposal) {
	pool, rejected := p.Record(), p.View.API.TokenError
	if rejected == "" && pool.RefusedField != inventory.TokenField {
		return
	}
	there, leaving := p.Steady().Len(), false
	for _, m := range p.Droplets() {
		switch {
		case m.IsStaying() && m.ID != 0:
			there++
		case !m.IsDropped() && m.ID != 0 && !m.IsKept():
			leaving = true
		}
	}
	waits := there < pool.Desired || leaving || release.IsInProgress(p.Rollout())
	stuck := rejected != "" && waits
	switch {
	case pool.Failures > 0 || !pool.Stopped.IsZero():
	case stuck && (pool.Reason != rejected || pool.RefusedField != inventory.TokenField):
		pool = p.EditPool()
		pool.Reason, pool.RefusedField = rejected, inventory.TokenField
	case !stuck && pool.RefusedField == inventory.TokenField && (p.View.List != nil || !waits):
		pool = p.EditPool()
		pool.Reason, pool.RefusedField = "", ""
	}
}

// reportStopped raises the condition of a stopped pool. Its event was written with the record.
func reportStopped(p *draft.Pool) {
	pool := p.Record()
	if pool.Stopped.IsZero() {
		return
	}
	what := "nothing"
	if !p.IsBackoffPoolWide() {
		what = fmt.Sprintf("no droplets of generation %d", pool.FailedGeneration)
	}
	message := "pool " + pool.Name + " creates " + what + ": " + pool.Reason
	raised := p.Notes.AddCondition("stopped "+pool.Name, condition.PoolStopped, pool.Name, "", message)
	raised.Fix, raised.Recorded = pool.BackoffFix(), true
}

func (pr *poolReconciler) addFailureEvent() {
	failure := pr.streak.failure
	pr.pool.AddEvent(failure.Type, failure.Message).Droplet = failure.Droplet
}
