package release

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// ProbeNeed returns the probes that would help to judge the new droplets now.
func (w *Watch) ProbeNeed(st *inventory.State, p *inventory.Pool, now time.Time) probing.Need {
	latest, old := reachable(st, p)
	if slices.ContainsFunc(old, isInRotation) { // those that drain may run a release that was superseded
		old = slices.DeleteFunc(old, func(d *inventory.Droplet) bool { return !isInRotation(d) })
	}
	w.New = probing.Target{State: st, Droplets: latest}
	w.Old = probing.Target{State: st, Droplets: old}
	w.Withheld = probing.Target{State: st, Droplets: w.awaitingProbe(st, p)}
	need := w.Need(now)
	need.RechecksOld = w.hasBegun() && w.Probes().PassedBefore() && isInMigratedGroup(st, p)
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
	probes := w.Probes()
	old := probes.Old.Since(time.Time{})
	doOldFail := old.Failures >= probing.MaxBaseline && old.Failures == old.Requests
	doNewPass := len(probes.New) > 0 && !trial.HasJustFailed(probes.New)
	return probes.PassedBefore() && doOldFail && doNewPass
}

func isInRotation(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }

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

func (w *Watch) haveAllProbesFailed() bool { return w.Probes().New.Since(time.Time{}).Ratio() == 1 }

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
