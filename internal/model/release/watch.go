package release

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// IsWatched reports whether the requests to a pool's new droplets are compared with those to its old ones. A rollback by request is
// watched too, so that its command can report the result.
func IsWatched(st *inventory.State, p *inventory.Pool) bool {
	isTurnedOff := p.Rollout != nil && p.Rollout.Guard == inventory.ActionNone
	if p.Worker || isTurnedOff {
		return false
	}
	r := st.Rollouts.Get(p.Name)
	if !IsInProgress(r) {
		return HasTrial(st, p)
	}
	switch g := st.Generation(p.Name, r.Generation); {
	case g == nil, g.Trigger == inventory.TriggerRevert:
		return false
	case g.Trigger == inventory.TriggerUndo:
		return IsRunning(r)
	case r.SkipsGuard:
		return false
	case isSuspended(r):
		return ServesLatest(st, r)
	}
	return IsRunning(r)
}

// Period identifies the time over which a rollout's evidence accumulates. Each pause and each resume begins another.
func Period(r *inventory.Rollout) string { return fmt.Sprint(r.Generation, isSuspended(r)) }

// Watch is the trial of a pool's new droplets, with the state of those that await their first probe.
type Watch struct {
	*trial.Trial

	size      int                // the desired size when the watch began
	startups  map[string]startup // by droplet
	rejection judge.Result       // of the droplets that are neverReady

	log          []string // of a new droplet, while requests fail
	isReadingLog bool
	nextLog      time.Time
}

// Observe returns the watch with the nodes' latest samples of a pool. w may be nil. The result is another watch if another rollout has
// begun.
func (w *Watch) Observe(st *inventory.State, p *inventory.Pool, now time.Time) *Watch {
	r := CurrentRollout(st, p)
	serving := servingNew(st, r)
	w = w.open(st, p, serving, now)
	w.SetOutage(storedOutage(r), now)

	w.Rules = guardRules(p)
	if AwaitsCanary(r) { // its analysis does not count abandoned requests
		w.Rules.MaxAbandonRate = verdict.Health.Ratio
	}
	w.Enforces = enforcedChecks(st, p, r)
	w.AcceptsClientErrors = IsInProgress(r) && IsRollback(st, r)
	w.Rollback = nil
	if w.AcceptsClientErrors {
		w.Rollback = new(r.Errors)
	}
	w.Before.Clients = verdict.Counts{}
	if IsInProgress(r) && r.Baseline.ErrorPercent > 0 { // a replacement for max_age or rebalancing starts only while the pool works
		w.Before.Clients = verdict.Counts{Requests: 100, Failures: int64(r.Baseline.ErrorPercent)}
	}

	if len(serving) > 0 {
		w.Start(now, 0)
	}
	w.Trial.Observe(trial.ByGeneration(st, p.Name, isNewSample(st, r)), now)
	w.observeStartups(st, p, now)
	return w
}

// open returns the watch of a pool's current new droplets, of which some serve. w may be nil.
func (w *Watch) open(st *inventory.State, p *inventory.Pool, serving []string, now time.Time) *Watch {
	r := CurrentRollout(st, p)
	// Earlier probes say nothing about other checks, and failures from before kept droplets serve may be those of an outage that has ended.
	subject := fmt.Sprint(Period(r), p.RolloutChecks(), servesRestarted(st, r))
	isReplacement := r.Phase == inventory.RolloutComplete
	if isReplacement { // each may boot another build of the image
		subject = fmt.Sprint(r.Generation, serving)
	}

	switch {
	case w != nil && w.Subject() == subject:
		return w
	case w != nil && isReplacement:
		w.Follow(subject, now)
		w.size = p.Desired
		w.log = nil
		return w
	}
	next := &Watch{Trial: trial.Open(nil, trial.Rollout, subject, now), size: p.Desired, startups: map[string]startup{}}
	next.WasStarting = next.wasStarting
	return next
}

// storedOutage returns a rollout's open outage as the judge has found it, or nil.
func storedOutage(r *inventory.Rollout) *judge.Result {
	if r.Outage == nil {
		return nil
	}
	basis := inventory.BasisHealthChecks
	switch Reason(r.Outage.Reason) {
	case RequestsFail:
		basis = inventory.BasisClients
	case ProbesFail:
		basis = inventory.BasisProbes
	default:
	}
	return &judge.Result{Verdict: judge.Outage, Basis: basis}
}

// hasBegun reports whether a new droplet has served. w may be nil.
func (w *Watch) hasBegun() bool { return w != nil && w.HasStarted() }

// servingNew returns the names of a pool's new droplets that serve.
func servingNew(st *inventory.State, r *inventory.Rollout) (names []string) {
	for _, d := range st.PoolDroplets(r.Pool) {
		if d.Phase == inventory.Serving && IsNew(st, r, d) {
			names = append(names, d.Name)
		}
	}
	return names
}

// isNewSample returns whether a generation in the nodes' samples is that of new droplets.
func isNewSample(st *inventory.State, r *inventory.Rollout) func(generation int64) bool {
	return func(generation int64) bool {
		return IsNew(st, r, &inventory.Droplet{Generation: generation, IsOnTrial: generation == TrialGeneration})
	}
}

// isFailing reports whether the new droplets' last requests or probes failed.
func (w *Watch) isFailing() bool {
	return trial.HasJustFailed(w.Clients().Subject) || trial.HasJustFailed(w.Probes().New)
}

// DueLog returns the droplet whose log to read now, or nil. It is read from the first failures on, so that no rollback waits for it.
func (w *Watch) DueLog(st *inventory.State, p *inventory.Pool, now time.Time) *inventory.Droplet {
	isDue := !w.isReadingLog && !now.Before(w.nextLog)
	if !isDue || p.Template.Container == nil {
		return nil
	}
	if last, isFailing := w.startupFailure(); isFailing {
		return st.Droplets.Get(last.Droplet)
	}
	if !w.isFailing() {
		return nil
	}
	latest, _ := reachable(st, p)
	return cmp.Or(latest...)
}

// StartLog records that a log is being read.
func (w *Watch) StartLog(time.Time) { w.isReadingLog = true }

// EndLog records the last lines of the application's log, if there are any.
func (w *Watch) EndLog(lines []string, now time.Time) {
	w.isReadingLog = false
	w.nextLog = now.Add(trial.Interval)
	if len(lines) > 0 {
		w.log = lines
	}
}
