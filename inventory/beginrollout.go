package inventory

import (
	"slices"
	"strings"
	"time"
)

// This file keeps the choices of released versions for Go callers. doproxy itself calls nothing in it.

// CurrentRollout returns the last rollout of a pool. If its template never changed, that is a complete one of its first generation, which
// is not stored.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func CurrentRollout(st *State, p *Pool) *Rollout {
	if r := st.Rollouts.Get(p.Name); r != nil {
		return r
	}
	number := CurrentGeneration(st, p)
	return &Rollout{Pool: p.Name, Generation: number, Stable: number, Phase: RolloutComplete}
}

// FirstGeneration returns the generation of a pool whose template never changed.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func FirstGeneration(p *Pool) *Generation {
	return &Generation{Pool: p.Name, Number: 1, Trigger: TriggerTemplate, Template: p.Template, Created: p.Created, Completed: p.Created}
}

// isProven reports whether the rollout has made its generation the stable one.
func (r *Rollout) isProven() bool { return r.Phase == RolloutComplete && !r.IsUntried }

// StableGeneration returns the generation of which a pool's new droplets are until its last template has proved itself. It is nil if all
// are of the last template: no rollout is under way, no template before ever served, or the last one has been rolled out whole before.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func (s *State) StableGeneration(p *Pool) *Generation {
	r := s.Rollouts.Get(p.Name)
	if r == nil || r.isProven() {
		return nil
	}
	stable := s.Generation(p.Name, r.Stable)
	switch {
	case stable == nil || stable.Template.IsEquivalent(&p.Template):
		return nil
	case !p.IsReleased(stable.Template.Container):
		return nil // its droplets would never start
	case r.IsStableRejected && r.Phase == RolloutProgressing && r.Paused == nil:
		return nil
	case p.IsFailing(r.Generation):
		return stable
	case p.IsFailing(r.Stable) && strings.HasPrefix(p.RefusedField, "template.") && r.Phase == RolloutProgressing && r.Paused == nil:
		return nil // such as when its image was deleted
	}
	if begun := s.Generation(p.Name, r.Generation); begun != nil && begun.Restored > 0 && p.IsReleased(p.Template.Container) {
		if restored := s.Generation(p.Name, begun.Restored); restored != nil && !restored.Completed.IsZero() {
			return nil
		}
	}
	return stable
}

// HoldsGrowthBack says whether the failures in a row keep the pool from having as many droplets as it wants, and not only the droplets of
// a generation that it can do without.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func (s *State) HoldsGrowthBack(p *Pool) bool {
	r := s.Rollouts.Get(p.Name)
	if p.FailedGeneration == 0 || r == nil || r.Phase == RolloutComplete {
		return true
	}
	stable := s.StableGeneration(p)
	if stable == nil {
		return p.FailedGeneration == r.Generation
	}
	isProgressing := r.Phase == RolloutProgressing && r.Paused == nil
	if p.FailedGeneration == stable.Number {
		return !isProgressing || !s.servesGeneration(p, r.Generation)
	}
	others := 0 // the pool is left with as few of these as the rollout allows
	for _, d := range s.PoolDroplets(p.Name) {
		if !d.Phase.Leaving() && d.Generation != r.Generation {
			others++
		}
	}
	return isProgressing && others < p.Desired && others >= p.Desired-p.Rollout.WithDefaults().MaxUnavailable.Of(p.Desired)
}

// GenerationOnTrial returns the generation that is being rolled out and has not proved itself; 0 if there is none. The pool gets what it
// wants of the stable one, whatever becomes of the droplets on trial.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func (s *State) GenerationOnTrial(p *Pool) int64 {
	r := s.Rollouts.Get(p.Name)
	if r == nil || s.StableGeneration(p) == nil || !p.IsFailing(r.Generation) && s.servesGeneration(p, r.Generation) {
		return 0
	}
	return r.Generation
}

