package release

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// A request that hangs fails only at its timeout, which can be later than min_healthy_time. Until then it looks like a long poll, so it
// may postpone a verdict, and is never a reason for a rollback.

// timeToCountTimeouts is how long a quiet site gets after its first timeout to have enough of them for a verdict.
const timeToCountTimeouts = time.Minute

// patience returns for how long after a watch began unanswered requests may postpone its verdict. That ends before the rollout stalls.
func patience(p *inventory.Pool) time.Duration {
	needed := max(maxSuspicion, time.Duration(p.Backend.Timeout)+timeToCountTimeouts)
	return min(needed, time.Duration(p.RolloutWithDefaults().HealthyDeadline)/2)
}

// worstCase returns the counts of a sample if all of its unanswered requests fail.
func worstCase(s inventory.GenerationSample) verdict.Counts {
	unanswered := max(0, s.Unfinished) // it is negative if requests from before the watch have ended
	return verdict.Count(s).Add(verdict.Counts{Requests: unanswered, Failures: unanswered})
}

// mayHang reports whether the new droplets' unanswered requests could still change the verdict.
func (w *Watch) mayHang() bool {
	latest := w.clients.Canary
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
	return now.Sub(w.since) < s.patience && w.mayHang()
}

// leavesClientsWaiting reports whether the new droplets may hang, and no client has had a good response from them.
func (w *Watch) leavesClientsWaiting() bool {
	finished := verdict.Count(w.clients.Canary)
	return finished.Requests <= finished.Failures && w.mayHang()
}
