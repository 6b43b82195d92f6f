package fleet

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// stateTransitions are the edges of the design record's diagram, and the pairs of them that one plan can take.
// Begin leads from any state to a new rollout, and so is not listed.
var stateTransitions = map[release.State][]release.State{
	release.Untried:   {release.Held, release.Migrating, release.Canary, release.Progressing, release.Complete, release.Failed},
	release.Complete:  {release.Progressing, release.RollingBack}, // an outdated droplet returns from its drain
	release.Held:      {release.Progressing},
	release.Migrating: {release.Canary, release.Progressing, release.Paused, release.Failed, release.RollingBack, release.Untried},
	release.Canary:    {release.Progressing, release.Inconclusive, release.SharedOutage, release.Paused, release.Untried, release.Failed},
	release.Progressing: {
		release.Complete, release.Held, release.SharedOutage, release.PriorOutage, release.Paused, release.Failed, release.Untried,
	},
	release.RollingBack: {release.Complete, release.SharedOutage, release.PriorOutage, release.Paused, release.Failed},
	release.SharedOutage: {
		release.Canary, release.Progressing, release.RollingBack, release.Complete, release.Held, release.Paused, release.Failed,
		release.Untried,
	},
	release.PriorOutage:  {release.Progressing, release.RollingBack, release.Complete, release.Held, release.Failed, release.Untried},
	release.Inconclusive: {release.Canary, release.Progressing, release.Failed},
	release.Paused:       {release.Migrating, release.Canary, release.Progressing, release.RollingBack, release.Failed},
	release.Failed:       {release.Held, release.Migrating, release.Canary, release.Progressing, release.RollingBack},
}

// checkChanges checks what a command or a plan has changed since an earlier state.
func (s *site) checkChanges(before *inventory.State) {
	if before == s.st {
		return
	}
	if s.pool("web").Desired == 0 {
		s.exempt[releaseName(s.latest("web"))] = true
	}

	for _, pool := range sitePools {
		was := before.Pools.Get(pool)
		from := release.StateOf(before, was)
		if release.CurrentRollout(before, was).Generation != s.rollout(pool).Generation {
			s.checkBegin(was, from)
		} else if to := s.state(pool); from != to {
			s.checkTransition(pool, from, to)
		}
	}
	for _, in := range s.instances {
		s.checkPhase(in, before.Droplets.Get(in.Name).Phase)
	}
}

func (s *site) trigger(pool string) inventory.RolloutTrigger {
	return s.st.Generation(pool, s.rollout(pool).Generation).Trigger
}

// checkBegin records which releases a new rollout rejects or accepts, and checks an automatic rollback.
func (s *site) checkBegin(was *inventory.Pool, from release.State) {
	pool := was.Name
	s.logf("%s begins generation %d (%s, %s): %s",
		pool, s.rollout(pool).Generation, s.trigger(pool), releaseName(s.latest(pool)), s.state(pool))

	if release.IsRollback(s.st, s.rollout(pool)) {
		s.pools[pool].rejected[releaseName(was.Template.Container)] = true
	}
	if pool == "web" && s.trigger(pool) == inventory.TriggerRevert {
		s.checkRevert(was.Template.Container, from)
	}
	if release.IsRollback(s.st, s.rollout(pool)) {
		s.pools[pool].established = append(s.pools[pool].established, s.latest(pool))
	}
	s.recordAttempt(pool)
}

// checkRevert checks rules 2 and 9 to 11 for an automatic rollback of web.
func (s *site) checkRevert(reverted *inventory.Container, from release.State) {
	name := releaseName(reverted)
	target := releaseName(s.latest("web"))

	if s.isBlameless(reverted) {
		s.violatef(2, "%s works, and is rolled back: %s", name, s.st.Generation("web", s.rollout("web").Generation-1).Failure)
	}
	if s.unguarded[name] {
		s.violatef(1, "%s is rolled back, although its guard was skipped", name)
	}
	if stable := releaseName(s.stable("web")); target != stable {
		s.violatef(9, "%s is rolled back to %s, although %s is the stable release", name, target, stable)
	}
	if s.imageFailures(s.latest("web")) > s.imageFailures(reverted) {
		s.violatef(10, "%s is rolled back to %s, which fails more requests", name, target)
	}
	if from == release.Complete && s.passed[name] {
		s.violatef(11, "%s is rolled back after it completed", name)
	}
}

// isBlameless reports whether a release works, and the leader had the means to see that.
func (s *site) isBlameless(c *inventory.Container) bool {
	if !behaves(c, imageWorks) || s.imageFailures(c) > 0 {
		return false
	}
	hasOldWorker := slices.ContainsFunc(s.staying("jobs"), func(in *instance) bool {
		return in.release != releaseName(c) && s.record(in).Phase == inventory.Serving
	})
	if s.isQueueDown && !hasOldWorker { // its crash has nothing to be compared with
		return false
	}
	return s.flapsUntil.IsZero()
}

func (s *site) checkTransition(pool string, from, to release.State) {
	s.logf("%s is %s", pool, to)
	if !slices.Contains(stateTransitions[from], to) {
		s.violatef(7, "%s goes from "+string(from)+" to "+string(to)+", which the design does not have", pool)
	}

	isBlamed := to == release.Failed && s.rollout(pool).Outage == nil
	hasCause := !behaves(s.latest(pool), imageWorks) || s.crashes(pool, s.latest(pool))
	if isBlamed && s.imageFailures(s.latest(pool)) > 0 {
		s.brokenAndBlamed[releaseName(s.latest(pool))] = true
	}
	if isBlamed && hasCause {
		s.pools[pool].rejected[releaseName(s.latest(pool))] = true
	}
	if to == release.Complete {
		s.pools[pool].completed = releaseName(s.latest(pool))
	}
	if to == release.Complete && pool == "web" {
		s.checkCompletion()
	}
}

// checkCompletion checks rules 4 and 8 as web's rollout completes.
func (s *site) checkCompletion() {
	name := releaseName(s.latest("web"))
	if !s.passed[name] {
		s.violatef(4, "%s is complete, and never served", name)
	}

	if s.trigger("web") == inventory.TriggerRevert || s.unguarded[name] {
		return
	}
	// A rollout that a collapse has reopened keeps its first verdict, which this rule has checked.
	if g := s.st.Generation("web", s.rollout("web").Generation); g.Completed.After(g.Created) {
		return
	}
	hasGoneDown := s.workedAtBegin && s.downFor > actionTime
	if hasGoneDown && !release.EndedInOutage(s.rollout("web")) {
		s.violatef(8, "%s completes with %+v, and the site has been down for %s", name, s.rollout("web").Guard, s.downFor)
	}
}
