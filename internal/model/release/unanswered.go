package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// A request that hangs fails only at its timeout, which can be later than min_healthy_time. Until then it looks like a long poll, so it
// may postpone a verdict, and is never a reason for a rollback.

// timeToCountTimeouts is how long a quiet site gets after its first timeout to have enough of them for a verdict.
const timeToCountTimeouts = time.Minute

// timeToCountAbandoned is how long a node takes to find in its log that a client gave up, and to report that as a failure.
const timeToCountAbandoned = 15 * time.Second

// TimeToFindHangs returns how long a pool's hanging requests can take to become enough failures for a verdict.
func TimeToFindHangs(p *inventory.Pool) time.Duration {
	return max(maxSuspicion, time.Duration(p.Backend.Timeout)+timeToCountTimeouts)
}

// patience returns for how long after a watch began unanswered requests may postpone its verdict. That ends before the rollout stalls.
func patience(p *inventory.Pool) time.Duration {
	return min(TimeToFindHangs(p), maxPatience(p))
}

func maxPatience(p *inventory.Pool) time.Duration {
	return time.Duration(p.RolloutWithDefaults().HealthyDeadline) / 2
}

// timeToFirstClient returns how long the verdict waits for a client to reach the new droplets. Slow start can keep all of them away.
func timeToFirstClient(p *inventory.Pool) time.Duration {
	policy := p.RolloutWithDefaults()
	return min(time.Duration(policy.WeightRamp+2*policy.MinHealthyTime), patience(p))
}

// isPassedOver reports whether the pool has clients, and all of them have gone to the old droplets.
func (w *Watch) isPassedOver() bool {
	hasHadClient := w.clients.Canary.Requests > 0 || w.finished.Requests > 0
	return !hasHadClient && w.clients.Stable.Requests > 1
}

// worstCase returns the counts of a sample if all of its unanswered requests fail.
func worstCase(s inventory.GenerationSample) verdict.Counts {
	unanswered := max(0, s.Unfinished) // it is negative if requests from before the watch have ended
	return verdict.Count(s).Add(verdict.Counts{Requests: unanswered, Failures: unanswered})
}

// mayHang reports whether the new droplets' unanswered requests could still change the verdict.
func (w *Watch) mayHang() bool {
	latest := w.clients.Canary
	if w.waiting > 0 && w.waiting > latest.Unfinished { // they are from before the watch, or replace those that were
		latest.Requests += w.waiting - latest.Unfinished
		latest.Unfinished = w.waiting
	}
	worst := worstCase(latest)
	switch {
	case latest.Unfinished <= 0, worst.Failures < working.MinFailures:
		return false
	case isSimilar(worstCase(w.clients.Stable).Ratio(), worst): // the old droplets do no better
		return false
	case worst.Ratio() >= broken.Ratio:
		return true
	}
	return worst.Ratio() >= working.Ratio && verdict.Count(latest).Ratio() < working.Ratio
}

// awaitsClients reports whether the old droplets should stay until the new ones' requests have succeeded or timed out.
func (w *Watch) awaitsClients(now time.Time, s situation) bool {
	if !s.hasBaseline || s.isRollback || w.areOldBroken(now) {
		return false
	}
	if w.isPassedOver() && now.Sub(w.since) < s.firstClient {
		return true
	}
	if w.hangsAlone() && now.Sub(w.since) < s.timeToFindHangs { // even if the rollout stalls
		return true
	}
	if w.needsMoreClients(now) {
		return now.Sub(w.since) < s.maxPatience
	}
	return now.Sub(w.since) < s.patience && (w.mayHang() || w.lacksSuccesses())
}

