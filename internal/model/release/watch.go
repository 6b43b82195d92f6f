package release

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// AnalysisInterval is how often evidence is collected and judged. It matches the nodes' sampling interval.
	AnalysisInterval = 2 * time.Second

	// oldKey and newKey stand for generations in the samples that a watch compares.
	oldKey, newKey = 0, 1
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

// Watch collects the requests and probes of one pool. It is not stored, because a new leader collects enough within seconds.
type Watch struct {
	subject string    // identifies the new droplets
	since   time.Time // when this watch first saw one of them serve, or zero
	size    int       // the desired size when the watch began
	clients verdict.Comparison
	rules   judge.Rules
	// failingPaths are those of the new droplets.
	failingPaths []string
	// errorPercent is the share of requests that failed before the rollout.
	errorPercent int
	// open, oldOpen and openBefore are the requests that await a response: of the new droplets, of the old ones, and the most that the
	// pool had before a new one served.
	open, oldOpen, openBefore int64
	abandonedPaths            []string

	isEnforced     func(path string) bool // of a declared check that failed before
	series         *probing.Series
	probes         probing.Evidence   // of the results that count
	hasProbeResult bool               // one of those is of a new droplet, even if its outcome is unknown
	startups       map[string]startup // by droplet
	rejection      judge.Result       // of the droplets that are neverReady
	isInOutage     bool

	log          []string // of a new droplet, while requests fail
	isReadingLog bool
	nextLog      time.Time
}

// Observe returns the watch with the nodes' latest samples of a pool. w may be nil. The result is another watch if the new droplets are
// others, or an outage has ended.
func (w *Watch) Observe(st *inventory.State, p *inventory.Pool, now time.Time) *Watch {
	r := CurrentRollout(st, p)
	serving := servingNew(st, r)
	// Earlier probes say nothing about other checks, and failures from before kept droplets serve may be those of an outage that has ended.
	subject := fmt.Sprint(Period(r), p.RolloutChecks(), servesRestarted(st, r))
	if r.Phase == inventory.RolloutComplete { // each replacement may boot another build of the image
		subject = fmt.Sprint(r.Generation, serving)
	}

	if w == nil || w.isOver(subject, r) {
		w = w.next(subject, r, now)
		w.size = p.Desired
	}
	w.isInOutage = r.Outage != nil
	w.rules = guardRules(p)
	w.isEnforced = enforcedChecks(st, p, r)
	w.series.AcceptsClientErrors = IsInProgress(r) && IsRollback(st, r)
	if IsInProgress(r) { // a replacement for max_age or rebalancing starts only while the pool works
		w.errorPercent = r.Baseline.ErrorPercent
	}
	if w.since.IsZero() && len(serving) > 0 {
		w.since = now
	}

	samples := make(map[string]inventory.PoolSample, st.Samples.Len())
	for node, of := range st.Samples.All() {
		samples[node] = splitSample(st, r, of.Pools[p.Name])
	}
	w.clients = w.clients.Observe(now, samples)
	w.failingPaths = verdict.FailingPaths(st, p.Name, func(generation int64) bool { return isNewSample(st, r, generation) })
	w.observeOpen(samples)
	w.abandonedPaths = verdict.AbandonmentOf(st, p.Name).Paths
	if AwaitsCanary(r) { // its analysis does not count abandoned requests
		w.rules.MaxAbandonRate = verdict.Health.Ratio
	}
	w.observeStartups(st, p, now)
	return w
}

func (w *Watch) isOver(subject string, r *inventory.Rollout) bool {
	hasOutageEnded := w.isInOutage && r.Outage == nil
	return hasOutageEnded || w.subject != subject
}

// hasBegun reports whether a new droplet has served. w may be nil.
func (w *Watch) hasBegun() bool { return w != nil && !w.since.IsZero() }

// next returns an empty watch. It keeps the baseline and the starting droplets of w, which may be nil, unless another rollout has begun.
// The end of an outage does not renew the budget of probes.
func (w *Watch) next(subject string, r *inventory.Rollout, now time.Time) *Watch {
	next := &Watch{subject: subject, clients: verdict.Begin(now, newKey), series: new(probing.Series), startups: map[string]startup{}}
	isContinued := w != nil && (w.subject == subject || r.Phase == inventory.RolloutComplete)
	if !isContinued {
		return next
	}

	next.series = w.series
	next.startups = w.startups
	next.rejection = w.rejection
	next.openBefore = w.openBefore
	next.series.ClearResults()
	if w.subject != subject {
		next.series.RenewBudget()
	}
	return next
}

