package release

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// While the old droplets pass the pool's check and can do the work, a new one stays Booting, and so gets no clients, until it has passed
// the check too. Its failures count only after TimeToBecomeReady, because an application may become ready after its health check passes.

// startupState is how far a new droplet that passes its health check is from getting clients.
type startupState int

const (
	awaitingProbe startupState = iota // it is withheld, and its failed probes do not count yet
	admitted                          // it may serve, and its failed probes say nothing about the release
	overdue                           // it is withheld, and its failed probes count
	letThrough                        // it may serve, although its probes fail
	neverReady                        // it is withheld until the judge has rejected its release
)

// startup is the state of one such droplet.
type startup struct {
	state    startupState
	deadline time.Time
}

func (s startup) isWaiting() bool { return s.state == awaitingProbe || s.state == overdue }

// TimeToBecomeReady returns for how long a pool's new droplets may fail their check. That ends before the rollout stalls.
func TimeToBecomeReady(p *inventory.Pool) time.Duration {
	return min(time.Duration(p.RolloutWithDefaults().MinHealthyTime), maxPatience(p))
}

// IsWithheld reports whether a booting droplet must not serve yet, although it passes its health check. w may be nil.
func IsWithheld(st *inventory.State, p *inventory.Pool, w *Watch, d *inventory.Droplet) bool {
	return w.withholds(d) || isLeftUnchecked(st, p, d)
}

// withholds reports whether a droplet awaits its check, or has failed it. w may be nil.
func (w *Watch) withholds(d *inventory.Droplet) bool {
	if w == nil {
		return false
	}
	s, isKnown := w.startups[d.Name]
	return isKnown && (s.isWaiting() || s.state == neverReady)
}

// isLeftUnchecked reports whether a booting droplet must not serve, because its rollout was superseded or paused before it had passed its
// check, and the others can do the work.
func isLeftUnchecked(st *inventory.State, p *inventory.Pool, d *inventory.Droplet) bool {
	r := CurrentRollout(st, p)
	isPausedUnproven := r.Paused != nil && r.Proven.IsZero() && !IsRollback(st, r)
	switch {
	case !IsInProgress(r), p.Worker, !hasGuard(p, r):
		return false
	case hasServed(d), d.Adopted, hasStableTemplate(st, r, d):
		return false
	case r.IsStableBroken, r.Baseline.IsDown: // it may be the fix
		return false
	case IsNew(st, r, d) && !isPausedUnproven: // its watch decides
		return false
	case !r.Proven.IsZero() && !r.IsOutdated(d, p.Template.Hashes()): // it has the proven release, and nothing would replace it
		return false
	}
	return countWorking(st, p) >= max(1, min(p.Desired, st.StableDesired(p)))
}

// observeStartups advances each new droplet that passes its health check and does not serve yet.
func (w *Watch) observeStartups(st *inventory.State, p *inventory.Pool, now time.Time) {
	maps.DeleteFunc(w.startups, func(name string, _ startup) bool { return st.Droplets.Get(name) == nil })

	r := CurrentRollout(st, p)
	mayWithhold := w.mayWithhold(st, p, now)
	for _, d := range st.PoolDroplets(p.Name) {
		_, isKnown := w.startups[d.Name]
		if !isKnown && mayWithhold && isStarting(st, r, d) {
			w.startups[d.Name] = startup{deadline: now.Add(TimeToBecomeReady(p))}
		}
		if !w.withholds(d) {
			continue
		}

		s := w.startups[d.Name]
		switch {
		case w.hasPassedProbe(d, now), d.Phase != inventory.Booting:
			s.state = admitted
		case mayWithhold && now.Before(s.deadline):
		case !isStarting(st, r, d): // its health check keeps clients away, and its probes count once that passes again
		case !isUpOnLeader(st, d): // the probes may fail because of the leader's network
			s.state = admitted
		case !mayWithhold, IsInProgress(r) && IsRollback(st, r):
			s.state = letThrough
		default:
			s.state = overdue
		}
		w.startups[d.Name] = s
	}

	if w.hasStartup(overdue) {
		w.judgeOverdue(now)
	}
}

// judgeOverdue ends the wait of the overdue droplets once there is a result for their probes.
func (w *Watch) judgeOverdue(now time.Time) {
	rules := w.Rules
	rules.Role = judge.Ahead
	rules.MinTime = 0
	result := w.JudgeSince(w.firstDeadline(), rules, now)
	if result.Verdict == judge.Pending {
		return
	}

	next := letThrough // the old droplets do no better
	if result.Verdict == judge.Bad {
		next = neverReady
		w.rejection = result
	}
	for name, s := range w.startups {
		if s.state == overdue {
			w.startups[name] = startup{state: next, deadline: s.deadline}
		}
	}
}

// firstDeadline returns since when a droplet has been overdue.
func (w *Watch) firstDeadline() (first time.Time) {
	for _, s := range w.startups {
		if s.state == overdue {
			first = timing.Sooner(first, s.deadline)
		}
	}
	return first
}

// mayWithhold reports whether clients lose nothing while new droplets wait for a probe.
func (w *Watch) mayWithhold(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	r := CurrentRollout(st, p)
	switch {
	case IsInProgress(r) && !IsRunning(r), r.Outage != nil:
		return false
	case IsInProgress(r) && IsRollback(st, r) && !w.doOldServeWell(r):
		return false
	case !w.Probes().PassedBefore() && !w.awaitsBaseline(now), judge.IsDown(w.Probes().Old, now):
		return false
	case judge.IsDown(w.Clients().Baseline, now): // the release may be the fix
		return false
	}
	return w.canCarryLoad(st, p, now)
}

