package release

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/inventory"
)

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
	need.Old = need.Baseline
	need.RechecksOld = w.hasBegun() && w.probes.PassedBefore() && isInMigratedGroup(st, p)
	return need
}

// isInMigratedGroup reports whether another pool's failure could return a pool to droplets that a release command has broken.
func isInMigratedGroup(st *inventory.State, p *inventory.Pool) bool {
	source := cmp.Or(st.Pools.Get(p.Template.Source()), p)
	c := source.Template.Container
	return c != nil && len(c.ReleaseCommand) > 0 && len(Linked(st, source.Name)) > 0
}

// doOnlyOldFail reports whether the old droplets have begun to fail the check that the new ones pass.
func (w *Watch) doOnlyOldFail() bool {
	old := w.probes.Old.Since(time.Time{})
	doOldFail := old.Failures >= probing.MaxBaseline && old.Failures == old.Requests
	doNewPass := len(w.probes.New) > 0 && !hasJustFailed(w.probes.New)
	return w.probes.PassedBefore() && doOldFail && doNewPass
}

func isInRotation(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }

// needsProbes reports whether the new droplets that serve should get another probe.
func (w *Watch) needsProbes(now time.Time) bool {
	if !w.hasBegun() {
		return false
	}
	evidence := w.evidence()
	if len(evidence.Probes.New) == 0 { // a pool that cannot be probed is tried once
		return !w.hasProbeResult
	}
	return w.isInOutage || judge.NeedsProbes(evidence, w.rules, now)
}

// isWaitingForProbes reports whether the rollout cannot continue without further probes.
func (w *Watch) isWaitingForProbes(now time.Time) bool {
	if w.isInOutage || !w.hasProbeResult || now.Sub(w.since) < w.rules.Patience {
		return true
	}
	doesFailureCount := w.probes.PassedBefore() || w.rules.HasChecks
	return doesFailureCount && hasJustFailed(w.probes.New)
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
	w.probes = w.series.Evidence(counted, w.isEnforced)
	w.hasProbeResult = slices.ContainsFunc(counted, func(r probing.Result) bool { return r.Side != probing.Old })
}

func (w *Watch) haveAllProbesFailed() bool { return w.probes.New.Since(time.Time{}).Ratio() == 1 }

// enforcedChecks returns which declared checks a rollout must pass even if they failed before it: those that it sets, and
// all if it has a new image.
func enforcedChecks(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) func(path string) bool {
	stable := st.Generation(p.Name, r.Stable)
	hasNewImage := IsInProgress(r) && (stable == nil || imageOf(&stable.Template) != imageOf(&p.Template))
	return func(path string) bool { return hasNewImage || (IsInProgress(r) && slices.Contains(r.NewChecks, path)) }
}

// imageOf returns the image that has a template's application.
func imageOf(t *inventory.Template) string {
	if t.Container != nil {
		return t.Container.Image
	}
	return t.Image
}