// needsMoreClients reports whether the few clients of the new droplets were not served, and further ones could decide. An abandoned request
// is not always counted as a failure, for example across a reload, so it is a reason to wait only while clients keep coming.
func (w *Watch) needsMoreClients(now time.Time) bool {
	if w.lacksSuccesses() && w.finished.Failures > 0 {
		return true
	}
	old := w.clients.Baseline.Since(now.Add(-timeToCountTimeouts))
	doOldServe := old.Requests > 0 && old.Ratio() < working.Ratio
	return doOldServe && w.unfinished > 0 && !w.hasServedClients()
}

// hasServedClients reports whether the new droplets have had enough successes. One does not outweigh any other result, because it may
// be a monitor's.
func (w *Watch) hasServedClients() bool {
	successes := w.finished.Requests - w.finished.Failures
	if w.unfinished+w.finished.Failures > 0 {
		return successes > 1
	}
	return successes > 0
}

// hangsAlone reports whether most requests to the new droplets are open, and few to the old ones. Long polls would be open on both.
func (w *Watch) hangsAlone() bool {
	if w.waiting < broken.MinFailures || float64(w.oldWaiting) >= working.Ratio*float64(w.waiting) {
		return false
	}
	return w.finished.Add(verdict.Counts{Requests: w.waiting, Failures: w.waiting}).Ratio() >= broken.Ratio
}

// hasStoppedWaiting reports whether the wait for open requests has ended before they could time out.
func (w *Watch) hasStoppedWaiting(now time.Time, s situation) bool {
	age := now.Sub(w.since)
	if s.isRollback || age < s.patience || age >= s.timeToFindHangs {
		return false
	}
	return w.waiting > 0 && w.mayHang()
}

// leavesClientsWaiting reports whether the new droplets may hang, and no client has had a good response from them.
func (w *Watch) leavesClientsWaiting() bool {
	finished := verdict.Count(w.clients.Canary)
	hasSuccess := finished.Requests > finished.Failures
	hasServedNobody := w.lacksSuccesses() && w.finished.Requests <= w.finished.Failures
	return hasServedNobody || (!hasSuccess && w.mayHang())
}

func (w *Watch) observeTotals(samples map[string]inventory.PoolSample, now time.Time) {
	w.finished = verdict.Counts{}
	w.waiting = 0
	w.unfinished = 0
	w.oldWaiting = 0
	for _, sample := range samples {
		totals := sample.Generations[newKey]
		w.finished = w.finished.Add(verdict.Count(totals))
		waiting := verdict.Waiting(totals, sample)
		w.waiting += waiting
		w.unfinished += totals.Unfinished
		w.oldWaiting += min(verdict.Waiting(sample.Generations[oldKey], sample), int64(sample.InFlight)-waiting)
	}
	if w.waiting > 0 {
		w.lastWait = now
	}
	w.mayBeCounted = now.Sub(w.lastWait) < timeToCountAbandoned
}

// lacksSuccesses reports whether the clients of the new droplets still wait or have failed, while those of the old ones do better.
// One failure that came immediately is not enough.
func (w *Watch) lacksSuccesses() bool {
	switch {
	case w.hasServedClients():
		return false
	case verdict.Count(w.clients.Stable).Ratio() >= working.Ratio:
		return false
	case w.waiting > 0, w.mayBeCounted, w.finished.Failures >= working.MinFailures:
		return true
	}
	return !w.lastWait.IsZero() && w.finished.Failures > 0
}

// SuspectRequests returns how many of the requests in flight in a node's sample may hang in a release that is not proven yet.
func SuspectRequests(st *inventory.State, r *inventory.Rollout, sample inventory.PoolSample) int {
	if !IsInProgress(r) || !r.Proven.IsZero() || IsRollback(st, r) {
		return 0
	}
	totals := splitSample(st, r, sample).Generations[newKey]
	servesOld := slices.ContainsFunc(st.PoolDroplets(r.Pool), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && !IsNew(st, r, d)
	})
	if !servesOld || worstCase(totals).Ratio() < working.Ratio {
		return 0
	}
	return int(verdict.Waiting(totals, sample))
}
