package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// actionTime passes after each action. A deploy takes two to three of them, so later actions meet it in each of its states.
const actionTime = 8 * time.Second

// siteActions are the commands and faults, by name. Each reports false if it does not apply.
var siteActions = map[string]func(*site) bool{
	"deploy":               func(s *site) bool { return s.deploy(imageWorks) },
	"deploy-slow":          func(s *site) bool { return s.deploy(imageIsSlow) },
	"deploy-failing":       func(s *site) bool { return s.deploy(imageFailsRequests) },
	"deploy-half-failing":  func(s *site) bool { return s.deploy(imageFailsHalf) },
	"deploy-web-crash":     func(s *site) bool { return s.deploy(imageCrashesInWeb) },
	"deploy-jobs-crash":    func(s *site) bool { return s.deploy(imageCrashesInJobs) },
	"deploy-bad-migration": func(s *site) bool { return s.deploy(imageFailsMigration) },
	"deploy-unguarded":     (*site).deployUnguarded,
	"redeploy":             (*site).redeploy,
	"secret":               (*site).setSecret,
	"rollback":             (*site).undo,
	"restart":              (*site).restart,
	"pause-or-resume":      (*site).pauseOrResume,
	"promote":              (*site).promote,
	"no-surge":             (*site).replaceInPlace,

	"web=0":  func(s *site) bool { return s.scale("web", 0) },
	"web=1":  func(s *site) bool { return s.scale("web", 1) },
	"web=2":  func(s *site) bool { return s.scale("web", 2) },
	"web=3":  func(s *site) bool { return s.scale("web", 3) },
	"web=4":  func(s *site) bool { return s.scale("web", 4) },
	"web=5":  func(s *site) bool { return s.scale("web", 5) },
	"web=8":  func(s *site) bool { return s.scale("web", 8) },
	"jobs=0": func(s *site) bool { return s.scale("jobs", 0) },
	"jobs=2": func(s *site) bool { return s.scale("jobs", 2) },

	"database":   func(s *site) bool { return s.toggle(&s.isDatabaseDown) },
	"queue":      func(s *site) bool { return s.toggle(&s.isQueueDown) },
	"flap":       (*site).flap,
	"break":      (*site).breakLatest,
	"age":        (*site).age,
	"age-broken": (*site).ageWithBrokenBuild,

	"wait":   func(s *site) bool { return !s.isAtRest() },
	"settle": (*site).runUntilRest,

	"wait-for-boot":  (*site).waitForBoot,
	"until-rejected": (*site).waitForRejection,
}

// act performs an action, and lets time pass if it applies.
func (s *site) act(name string) bool {
	s.logf("== %s", name)
	s.actions++
	s.scaledInSurge = 0
	if !siteActions[name](s) {
		return false
	}
	s.lead()
	s.checkScaleIn()
	s.pass(actionTime)
	return true
}

func (s *site) begin(in release.Intent) bool {
	s.commit(release.Begin(s.st, in, s.now))
	return true
}

func (s *site) withContainer(c inventory.Container) *inventory.Pool {
	next := *s.pool("web")
	next.Template.Container = &c
	next.ClearFailures()
	return &next
}

func (s *site) withNewImage(behavior string) *inventory.Pool {
	s.releases++
	c := *s.latest("web")
	c.Image = fmt.Sprintf("%s:%d", behavior, s.releases)
	c.Digest = c.Image
	return s.withContainer(c)
}

func (s *site) deploy(behavior string) bool {
	return s.begin(release.Intent{Kind: release.Deploy, Pool: s.withNewImage(behavior)})
}

// deployUnguarded deploys a release that fails its requests, with --skip-guard.
func (s *site) deployUnguarded() bool {
	next := s.withNewImage(imageFailsRequests)
	s.unguarded[releaseName(next.Template.Container)] = true
	return s.begin(release.Intent{Kind: release.Deploy, Pool: next, SkipsGuard: true})
}

// redeploy deploys the release before the latest one again, as a pipeline that is retried does.
func (s *site) redeploy() bool {
	previous := s.st.Generation("web", s.rollout("web").Generation-1)
	if previous == nil || release.Same(previous.Template.Container, s.latest("web")) {
		return false
	}
	delete(s.unguarded, releaseName(previous.Template.Container))
	return s.begin(release.Intent{Kind: release.Deploy, Pool: s.withContainer(*previous.Template.Container)})
}

// setSecret applies to the image that serves if the latest one has failed, as the API does.
func (s *site) setSecret() bool {
	c := *s.latest("web")
	if survivor := release.Survivor(s.st, s.pool("web")); survivor != nil {
		c = *survivor.Template.Container
	}
	s.releases++
	c.Secrets = map[string]string{"KEY": fmt.Sprintf("+secret:%d", s.releases)}
	return s.begin(release.Intent{Kind: release.SetSecrets, Pool: s.withContainer(c)})
}

