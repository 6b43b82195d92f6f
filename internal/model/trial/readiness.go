package trial

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
)

// An application may become ready after its health check passes, and what fails until then does not count. A droplet is ready with its
// first probe that passes. If that comes too late, its failures do count.

// readyAt returns when the new side last became ready in time, or zero. That takes each of its droplets if they have clients, and
// otherwise any one.
func (t *Trial) readyAt(role judge.Role) (last time.Time) {
	if t.ReadyBy.IsZero() {
		return last
	}

	hasFailed := map[string]bool{}
	hasPassed := map[string]bool{}
	for _, r := range t.requiredProbes() {
		if r.Side != probing.New || !r.IsKnown || r.Sent.After(t.ReadyBy) {
			continue
		}
		if t.probes.Excuse(r, t.enforces).HasFailed() {
			hasFailed[r.Droplet] = true
			continue
		}

		hasBecomeReady := hasFailed[r.Droplet] && !hasPassed[r.Droplet]
		if hasBecomeReady || role == judge.Ahead {
			last = r.Sent
		}
		hasPassed[r.Droplet] = true
	}
	return last
}

// countedProbes returns the probes since the new side became ready.
func (t *Trial) countedProbes(role judge.Role) []probing.Result {
	ready := t.readyAt(role)
	return slices.DeleteFunc(t.requiredProbes(), func(r probing.Result) bool {
		wasStarting := r.Side == probing.Starting && r.HasFailed() && t.WasStarting != nil && t.WasStarting(r.Droplet)
		return wasStarting || r.Sent.Before(ready)
	})
}

// countedClients returns the new side's clients since it became ready. The first sample after that has earlier requests too.
func (t *Trial) countedClients(role judge.Role) verdict.Window {
	ready := t.readyAt(role)
	if ready.IsZero() {
		return t.clients.Subject
	}
	return slices.DeleteFunc(slices.Clone(t.clients.Subject), func(i verdict.Interval) bool { return i.Time.Before(ready.Add(Interval)) })
}

// minTime returns Rules.MinTime, which begins again when the new side becomes ready, and lasts while it still may.
func (t *Trial) minTime(e judge.Evidence, rules judge.Rules) time.Duration {
	least := rules.MinTime
	if ready := t.readyAt(rules.Role); !ready.IsZero() && rules.Role != judge.Ahead {
		least += ready.Add(Interval).Sub(e.Began)
	}
	if e.New.Clients.Since(time.Time{}).Ratio() >= judge.FailingRatio {
		return max(least, rules.ReadyTime)
	}
	return least
}
