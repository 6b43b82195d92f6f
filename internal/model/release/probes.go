package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// minProbeTime is for how long quiet new droplets are probed while they pass.
const minProbeTime = 6 * time.Second

// ProbeNeed returns the probes that would help to judge the new droplets now.
func (w *Watch) ProbeNeed(st *inventory.State, p *inventory.Pool, now time.Time) probing.Need {
	latest, old := reachable(st, p)
	if slices.ContainsFunc(old, isInRotation) { // those that drain may run a release that was superseded
		old = slices.DeleteFunc(old, func(d *inventory.Droplet) bool { return !isInRotation(d) })
	}
	need := probing.Need{
		Series:    w.series,
		Baseline:  probing.Target{State: st, Droplets: old},
		Starting:  probing.Target{State: st, Droplets: w.awaitingProbe(st, p)},
		IsWaiting: w.isWaitingForProbes(now),
	}
	if w.needsProbes(now) {
		need.New = probing.Target{State: st, Droplets: latest}
	}
	if !w.servesClients(now) {
		need.Old = need.Baseline
	}
	return need
}

func isInRotation(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }

// needsProbes reports whether the new droplets that serve should get another probe.
func (w *Watch) needsProbes(now time.Time) bool {
	switch {
	case !w.hasBegun():
		return false
	case !w.hasProbeResult: // even in a busy pool, because only probes notice a response that stalls
		return true
	case w.servesClients(now):
		return false
	case now.Sub(w.since) < minProbeTime, w.isInOutage:
		return true
	}
	isUnproven := w.probes.Failure != nil && w.judgeProbes(now).Verdict != verdict.Good
	return w.isFailing(now) || isUnproven
}

// isWaitingForProbes reports whether the rollout cannot continue without further probes.
func (w *Watch) isWaitingForProbes(now time.Time) bool {
	if w.isInOutage || !w.hasProbeResult {
		return true
	}
	return w.passedBefore() && w.areProbesFailing(now)
}

// reachable returns the new and the old droplets that pass the leader's own health check.
func reachable(st *inventory.State, p *inventory.Pool) (latest, old []*inventory.Droplet) {
	self := st.Nodes.Get(st.Leader.Name)
	r := CurrentRollout(st, p)
	for _, d := range st.PoolDroplets(p.Name) {
		isInService := d.Phase == inventory.Serving || d.Phase == inventory.Draining
		switch {
		case !isInService || self == nil || self.Health(d).Health == inventory.Down:
		case !IsNew(st, r, d) && !st.IsFaulty(d):
			old = append(old, d)
		case IsNew(st, r, d) && d.Phase == inventory.Serving:
			latest = append(latest, d)
		}
	}
	return latest, old
}

// observeProbes summarizes the probes that have ended, except the failures of droplets that were not ready yet.
func (w *Watch) observeProbes() {
	counted := slices.DeleteFunc(slices.Clone(w.series.Results()), w.isExcused)
	w.probes = probing.Summarize(counted)
	w.hasProbeResult = slices.ContainsFunc(counted, func(r probing.Result) bool { return r.Side != probing.Old })
}

// probeResponses returns the probes for a comparison. A slow page gets few of them, so one failure is enough for a suspicion. Once the
// failures have lasted, so is one probe of the old droplets for the comparison.
func (w *Watch) probeResponses() responses {
	r := responses{latest: w.probes.New, old: w.probes.Old, broken: w.probes.Threshold(broken), minOld: working.MinRequests, minSuspect: 1}
	streak := r.streak()
	hasLasted := len(streak) > 0 && streak[len(streak)-1].Time.Sub(streak[0].Time) >= probing.SlowFailureTime
	if hasLasted || w.probes.IsSlow() {
		r.minOld = 1
	}
	return r
}

// judgeProbes returns whether the new droplets pass their probes. If none has failed, one is enough.
func (w *Watch) judgeProbes(now time.Time) verdict.Result {
	threshold := working
	if w.probes.Failure == nil {
		threshold.MinRequests = 1
	}
	return threshold.Judge(w.probes.New, now)
}

// passedBefore reports whether the old droplets passed their probes before the change.
func (w *Watch) passedBefore() bool {
	before := w.series.Baseline()
	return before.Requests > 0 && before.Ratio() < down.Ratio
}

// oldProbes returns the probes of the old droplets since a new one has failed, or their baseline until the first of those has ended.
func (w *Watch) oldProbes() verdict.Counts {
	if len(w.probes.Old) == 0 {
		return w.series.Baseline()
	}
	return w.probes.Old.Since(time.Time{})
}

// areProbesFailing reports whether the last probes of the new droplets failed, and their clients do not outweigh that.
func (w *Watch) areProbesFailing(now time.Time) bool {
	return len(w.probeResponses().streak()) > 0 && !w.servesClients(now)
}

func (w *Watch) haveAllProbesFailed() bool { return w.probes.New.Since(time.Time{}).Ratio() == 1 }

// awaitsResponse reports whether the first probes are still in progress.
func (w *Watch) awaitsResponse() bool { return !w.hasProbeResult && w.series.AwaitsNew() }