func (s *site) undo() bool {
	target := release.LastGood(s.st, s.rollout("web"))
	if target == nil || release.IsRollback(s.st, s.rollout("web")) {
		return false
	}
	if target.Template.Equals(&s.pool("web").Template) {
		return false
	}
	if c := target.Template.Container; !s.passed[releaseName(c)] {
		s.violatef(4, "%s is the target of a rollback, and never served", releaseName(c))
	}
	needsSecrets := release.UndoesOnlySecrets(s.pool("web"), target) // the API rejects it otherwise
	return s.begin(release.Intent{Kind: release.Undo, Pool: s.pool("web"), Target: target, WithSecrets: needsSecrets})
}

func (s *site) restart() bool {
	if s.state("web").NeedsOperator() {
		return false
	}
	return s.begin(release.Intent{Kind: release.Restart, Pool: s.pool("web")})
}

func (s *site) pauseOrResume() bool {
	for _, pool := range sitePools {
		if s.state(pool).NeedsOperator() || release.AreReplacementsStopped(s.rollout(pool)) {
			s.resume(pool)
			return true
		}
	}
	paused := release.Pause(s.rollout("web"), "", s.now)
	s.commit(release.Writes{Rollout: paused})
	return paused != nil
}

// resume also skips a release command that has failed.
func (s *site) resume(pool string) {
	p := *s.pool(pool)
	p.ClearFailures()
	if run := p.CurrentRelease(); run.State.NeedsOperator() {
		p.SetRelease(inventory.Release{ID: run.ID, State: inventory.ReleaseSkipped, Since: s.now})
		s.migrated[s.latest(pool).Image] = true
	}
	s.recordAttempt(pool)
	s.commit(release.Writes{Pool: &p, Rollout: release.Resume(s.st, s.pool(pool), s.now)})
}

func (s *site) promote() bool {
	promoted := release.Promote(s.rollout("web"), s.now)
	s.commit(release.Writes{Rollout: promoted})
	return promoted != nil
}

// replaceInPlace applies the manual's remedy for a full account.
func (s *site) replaceInPlace() bool {
	if s.maxUnavailable("web") > 0 {
		return false
	}
	s.setSurge(&inventory.Amount{}, &inventory.Amount{N: 2})
	return true
}

func (s *site) setSurge(maxSurge, maxUnavailable *inventory.Amount) {
	for _, pool := range sitePools {
		p := *s.pool(pool)
		p.Rollout = new(*p.Rollout)
		p.Rollout.MaxSurge = maxSurge
		p.Rollout.MaxUnavailable = maxUnavailable
		p.ClearFailures()
		s.begin(release.Intent{Kind: release.Apply, Pool: &p})
	}
}

func (s *site) maxUnavailable(pool string) int {
	if amount := s.pool(pool).Rollout.MaxUnavailable; amount != nil {
		return amount.N
	}
	return 0
}

func (s *site) scale(pool string, size int) bool {
	p := *s.pool(pool)
	if p.Desired == size {
		return false
	}
	if size < p.Desired {
		s.pools[pool].shrunkAt = s.now
	}
	if pool == "web" && size < p.Desired {
		s.scaledInSurge = s.usefulSurge(size)
	}
	p.Desired = size
	scalein.Allow(&p, s.st.PoolDroplets(pool))
	s.commit(release.Writes{Pool: &p})
	return true
}

// toggle begins or ends an outage.
func (s *site) toggle(isDown *bool) bool {
	*isDown = !*isDown
	s.faultChangedAt = s.now
	return true
}

// flap makes the new web droplets fail their health checks for a moment.
func (s *site) flap() bool {
	if state := s.state("web"); state != release.Progressing && state != release.Canary {
		return false
	}
	s.flapsUntil = s.now.Add(3 * siteTick)
	return true
}

// breakLatest makes the latest image fail every request from now on, although it passes its health check.
func (s *site) breakLatest() bool {
	c := s.latest("web")
	if s.imageFailures(c) == 100 {
		return false
	}
	s.brokenImages = append(s.brokenImages, c.Image)
	s.faultChangedAt = s.now
	return true
}

// age makes the serving web droplets older than max_age.
func (s *site) age() bool {
	young := slices.DeleteFunc(s.serving("web"), func(in *instance) bool { return in.Created.Before(noon) })
	for _, in := range young {
		in.Created = in.Created.Add(-2 * time.Hour)
		s.editDroplet(in.Name, func(d *inventory.Droplet) { d.Created = in.Created })
	}
	return len(young) > 0
}

func (s *site) ageWithBrokenBuild() bool {
	if s.isBuildBroken {
		return false
	}
	s.isBuildBroken = true
	return s.age()
}
