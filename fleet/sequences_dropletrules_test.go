package fleet

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// checkPhase checks a droplet that leaves or returns.
func (s *site) checkPhase(in *instance, from inventory.Phase) {
	d := s.record(in)
	if d.Phase == from {
		return
	}
	s.logf("%s is %s (kept: %t) %s", in, d.Phase, d.IsKept(), d.Reason)

	switch {
	case from.Leaving() && !d.Phase.Leaving():
		s.recordReturn(in)
		s.checkReturn(in)
		s.checkRetry(in)
	case from == inventory.Serving && s.isWorking(in):
		s.checkRemoval(in)
		s.checkAvailability(in)
		s.checkReplacement(in)
	}
}

// checkReturn checks rule 5 for a droplet that is restored.
func (s *site) checkReturn(in *instance) {
	if !in.hasBrokenBuild {
		return
	}
	for _, other := range s.instances {
		isAlternative := other.Pool == in.Pool && other.release == in.release && !other.hasBrokenBuild
		if isAlternative && s.record(other).IsKept() {
			s.violatef(5, "%s never worked, and is restored instead of %s", in, other)
		}
	}
}

// checkRemoval checks rule 5 for a working droplet that leaves.
func (s *site) checkRemoval(in *instance) {
	if s.isRejected(in) {
		return
	}
	for _, other := range s.staying(in.Pool) {
		if s.isRejected(other) {
			s.violatef(5, "%s works and is removed, and the rejected %s stays", in, other)
		}
	}
}

// checkAvailability checks rule 12 for a working droplet that leaves, also in a rollback.
func (s *site) checkAvailability(in *instance) {
	if s.isExposing(in) { // by rule 14, it is no capacity
		return
	}
	size := s.pool(in.Pool).Desired
	if s.accountLimit > 0 { // droplets that cannot be created do not count
		size = min(size, countInstances(s.instances, func(other *instance) bool { return other.Pool == in.Pool }))
	}
	if left := len(s.serving(in.Pool)); left < size-s.maxUnavailable(in.Pool) {
		s.violatef(12, "%s works and is removed, which leaves %d of %d in service", in, left, size)
	}
}

// checkReplacement checks rules 1 and 3 for a working droplet that leaves for newer ones.
func (s *site) checkReplacement(in *instance) {
	isChosen := s.isRollingBack(in.Pool) || s.maxUnavailable(in.Pool) > 0 || s.unguarded[releaseName(s.latest(in.Pool))]
	if isChosen || s.isRejected(in) {
		return
	}

	successors := s.serving(in.Pool)
	if s.pool(in.Pool).Desired > 0 && !slices.ContainsFunc(successors, s.isWorking) && !s.isWithin(actionTime, s.faultChangedAt) {
		s.violatef(1, "%s is the last droplet that works, and is removed", in)
	}

	if s.brokenAndBlamed[in.release] { // by rule 5, its workers do not wait for a proof
		return
	}
	if s.isUnproven(in) || in.recoveries > 1 { // it is no better than its successors, or healing replaces it
		return
	}
	successors = slices.DeleteFunc(successors, func(other *instance) bool { return other.ID < in.ID })
	if spare := len(s.serving(in.Pool)) - s.pool(in.Pool).Desired; countInstances(successors, s.isUnproven) > max(0, spare) {
		s.violatef(1, "%s works, and leaves for %v, which fail or have not served long enough", in, successors)
	}
	if in.Pool == "jobs" {
		s.checkWorkerReplacement(in, successors)
	}
}

