package fleet

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// maxHarm is how long a new droplet may fail every request. The guard judges the last 30 seconds.
	maxHarm = 50 * time.Second
	// maxShortage is how long a pool may lack droplets. It allows for a failed boot and a backoff, and is shorter than a canary's deadline.
	maxShortage = 50 * time.Second
	// maxIdle is how long a pool at zero may keep a droplet. One that boots stays for the minute that is billed anyway.
	maxIdle = 70 * time.Second
	// maxSettling allows for the judge's longest doubt, a canary, two deadlines and the drains.
	maxSettling = 5 * time.Minute
)

// checkService checks rules 10 and 12 by what clients and queues have got in the last tick.
func (s *site) checkService() {
	if s.isQueueDown {
		s.queueDownAt = s.now
	}

	isDown := s.pool("web").Desired > 0 && !slices.ContainsFunc(s.serving("web"), s.isWorking)
	s.downFor = extendWhile(isDown, s.downFor)

	s.harmedFor = extendWhile(s.isHarmed(), s.harmedFor)
	if s.harmedFor > maxHarm {
		s.violatef(10, "%s keeps failing requests beside droplets that work, while web is "+string(s.state("web")), releaseName(s.latest("web")))
	}

	s.checkExposure()

	s.aheadFor = extendWhile(s.hasWorkerAhead(), s.aheadFor)
	if s.aheadFor > maxShortage {
		s.violatef(3, "%v keep taking jobs, although web has paused their release", s.serving("jobs"))
	}

	for _, pool := range sitePools {
		s.recordEstablished(pool)
		history := s.pools[pool]
		history.idleFor = extendWhile(s.pool(pool).Desired == 0 && len(s.staying(pool)) > 0, history.idleFor)
		if history.idleFor == maxIdle {
			s.violatef(12, pool+" wants no droplet and keeps %v, while it is "+string(s.state(pool)), s.staying(pool))
		}

		history.shortFor = extendWhile(s.isShort(pool), history.shortFor)
		if history.shortFor == maxShortage {
			s.violatef(12, pool+" keeps serving with %d of %d droplets, while it is "+string(s.state(pool)),
				len(s.serving(pool)), s.pool(pool).Desired)
		}
	}
}

func extendWhile(holds bool, d time.Duration) time.Duration {
	if !holds {
		return 0
	}
	return d + siteTick
}

// isHarmed reports whether a droplet of the latest release fails its requests, while the stable release works.
func (s *site) isHarmed() bool {
	if s.isRollingBack("web") || s.unguarded[releaseName(s.latest("web"))] {
		return false
	}
	serving := s.serving("web")
	isFailing := func(in *instance) bool { return s.isLatest(in) && !s.isWorking(in) }
	isAlternative := func(in *instance) bool { return in.release == releaseName(s.stable("web")) && s.failures(in) == 0 }
	return slices.ContainsFunc(serving, isFailing) && slices.ContainsFunc(serving, isAlternative)
}

func (s *site) isAccountFull() bool {
	return s.accountLimit > 0 && (!s.hasRoomFor(1) || s.isWithin(2*siteSettings.RetryMax, s.refusedAt))
}

// isShort reports whether a pool lacks droplets that it could have.
func (s *site) isShort(pool string) bool {
	if s.isAccountFull() || s.crashes(pool, s.stable("web")) {
		return false
	}
	if pool == "jobs" && s.wakesWithCrash() {
		return false
	}
	return len(s.serving(pool)) < s.pool(pool).Desired-s.maxUnavailable(pool)
}

// wakesWithCrash reports whether the newest release that workers may start crashes, and they have no older droplet.
func (s *site) wakesWithCrash() bool {
	if s.newestPassed == nil || len(s.serving("jobs")) > 0 {
		return false
	}
	return s.crashes("jobs", s.newestPassed) && !s.pools["web"].rejected[releaseName(s.newestPassed)]
}

// isAtRest reports whether nothing changes until the next command or fault.
func (s *site) isAtRest() bool {
	if s.harmedFor > 0 && s.harmedFor <= maxHarm {
		return false
	}
	if s.exposedFor > 0 && s.exposedFor <= maxExposure {
		return false
	}
	if s.aheadFor > 0 && s.aheadFor <= maxShortage {
		return false
	}
	return s.isPoolAtRest("web") && s.isPoolAtRest("jobs")
}

