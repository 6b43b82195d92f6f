package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// siteHistory is what the checks remember. It comes from the commands and from what droplets did, never from the judge.
type siteHistory struct {
	pools map[string]*poolHistory

	migrated  map[string]bool // images whose release command succeeded or was skipped
	passed    map[string]bool // releases that have passed a health check in web
	exempt    map[string]bool // releases that web had while it was at zero, and so could not try
	unguarded map[string]bool // releases that were deployed with --skip-guard
	// brokenAndBlamed are releases whose rollout failed for their requests. One that broke in service may still be the stable one.
	brokenAndBlamed map[string]bool

	newestPassed *inventory.Container // the last one that was added to passed, or nil

	actions         int
	brokenPurchases int
	scaledInSurge   int  // how many new web droplets must outlast the scale-in of this action
	workedAtBegin   bool // the site worked when web's rollout began or resumed
	faultChangedAt  time.Time
	queueDownAt     time.Time // when the queue was last down
	refusedAt       time.Time // when the account last had no room

	downFor    time.Duration // no web droplet has worked
	harmedFor  time.Duration // a new droplet has failed its requests, beside old ones that work
	exposedFor time.Duration // a rejected droplet has failed requests that other droplets would have served
	aheadFor   time.Duration // a spare worker has run a release that web has paused
}

type poolHistory struct {
	// established are the releases that have replaced their predecessors in service, oldest first.
	established []*inventory.Container
	// completed is the release of the last rollout that completed.
	completed string
	// rejected are the releases that failed or were rolled back, and were not deployed again since.
	rejected map[string]bool
	shrunkAt time.Time
	idleFor  time.Duration // it has wanted no droplet, and has had one
	shortFor time.Duration // it has had too few droplets in service, for no outside reason
}

func newSiteHistory() siteHistory {
	return siteHistory{
		pools:    map[string]*poolHistory{"web": {rejected: map[string]bool{}}, "jobs": {rejected: map[string]bool{}}},
		migrated: map[string]bool{}, passed: map[string]bool{}, exempt: map[string]bool{}, unguarded: map[string]bool{},
		brokenAndBlamed: map[string]bool{},
	}
}

// stable returns the newest established release that was not rejected, or an empty container.
func (s *site) stable(pool string) *inventory.Container {
	history := s.pools[pool]
	for _, c := range slices.Backward(history.established) {
		if !history.rejected[releaseName(c)] {
			return c
		}
	}
	return new(inventory.Container)
}

// precedesCrash reports whether a droplet has the release that was established just before one that crashed during its rollout.
func (s *site) precedesCrash(in *instance) bool {
	history := s.pools[in.Pool]
	last := len(history.established) - 1
	if last < 1 || releaseName(history.established[last-1]) != in.release {
		return false
	}
	successor := history.established[last]
	isRecovering := in.Pool == "jobs" && s.isWithin(siteHealthyTime, s.queueDownAt)
	hasCrashed := s.crashes(in.Pool, successor) || isRecovering
	return hasCrashed && releaseName(successor) != history.completed
}

func (s *site) isRejected(in *instance) bool {
	return s.pools[in.Pool].rejected[in.release] || s.pools["web"].rejected[in.release]
}

func (s *site) isLatest(in *instance) bool { return in.release == releaseName(s.latest(in.Pool)) }

func (s *site) hasServedLongEnough(in *instance) bool {
	return in.isUp() && !s.isWithin(siteHealthyTime, in.upSince)
}

// mayRunInJobs reports whether web has done what it can to try a release.
func (s *site) mayRunInJobs(release string) bool { return s.passed[release] || s.exempt[release] }

// recordAttempt records that an operator or the leader has asked for a pool's latest release.
func (s *site) recordAttempt(pool string) {
	delete(s.pools[pool].rejected, releaseName(s.latest(pool)))
	if pool == "web" {
		delete(s.brokenAndBlamed, releaseName(s.latest(pool)))
		s.workedAtBegin = s.downFor == 0 && !s.isDatabaseDown
		s.harmedFor = 0
	}
}

// recordEstablished records a pool's latest release once no other is left in service.
func (s *site) recordEstablished(pool string) {
	if s.pool(pool).Desired == 0 { // the others have left without being replaced
		return
	}
	staying := s.staying(pool)
	if len(staying) == 0 || countInstances(staying, s.isLatest) < len(staying) {
		return
	}
	history := s.pools[pool]
	isProven := slices.ContainsFunc(staying, s.hasServedLongEnough) || s.state(pool).HasEnded()
	if isProven && s.stable(pool) != s.latest(pool) {
		history.established = append(history.established, s.latest(pool))
	}
}

// recordReturn records that the latest release has not replaced its predecessor after all, if a droplet of that is needed again.
func (s *site) recordReturn(in *instance) {
	if s.isLatest(in) || release.IsRollback(s.st, s.rollout(in.Pool)) {
		return
	}
	history := s.pools[in.Pool]
	history.established = slices.DeleteFunc(history.established, func(c *inventory.Container) bool { return c == s.latest(in.Pool) })
}

// violation is a breach of a rule of docs/designs/0014-releases.md.
type violation struct {
	kind    string // the same for all that one check finds
	message string
}

// violatef records the first violation of each kind. The sequence continues, so that one fault does not hide another.
func (s *site) violatef(rule int, format string, args ...any) {
	if slices.ContainsFunc(s.violations, func(v violation) bool { return v.kind == format }) {
		return
	}
	message := fmt.Sprintf("rule %d: %s", rule, fmt.Sprintf(format, args...))
	s.violations = append(s.violations, violation{kind: format, message: message})
	s.logf("!! %s", message)
}