// doOldServeWell reports whether the release that a rollback replaces fails too few requests to page.
func (w *Watch) doOldServeWell(r *inventory.Rollout) bool {
	known := float64(r.Errors.OldPercent) / allFail
	return max(known, w.Clients().Baseline.Since(time.Time{}).Ratio()) < verdict.Health.Ratio
}

// awaitsBaseline reports whether the old droplets may still pass their first probes, as just after a change of leader.
func (w *Watch) awaitsBaseline(now time.Time) bool {
	return w.IsProbingBaseline() || now.Sub(w.Clients().Since) < firstEvidence
}

// canCarryLoad reports whether as many droplets work as a pool needs. If it has grown since the watch began, its earlier size is enough
// until a client fails, because droplets that are not ready would add no capacity.
func (w *Watch) canCarryLoad(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	needed := min(p.Desired, st.StableDesired(p))
	if w.Clients().Baseline.Since(now.Add(-firstEvidence)).Failures == 0 {
		needed = min(needed, w.size)
	}
	return countWorking(st, p) >= max(1, needed)
}

func countWorking(st *inventory.State, p *inventory.Pool) (working int) {
	latest, old := reachable(st, p)
	for _, d := range slices.Concat(latest, old) {
		if d.Phase == inventory.Serving && !d.IsEjected() {
			working++
		}
	}
	return working
}

// isStarting reports whether a new droplet does not serve yet, and passes its health check on some node.
func isStarting(st *inventory.State, r *inventory.Rollout, d *inventory.Droplet) bool {
	if d.Phase != inventory.Booting || d.IsRestarting() || !IsNew(st, r, d) {
		return false
	}
	return slices.ContainsFunc(st.SortedNodes(), func(n *inventory.Node) bool { return n.Health(d).Health == inventory.Up })
}

func isUpOnLeader(st *inventory.State, d *inventory.Droplet) bool {
	self := st.Nodes.Get(st.Leader.Name)
	return self != nil && self.Health(d).Health == inventory.Up
}

// hasPassedProbe reports whether a droplet's last probe has not failed. One that cannot be sent, as in maintenance, withholds nothing.
func (w *Watch) hasPassedProbe(d *inventory.Droplet, now time.Time) bool {
	last := w.LastProbeOf(d.Name)
	isUncompared := last.IsClientError() && w.Probes().Before.Requests == 0 && w.awaitsBaseline(now)
	return !last.Ended.IsZero() && !isUncompared && !last.HasFailed()
}

// wasStarting reports whether a droplet has become ready, or still may.
func (w *Watch) wasStarting(droplet string) bool {
	state := w.startups[droplet].state
	return state == awaitingProbe || state == admitted
}

// awaitingProbe returns the droplets that are withheld until they pass a probe.
func (w *Watch) awaitingProbe(st *inventory.State, p *inventory.Pool) (all []*inventory.Droplet) {
	r := CurrentRollout(st, p)
	for _, d := range st.PoolDroplets(p.Name) {
		if w.withholds(d) && w.startups[d.Name].isWaiting() && isStarting(st, r, d) {
			all = append(all, d)
		}
	}
	return all
}

// hasStartup reports whether a droplet is in a state. w may be nil.
func (w *Watch) hasStartup(state startupState) bool {
	if w == nil {
		return false
	}
	for _, s := range w.startups {
		if s.state == state {
			return true
		}
	}
	return false
}

// startupDeadlines returns when the droplets that await a probe may stop being withheld. w may be nil.
func (w *Watch) startupDeadlines() (all []time.Time) {
	if w == nil {
		return nil
	}
	for _, s := range w.startups {
		if s.state == awaitingProbe {
			all = append(all, s.deadline, w.Clients().Since.Add(firstEvidence))
		}
	}
	return all
}

// startupFailure returns the last probe of a droplet that is withheld because it has failed, if there is one. w may be nil.
func (w *Watch) startupFailure() (probing.Result, bool) {
	if w == nil {
		return probing.Result{}, false
	}
	for name, s := range lists.ByKey(w.startups) {
		if last := w.LastProbeOf(name); s.isWaiting() && last.HasFailed() {
			return last, true
		}
	}
	return probing.Result{}, false
}

// Conditions says why new droplets that pass their health check get no clients. w may be nil.
func (w *Watch) Conditions(p *inventory.Pool) []inventory.Condition {
	last, isFailing := w.startupFailure()
	if !isFailing {
		return nil
	}
	return []inventory.Condition{{
		Key: "probe " + p.Name, Type: condition.RolloutAwaitsProbe, Pool: p.Name,
		Message: fmt.Sprintf("the new droplets of pool %s pass their health check but fail a probe (%s), "+
			"so the old ones keep all clients; the new ones have %s to pass", p.Name, last.Failure, TimeToBecomeReady(p)),
		Fix: "wait, and if the application is still starting, make its health check pass only once it is ready",
	}}
}

// startupHint returns what to add to the rejection of a release whose droplets have not passed a probe since they started, or "".
func (w *Watch) startupHint() string {
	wasWithheld := w.hasStartup(letThrough) || w.hasStartup(neverReady)
	if !wasWithheld || !w.haveAllProbesFailed() {
		return ""
	}
	return "; if the application was still starting, its health check passes too early: correct that, or raise rollout.min_healthy_time"
}