func (s *site) isPoolAtRest(pool string) bool {
	if short := s.pools[pool].shortFor; short > 0 && short < maxShortage {
		return false
	}
	if idle := s.pools[pool].idleFor; idle > 0 && idle < maxIdle {
		return false
	}

	p := s.pool(pool)
	isOnTrial := func(in *instance) bool { return s.record(in).IsOnTrial }
	hasTrial := release.HasTrial(s.st, p) && slices.ContainsFunc(s.staying(pool), isOnTrial)
	if !s.state(pool).HasEnded() || hasTrial {
		return s.saysWhatItAwaits(p)
	}
	return len(s.serving(pool)) <= p.Desired
}

// saysWhatItAwaits reports whether a rollout cannot continue, and an operator can see why.
func (s *site) saysWhatItAwaits(p *inventory.Pool) bool {
	switch state := s.state(p.Name); {
	case state.NeedsOperator(), release.HoldOf(s.st, p).NeedsOperator():
		return true
	case state == release.PriorOutage:
		return s.crashes(p.Name, s.stable(p.Name))
	case state == release.Held, release.AwaitsSource(s.st, p):
		return s.saysWhatItAwaits(s.pool("web"))
	case state == release.Progressing && release.AwaitedLinkedPool(s.st, p, s.rollout(p.Name)) != nil:
		return s.saysWhatItAwaits(s.pool("jobs"))
	}

	lacksRoom := s.isAccountFull()
	if s.maxUnavailable(p.Name) > 0 { // it makes its own room, but never removes the last web droplet
		isReplaced := countInstances(s.serving(p.Name), s.isLatest) == len(s.staying(p.Name))
		lacksRoom = (lacksRoom && isReplaced) || s.isWarnedOfNoSurge(p)
	}
	cannotStart := s.crashes(p.Name, s.stable(p.Name)) || s.crashes(p.Name, s.stable("web")) // workers wake with the release of web
	isReported := slices.ContainsFunc(s.decision.Conditions, func(c inventory.Condition) bool { return c.Pool == p.Name })
	isOverdue := !s.isWithin(siteDeadline, s.rollout(p.Name).Since)
	return (lacksRoom || cannotStart) && isReported && isOverdue
}

// runUntilRest checks rule 7: without further actions, each rollout ends or says what it waits for. It reports whether that took any time.
func (s *site) runUntilRest() bool {
	start := s.now
	for !s.isAtRest() {
		if !s.isWithin(maxSettling, start) {
			s.violatef(7, "web is still "+string(s.state("web"))+" with %v, and jobs "+string(s.state("jobs"))+" with %v",
				s.staying("web"), s.staying("jobs"))
			break
		}
		s.pass(siteTick)
	}
	s.checkGuard()
	return s.now.After(start)
}

// checkGuard checks rule 12 for a site at rest. No record is lost here, so a request or a rollout accounts for all surplus.
func (s *site) checkGuard() {
	for _, c := range s.decision.Conditions {
		if c.Type == condition.FleetHeld && len(c.Names) > 0 { // the names are for `doproxy confirm`
			s.violatef(12, "the scale-in guard holds %v", c.Names)
		}
	}
}

// hasWorkerAhead reports whether a worker of a paused release takes jobs that old workers could take, although web runs none of it.
func (s *site) hasWorkerAhead() bool {
	if s.state("web") != release.Paused || s.pool("web").Desired == 0 {
		return false
	}
	if slices.ContainsFunc(s.staying("web"), s.isLatest) {
		return false
	}
	ahead := countInstances(s.serving("jobs"), s.isLatest)
	return ahead > 0 && len(s.serving("jobs"))-ahead >= s.pool("jobs").Desired
}

// repair checks that no sequence leads to a dead end: once the faults end, a release that works reaches both pools.
func (s *site) repair() {
	s.logf("== the faults end")
	if s.isDatabaseDown || s.isQueueDown {
		s.faultChangedAt = s.now
	}
	s.siteFaults = siteFaults{brokenImages: s.brokenImages, flapsUntil: s.flapsUntil}
	s.accountLimit = 0
	s.drainTime = 0
	s.isQuiet = false
	if s.maxUnavailable("web") > 0 {
		s.setSurge(nil, nil)
	}
	for _, pool := range sitePools {
		s.scale(pool, max(1, s.pool(pool).Desired))
	}
	s.pass(siteTick)

	s.act("deploy")
	fix := releaseName(s.latest("web"))
	if s.state("web") == release.Paused {
		s.resume("web")
	}
	s.runUntilRest()

	for _, pool := range sitePools {
		fixed := countInstances(s.serving(pool), func(in *instance) bool { return in.release == fix })
		if s.state(pool) != release.Complete || fixed != s.pool(pool).Desired {
			s.violatef(7, "after a fix, "+pool+" ends as "+string(s.state(pool))+" with %v", s.serving(pool))
		}
	}
}