// servingNew returns the names of a pool's new droplets that serve.
func servingNew(st *inventory.State, r *inventory.Rollout) (names []string) {
	for _, d := range st.PoolDroplets(r.Pool) {
		if d.Phase == inventory.Serving && IsNew(st, r, d) {
			names = append(names, d.Name)
		}
	}
	return names
}

// splitSample sums a node's counts by generation into those of the new and the old droplets.
func splitSample(st *inventory.State, r *inventory.Rollout, sample inventory.PoolSample) inventory.PoolSample {
	if len(sample.Generations) == 0 {
		return sample
	}
	latest := map[int64]inventory.GenerationSample{}
	old := map[int64]inventory.GenerationSample{}
	for generation, counts := range sample.Generations {
		if isNewSample(st, r, generation) {
			latest[generation] = counts
		} else {
			old[generation] = counts
		}
	}
	sample.Generations = map[int64]inventory.GenerationSample{
		newKey: analysis.Total(inventory.PoolSample{Generations: latest}),
		oldKey: analysis.Total(inventory.PoolSample{Generations: old}),
	}
	return sample
}

// isNewSample reports whether a generation in the nodes' samples is that of new droplets.
func isNewSample(st *inventory.State, r *inventory.Rollout, generation int64) bool {
	return IsNew(st, r, &inventory.Droplet{Generation: generation, IsOnTrial: generation == TrialGeneration})
}

// observeOpen counts the open requests in the nodes' totals, which include those from under an earlier leader.
func (w *Watch) observeOpen(samples map[string]inventory.PoolSample) {
	w.open = 0
	w.oldOpen = 0
	for _, sample := range samples {
		open := verdict.Waiting(sample.Generations[newKey], sample)
		w.open += open
		w.oldOpen += min(verdict.Waiting(sample.Generations[oldKey], sample), int64(sample.InFlight)-open)
	}
	if !w.hasBegun() {
		w.openBefore = max(w.openBefore, w.oldOpen)
	}
}

// evidence returns what the judge needs.
func (w *Watch) evidence() judge.Evidence {
	e := judge.Evidence{
		Began:     w.since,
		New:       judge.Side{Clients: w.clients.Subject, Open: w.open, Abandoned: max(0, w.clients.Canary.Unfinished-w.open)},
		Old:       judge.Side{Clients: w.clients.Baseline, Open: w.oldOpen, Abandoned: max(0, w.clients.Stable.Unfinished-w.oldOpen)},
		Before:    judge.Before{Open: w.openBefore},
		Probes:    w.probes,
		IsProbing: !w.hasProbeResult && w.series.AwaitsNew(),
	}
	e.New.Neutral = w.clients.Canary.Neutral
	e.New.Stale = w.clients.Canary.Stale
	e.Old.Neutral = w.clients.Stable.Neutral
	e.New.FailingPaths = w.failingPaths
	e.New.Departures = w.clients.SubjectDepartures
	e.Old.Departures = w.clients.BaselineDepartures
	e.New.AbandonedPaths = w.abandonedPaths
	if w.errorPercent > 0 {
		e.Before.Clients = verdict.Counts{Requests: 100, Failures: int64(w.errorPercent)}
	}
	if w.isInOutage { // a new leader's baseline is from the outage
		e.Probes.Before = verdict.CountProbe(nil)
	}
	return e
}

// isFailing reports whether the new droplets' last requests or probes failed.
func (w *Watch) isFailing() bool {
	return hasJustFailed(w.clients.Subject) || hasJustFailed(w.probes.New)
}

func hasJustFailed(w verdict.Window) bool {
	return len(w) > 0 && w[len(w)-1].Ratio() >= judge.FailingRatio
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
	w.nextLog = now.Add(AnalysisInterval)
	if len(lines) > 0 {
		w.log = lines
	}
}