// RolloutStart is what is written when a rollout begins, together with its pool.
type RolloutStart struct {
	Rollout *Rollout
	// Generations are the one that begins and, last, the one that it follows.
	Generations []*Generation
	// Expired generations are deleted.
	Expired []*Generation
}

// AddTo adds the records to a transaction, each guarded by its revision. The transaction must guard the pool's record too.
func (s *RolloutStart) AddTo(txn *Txn, keys Keys) {
	txn.Add(Put(keys, s.Rollout))
	for _, g := range s.Generations {
		txn.Add(Put(keys, g))
	}
	for _, g := range s.Expired {
		txn.Add(Delete(keys, g))
	}
}

// BeginRollout returns what is to be written beside next, which takes the place of the pool of its name in the state. It is
// nil if the template comes to the same and trigger is TriggerTemplate. The state must have the pool.
//
// A rollout under way ends: what it has not replaced yet is held against the template of next. A pause that somebody asked for
// outlasts a change of the template; all other triggers are somebody's word, or the leader's, that the rollout is to begin now.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func BeginRollout(st *State, next *Pool, trigger RolloutTrigger, cause *Cause, now time.Time) *RolloutStart {
	return beginRollout(st, next, trigger, cause, now, st.HasAdopted(next.Name))
}

// BeginRestore is BeginRollout for a template from a backup. It keeps adopted droplets, which may run a later release.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func BeginRestore(st *State, next *Pool, cause *Cause, now time.Time) *RolloutStart {
	return beginRollout(st, next, TriggerTemplate, cause, now, false)
}

func beginRollout(st *State, next *Pool, trigger RolloutTrigger, cause *Cause, now time.Time, replacesAdopted bool) *RolloutStart {
	former := st.Pools.Get(next.Name)
	hash := next.Template.Hash()
	if trigger == TriggerTemplate && next.Template.IsEquivalent(&former.Template) {
		return nil
	}
	history := st.PoolGenerations(next.Name)
	before := CurrentRollout(st, former)
	number := NextGeneration(st, former)
	r := &Rollout{
		Pool: next.Name, Generation: number, Stable: before.Stable, Since: now, Started: now,
		Phase: RolloutProgressing, Mod: before.Mod,
	}
	if before.isProven() {
		r.Stable = before.Generation
		if !hasServed(st, former) {
			r.Stable = 0
		}
	} else if g := st.Generation(next.Name, before.Generation); g != nil && g.Template.Container != nil {
		if restored := st.Generation(next.Name, g.Restored); restored != nil && !restored.Completed.IsZero() {
			r.Stable = restored.Number // the release that was being rolled back is no fallback
		}
	}
	switch {
	case trigger == TriggerRestart:
		r.ReplaceBefore = number
	case trigger == TriggerTemplate && former.Template.Container != nil && replacesAdopted:
		r.ReplaceBefore = number // they would keep running the previous image
	case trigger == TriggerTemplate && before.Phase != RolloutComplete:
		r.ReplaceBefore = before.ReplaceBefore // a restart that is not over
	}
	// Rolling back an unfinished rollout returns to the adopted droplets.
	r.ReplacesDiverged = replacesAdopted && (trigger == TriggerTemplate || trigger == TriggerUndo && before.Phase == RolloutComplete)
	ended := endGeneration(st, former, before, now)
	begun := &Generation{Pool: next.Name, Number: number, Trigger: trigger, Template: next.Template, Created: now, Cause: cause}
	policy := next.Rollout.WithDefaults()
	stable := stableHash(history, ended, r.Stable)
	hasFallback := former.NextOrdinal > 0 && stable != "" && stable != hash
	isHeld := trigger == TriggerTemplate && policy.Start == StartManual && hasFallback
	isDone := !needsRollout(st, next, r) && !isHeld // a held template must not reach the pool's next droplets either
	switch {
	case isDone && hasFallback && next.Desired == 0 && !next.WakesWithLatest() && (trigger == TriggerTemplate || trigger == TriggerRestart):
		r.Phase, r.IsUntried = RolloutComplete, true
	case isDone:
		r.Phase, r.Stable, begun.Completed = RolloutComplete, number, now
	case trigger == TriggerTemplate:
		r.Paused = inheritedPause(before, policy.Start, now)
		if policy.Canary != nil && next.Desired > 0 && stable != "" && stable != hash && hasHealthy(st, next.Name) {
			r.Phase = RolloutCanary
		}
	}
	return &RolloutStart{Rollout: r, Generations: []*Generation{begun, ended}, Expired: st.ExpiredGenerations(begun, ended, r.Stable)}
}

