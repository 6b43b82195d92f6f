package release

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// WithWorkStop returns a pool with the size that the maintenance of its group allows: zero for workers that must stop, and otherwise its
// usual one. It returns p itself if that is already so.
func WithWorkStop(st *inventory.State, p *inventory.Pool) *inventory.Pool {
	if !p.Worker || st.WorkStoppedBy(p) == nil {
		return p.WithoutStop()
	}
	if p.IsStopped() && p.Desired == 0 {
		return p
	}

	next := *p
	next.StoppedSize = new(p.WithoutStop().Desired)
	next.Desired = 0
	scalein.Allow(&next, st.PoolDroplets(p.Name))
	return &next
}

// followWorkStop stops or resumes a worker pool after its group's maintenance has changed. The writes are empty if neither is due.
func followWorkStop(st *inventory.State, p *inventory.Pool) (w Writes) {
	next := WithWorkStop(st, p)
	if next == p {
		return w
	}

	cause := "because of the maintenance of its pools"
	if !next.IsStopped() {
		cause = "because maintenance has ended"
		scalein.Allow(next, st.PoolDroplets(p.Name))
		next.ClearFailures()
	}
	w.Pool = next
	w.addEvent(condition.PoolScaled, p.Name, fmt.Sprintf("desired: %d → %d, %s", p.Desired, next.Desired, cause), "")
	return w
}

// EndMaintenance returns the writes that end a pool's manual maintenance.
func EndMaintenance(p *inventory.Pool, now time.Time) (w Writes) {
	manual := p.ManualMaintenance
	next := *p
	next.ManualMaintenance = nil
	// No backup has a later start, even if the nodes' clocks differ.
	next.MaintenanceEnded = timing.Later(timing.Stamp(now), timing.Later(manual.Since, p.MaintenanceEnded))

	w.Pool = &next
	w.addEvent(condition.PoolMaintenanceOff, p.Name, "the maintenance "+manual.String()+" ended, by request", "")
	return w
}

// CheckRunBeforeOpening returns the CheckRun that must pass before a pool's manual maintenance ends, or nil if there is nothing to check.
// It has all declared checks, because the work during maintenance may have broken what passed before.
func CheckRunBeforeOpening(st *inventory.State, p *inventory.Pool) *inventory.CheckRun {
	if !isJudgedAsFirst(p, Intent{}) || p.Desired == 0 {
		return nil
	}
	generation := CurrentRollout(st, p).Generation
	return unlessEmpty(inventory.CheckRun{Generation: generation, Untried: checkPaths(p), IsPending: true, EndsMaintenance: true})
}

// UnsettledSecrets returns the secrets that were set since a time, and that a pool's droplets may not have: because their rollout has not
// completed, or because a rollback has undone it.
func UnsettledSecrets(st *inventory.State, p *inventory.Pool, since time.Time) (unfinished, reverted []string) {
	var set, undone []string
	for _, g := range st.PoolGenerations(p.Name) { // the newest is the first
		previous := st.Generation(p.Name, g.Number-1)
		if previous == nil || g.Created.Before(since) {
			continue
		}

		changed := withdrawn.ChangedSecrets(previous.Template.Container, g.Template.Container)
		for _, name := range changed {
			if isUndoneBy(g, name) && !slices.Contains(set, name) {
				undone = append(undone, name)
			}
		}
		set = lists.Set(set, changed)
	}
	wereSet := func(names []string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(set, name) })
	}

	r := CurrentRollout(st, p)
	if stable := st.Generation(p.Name, r.Stable); stable != nil && IsInProgress(r) {
		unfinished = wereSet(withdrawn.ChangedSecrets(stable.Template.Container, p.Template.Container))
	}
	return unfinished, wereSet(lists.Set(p.RevertedSecrets, undone))
}

// isUndoneBy reports whether a generation's change of a secret is a rollback that Pool.RevertedSecrets may lack. That has only the
// unfinished rotations, and so neither a completed one nor a new secret.
func isUndoneBy(g *inventory.Generation, secret string) bool {
	if g.Trigger == inventory.TriggerRevert {
		return g.Template.Container == nil || g.Template.Container.Secrets[secret] == ""
	}
	return g.Trigger == inventory.TriggerUndo
}
