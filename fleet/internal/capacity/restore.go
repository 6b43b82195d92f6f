package capacity

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Restore proposes to bring back the draining and kept droplets that the pool needs: those of its latest template, and otherwise those of
// the stable one, in the place of rejected droplets or beside failing ones.
func Restore(pool *draft.Pool, target rollout.Target) *draft.Proposal {
	if pool.IsRolledBack() || len(restorable(pool, target)) == 0 { // the rollback's own transaction may be full
		return nil
	}
	p := pool.Propose()
	all := restorable(p.Pool, target)
	for _, m := range all[:max(0, min(len(all), draft.MaxWrites-p.TransactionSize()))] {
		restore(p, m)
		p.EditPool() // a concurrent scale-in must count it
		p.WriteWithPool(m)
	}
	return p
}

// restore brings a droplet back. In a rollback it keeps its Served time, so that it takes its full share as soon as it passes a health
// check. In a deploy it is judged like a droplet that was created for it.
func restore(p *draft.Proposal, m *draft.Droplet) {
	r := p.Rollout()
	isDeployed := !p.IsRestoring() && !r.IsOutdated(m.Droplet, p.TemplateHashes())
	message := "restored by a rollback"
	switch {
	case isDeployed:
		message = "reused, because it has the template that is deployed"
	case p.Permit().RestartsKept:
		message = "restarted, because requests to the new droplets fail"
	}

	served := p.View.Now
	isReady := m.IsDraining() && !p.Record().Worker && p.View.Nodes.HasQuorum(m.Droplet, inventory.Up)
	needsProbe := isDeployed && release.HasNotPassed(p.View.State, m.Droplet)
	if isReady && !needsProbe {
		p.ReturnToService(m, message)
	} else {
		served = time.Time{}
		p.SetPhase(m, inventory.Booting, "", "")
		p.SetMessage(m, message)
		p.Edit(m).NeedsStart = p.Record().Template.Container != nil && (!m.IsDraining() || p.Record().Worker)
	}

	d := p.Edit(m)
	d.RestoredBy = r.Generation
	d.HasRamp = isDeployed
	if isDeployed {
		d.Generation = r.Generation
	}
	if isDeployed || p.Record().Worker && p.IsRestoring() { // a worker has no share, and must stay up for min_healthy_time again
		d.Served = served
	}
}

// restorable returns the droplets to bring back, starting with those that still run.
func restorable(p *draft.Pool, target rollout.Target) []*draft.Droplet {
	r := p.Rollout()
	if !release.IsInProgress(r) || !CanReplace(p) {
		return nil
	}
	all := slices.DeleteFunc(slices.Clone(p.Droplets()), func(m *draft.Droplet) bool { return !canRestore(p, m) })
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b *draft.Droplet) int {
		return cmp.Or(cmp.Compare(a.KeptBy, b.KeptBy), draft.NewestFirst(a.Droplet, b.Droplet))
	})

	hashes := p.TemplateHashes()
	isCurrent := func(m *draft.Droplet) bool { return !r.IsOutdated(m.Droplet, hashes) }
	if latest := takeLacking(p, all, target.MaxRestored, isCurrent); len(latest) > 0 {
		return latest
	}

	if target.RestartsKept {
		return takeLacking(p, all, target.Desired(p), func(m *draft.Droplet) bool {
			return !isCurrent(m) && (m.KeptBy == r.Generation || m.RestoredBy == r.Generation)
		})
	}

	stable := p.Fallback()
	hasRejected := slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool { return m.IsStaying() && p.IsRejected(m) })
	if stable == nil || !hasRejected {
		return nil
	}
	return takeLacking(p, all, target.Desired(p), func(m *draft.Droplet) bool {
		isUsable := draft.IsOfTemplate(m.Droplet, p.VariantsOf(stable.Number, &stable.Template)) || (isCurrent(m) && p.IsAvailable(m))
		return isUsable && !p.IsRejected(m)
	})
}

// takeLacking returns as many candidates of a kind as the pool lacks to have desired droplets of it.
func takeLacking(p *draft.Pool, candidates []*draft.Droplet, desired int, isOfKind func(*draft.Droplet) bool) []*draft.Droplet {
	lacking := desired - countStopping(p)
	for _, m := range p.Droplets() {
		takesPlace := m.Protected || stopsFirst(p) || isOfKind(m)
		if m.IsStaying() && m.State() != observe.Queued && takesPlace {
			lacking--
		}
	}
	found := slices.DeleteFunc(slices.Clone(candidates), func(m *draft.Droplet) bool { return !isOfKind(m) })
	return found[:max(0, min(len(found), lacking))]
}

// canRestore reports whether a droplet was replaced by a rollout, and probably still works.
func canRestore(p *draft.Pool, m *draft.Droplet) bool {
	switch listed := p.View.List.Find(m.ID); {
	case !release.IsWorthRestoring(m.Droplet), m.State() != observe.Exists, m.IsDiscarded,
		p.IsNamedForRemoval(m.Name), p.IsRegionDown(m.Region), listed != nil && observe.IsOff(&listed.Droplet):
		return false
	case !m.IsDraining():
		return m.IsKept()
	case p.Record().Worker:
		return m.Stopped != "" // its last job may take longer than a boot
	}
	return !m.IsEjected() && m.UnhealthySince.IsZero() && !p.View.Nodes.WasDown(m.Droplet)
}

// restoredSurge returns how far restored droplets take a pool above its size. max_surge does not apply to them, because they
// exist anyway.
func restoredSurge(p *draft.Pool, size int) int {
	isRestored := func(m *draft.Droplet) bool { return m.IsStaying() && m.RestoredBy == p.Rollout().Generation }
	if p.Rollout() == nil || !slices.ContainsFunc(p.Droplets(), isRestored) {
		return 0
	}
	return p.Count().Staying - size
}

// countRestarting counts the kept droplets that start again to be compared with the new ones. They are above the pool's size on purpose.
func countRestarting(p *draft.Pool) (n int) {
	if !p.IsRolling() || p.IsRestoring() {
		return 0
	}
	for _, m := range p.Droplets() {
		isRestored := m.RestoredBy == p.Rollout().Generation && !p.IsLatest(m)
		if isRestored && m.IsStaying() && m.Phase == inventory.Booting {
			n++
		}
	}
	return n
}