// hasServed says whether the pool's former droplets worked. Of those that are gone that is taken for granted.
func hasServed(st *State, p *Pool) bool {
	all := st.PoolDroplets(p.Name)
	return len(all) == 0 || slices.ContainsFunc(all, func(d *Droplet) bool { return d.Phase == Serving || !d.Served.IsZero() })
}

// endGeneration returns the record of the generation that a pool had until now.
func endGeneration(st *State, p *Pool, r *Rollout, now time.Time) *Generation {
	ended := *FirstGeneration(p)
	ended.Number = r.Generation
	if known := st.Generation(p.Name, r.Generation); known != nil {
		ended = *known
	}
	ended.Template = p.Template // an older doproxy may have changed it without a rollout
	ended.Ended = now
	if ended.Completed.IsZero() && r.isProven() {
		ended.Completed = r.Since
	}
	if p.AwaitsSpec() { // a template that was guessed from tags is nothing to roll back to
		ended.Completed = time.Time{}
	}
	return &ended
}

// needsRollout says whether the pool has droplets that a rollout is to replace. Those of a pool that wants none count, too: it may want
// them again before they have left.
func needsRollout(st *State, p *Pool, r *Rollout) bool {
	hashes := p.Template.Hashes()
	return slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *Droplet) bool { return !d.Phase.Leaving() && r.IsOutdated(d, hashes) })
}

// inheritedPause returns the pause with which the rollout of a changed template begins.
func inheritedPause(before *Rollout, start string, now time.Time) *RolloutPause {
	switch {
	case before.Phase != RolloutComplete && before.Paused != nil && before.Paused.Reason == PausedByRequest:
		return before.Paused
	case start == StartManual:
		return &RolloutPause{Since: now, Reason: PausedManualStart}
	}
	return nil
}

// stableHash returns the hash of the template that serves on while a canary is judged, or "" if it is not on record.
func stableHash(history []*Generation, ended *Generation, stable int64) string {
	if ended.Number == stable {
		return ended.Template.Hash()
	}
	for _, g := range history {
		if g.Number == stable {
			return g.Template.Hash()
		}
	}
	return ""
}

// IsRolloutGuarded reports whether a pool's rollout is running, and is stopped if its requests fail. A rollback never is.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func (s *State) IsRolloutGuarded(pool string) bool {
	p, r := s.Pools.Get(pool), s.Rollouts.Get(pool)
	if p == nil || r == nil || r.Phase == RolloutComplete || r.Paused != nil {
		return false
	}
	isTurnedOff := r.SkipsGuard || (p.Rollout != nil && p.Rollout.Guard == ActionNone)
	if p.Worker || isTurnedOff {
		return false
	}
	g := s.Generation(pool, r.Generation)
	return g != nil && (g.Trigger == TriggerTemplate || g.Trigger == TriggerRestart)
}

// WakesWithLatest reports whether the pool grows from zero without its previous release, which would take jobs that new code queued.
//
// Deprecated: doproxy's own decisions use internal/model/release.
func (p *Pool) WakesWithLatest() bool {
	return (p.Worker || p.Template.Source() != "") && !p.IsAwaiting()
}
