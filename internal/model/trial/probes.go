package trial

import (
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
)

// turnPause is the time between two probes of a side that takes them in turn.
const turnPause = time.Second

// Need returns the probes that could change the result.
func (t *Trial) Need(now time.Time) probing.Need {
	t.probes.AcceptsClientErrors = t.AcceptsClientErrors
	e := t.Evidence(now)
	need := probing.Need{Series: &t.probes, Baseline: t.Old, Old: t.Old, Starting: t.Withheld, IsWaiting: t.isWaiting(e, now)}
	if t.needsNew(e, now) {
		need.New = t.New
	}
	if t.kind == Backend || t.kind == RouteMove {
		return t.inTurn(need)
	}
	return need
}

func (t *Trial) needsNew(e judge.Evidence, now time.Time) bool {
	isUnprobeable := len(e.Probes.New) == 0 && hasNewResult(t.countedProbes(t.Rules.Role)) // as in maintenance
	return t.outage != nil || (!isUnprobeable && judge.NeedsProbes(e, t.Rules, now))
}

// isWaiting reports whether the change cannot continue without further probes.
func (t *Trial) isWaiting(e judge.Evidence, now time.Time) bool {
	if t.outage != nil || e.IsProbing || now.Sub(e.Began) < max(t.Rules.Patience, t.Rules.ReadyTime) {
		return true
	}
	doesFailureCount := e.Probes.PassedBefore() || t.Rules.HasChecks
	return doesFailureCount && HasJustFailed(e.Probes.New)
}

// HasJustFailed reports whether many of a side's last requests or probes have failed.
func HasJustFailed(w verdict.Window) bool {
	return len(w) > 0 && w[len(w)-1].Ratio() >= judge.FailingRatio
}

// inTurn limits the probes of a changed configuration, which hundreds of pools may get at once. Each side has one at a time: in a queue,
// they could exceed a timeout that suits clients. The old side gets none while the new one passes.
func (t *Trial) inTurn(need probing.Need) probing.Need {
	last := t.LastProbe()
	results := t.probes.Results()
	need.NotBefore = last.Ended.Add(turnPause)

	// Both sides of a backend are the same droplets, so each failure leaves them to a probe without the change.
	awaitsOld := t.kind == Backend && last.HasFailed() && results[len(results)-1].Side == probing.New
	if awaitsOld || t.probes.IsOpen(probing.New) {
		need.New = probing.Target{}
	}
	if !t.HasDoubtfulProbe() || t.probes.IsOpen(probing.Baseline, probing.Old) {
		need.Baseline = probing.Target{}
		need.Old = probing.Target{}
	}
	return need
}

// LastProbe returns the new side's latest probe that has ended. It is zero if there is none.
func (t *Trial) LastProbe() probing.Result {
	for _, r := range slices.Backward(t.probes.Results()) {
		if r.Side == probing.New {
			return r
		}
	}
	return probing.Result{}
}

// LastProbeOf returns a droplet's latest probe that has ended, without the checks that do not count. It is zero if there is none.
func (t *Trial) LastProbeOf(droplet string) probing.Result {
	last, _ := t.probes.LastResult(droplet)
	return t.probes.Excuse(last, t.enforces)
}

// IsProbingBaseline reports whether a probe of the baseline awaits its response.
func (t *Trial) IsProbingBaseline() bool { return t.probes.IsOpen(probing.Baseline) }

// HasDoubtfulProbe reports whether the new side has failed a probe, or may have, depending on the old side.
func (t *Trial) HasDoubtfulProbe() bool { return slices.ContainsFunc(t.probes.Results(), t.isDoubtful) }

func (t *Trial) isDoubtful(r probing.Result) bool {
	return r.Side == probing.New && (r.HasFailed() || (r.IsClientError() && !t.AcceptsClientErrors))
}

// isProbing reports whether the judge must wait for the first probe, or for the baseline that says whether its failure is new.
func (t *Trial) isProbing(counted []probing.Result, now time.Time) bool {
	if !hasNewResult(counted) {
		return len(t.New.Droplets) > 0 || t.probes.IsOpen(probing.Starting, probing.New)
	}
	return len(t.Old.Droplets) > 0 && slices.ContainsFunc(counted, t.isDoubtful) && t.probes.AwaitsBaseline(now)
}

func hasNewResult(results []probing.Result) bool {
	return slices.ContainsFunc(results, func(r probing.Result) bool { return r.Side != probing.Old })
}

// Probes returns what the probes say about both sides.
func (t *Trial) Probes() probing.Evidence { return t.summarize(t.countedProbes(t.Rules.Role)) }

func (t *Trial) summarize(counted []probing.Result) probing.Evidence {
	e := t.probes.Evidence(counted, t.enforces)
	// A route's old pool need not have the paths of the declared checks. Failing them neither excuses the new pool, nor makes it broken.
	if t.kind == RouteMove && t.Rules.HasChecks && !e.PassedBefore() {
		e.Before = verdict.Counts{}
		e.Old = nil
	}
	return e
}

func (t *Trial) enforces(path string) bool { return t.Enforces == nil || t.Enforces(path) }

// requiredProbes returns a copy of the probes, in which only required checks can fail.
func (t *Trial) requiredProbes() []probing.Result {
	results := slices.Clone(t.probes.Results())
	for i, r := range results {
		results[i].Failure, _ = t.splitFailure(r.Failure)
	}
	return results
}

// UnrequiredFailure returns the last failure of declared checks that are not judged, or nil.
func (t *Trial) UnrequiredFailure() error {
	for _, r := range slices.Backward(t.probes.Results()) {
		if _, others := t.splitFailure(r.Failure); others != nil {
			return others
		}
	}
	return nil
}

// splitFailure returns the part of a probe's failure that is judged, and the rest. Each may be nil.
func (t *Trial) splitFailure(failure error) (required, others error) {
	failed, areChecks := errors.AsType[verdict.ChecksError](failure)
	if !areChecks || t.Required == nil {
		return failure, nil
	}

	part := func(isRequired bool) error {
		isOther := func(c verdict.FailedCheck) bool { return slices.Contains(t.Required, c.Path) != isRequired }
		if selected := slices.DeleteFunc(slices.Clone(failed), isOther); len(selected) > 0 {
			return selected
		}
		return nil
	}
	return part(true), part(false)
}