// isUnproven reports whether a leader could know that a droplet is no substitute for a working one.
func (s *site) isUnproven(in *instance) bool {
	if s.isWithin(actionTime, s.faultChangedAt) { // the evidence is from before
		return false
	}
	isScaledIn := s.isWithin(actionTime, s.pools[in.Pool].shrunkAt)
	isGrowth := s.record(in).Replaces == ""
	g := s.st.Generation(in.Pool, s.record(in).Generation)
	isOfRollback := g != nil && g.Restored != 0
	needsNoProof := isScaledIn || isGrowth || isOfRollback
	if needsNoProof && in.release == releaseName(s.stable(in.Pool)) {
		return !s.isWorking(in)
	}
	return !s.isWorking(in) || !s.hasServedLongEnough(in)
}

func (s *site) checkWorkerReplacement(in *instance, successors []*instance) {
	couldCompare := s.workedAtBegin && !s.isDatabaseDown && s.imageFailures(in.container) == 0
	var untried, worse []*instance
	for _, next := range successors {
		isFailing := behaves(next.container, imageFailsRequests) && !s.exempt[next.release]
		switch {
		case !s.mayRunInJobs(next.release):
			untried = append(untried, next)
		case isFailing && couldCompare:
			worse = append(worse, next)
		}
	}

	if others := len(s.serving("jobs")) - len(untried) - len(worse); others >= s.pool("jobs").Desired {
		return
	}
	if len(untried) > 0 {
		s.violatef(3, "%s stops for %v, which web has not served", in, untried)
	}
	if len(worse) > 0 {
		s.violatef(3, "%s stops for %v, which fails in web", in, worse)
	}
}

// checkPurchase checks rules 2, 6, 9 and 12 for a droplet that was just created.
func (s *site) checkPurchase(in *instance) {
	size := s.pool(in.Pool).Desired
	staying := len(s.staying(in.Pool))
	r := s.rollout(in.Pool)
	mayBuy := !release.IsInOutage(r) || (!r.Outage.StopsNew && !r.Outage.Stopped.IsZero()) // stopped droplets return
	if !mayBuy && staying > size && s.isLatest(in) {
		s.violatef(2, "%s is bought as a replacement during an outage", in)
	}
	if staying > 2*size {
		s.violatef(12, "%s is bought as droplet %d of a pool of %d", in, staying, size)
	}

	if in.hasBrokenBuild {
		s.brokenPurchases++
		if s.brokenPurchases > s.actions*size { // each action may allow one more round
			s.violatef(6, "%d broken replacements were bought", s.brokenPurchases)
		}
	}
	if !s.isLatest(in) {
		s.checkFallback(in)
	}
}

// checkFallback checks rule 9 for a new droplet of an earlier release.
func (s *site) checkFallback(in *instance) {
	stable := releaseName(s.stable(in.Pool))
	source := releaseName(s.stable("web"))
	if in.release == source || s.exempt[in.release] {
		return
	}
	isNewer := !slices.ContainsFunc(s.pools["web"].established, func(c *inventory.Container) bool { return releaseName(c) == in.release })
	isAllowed := s.passed[in.release] && !s.pools["web"].rejected[in.release]
	if in.Pool == "jobs" && isNewer && isAllowed { // web has migrated for it, and was given another before it finished
		return
	}
	if s.precedesCrash(in) { // see "Where the plain rules do harm"
		return
	}
	if in.release != stable {
		s.violatef(9, "%s is bought, although %s is the stable release", in, stable)
		return
	}

	wakes := !slices.ContainsFunc(s.staying(in.Pool), func(other *instance) bool { return other.Created.Before(s.now) })
	hasFailedHere := s.crashes(in.Pool, s.stable("web")) || s.pools[in.Pool].rejected[source]
	if wakes && !hasFailedHere {
		s.violatef(9, "%s wakes its pool, although web serves %s", in, source)
	}
}

// checkStart checks rule 13 for a container that starts.
func (s *site) checkStart(in *instance) {
	if !s.migrated[in.container.Image] {
		s.violatef(13, "%s starts before its migration", in)
	}
	if in.Pool == "jobs" && !s.mayRunInJobs(in.release) {
		s.violatef(13, "%s takes jobs before a web droplet has passed a health check with that release", in)
	}
}
