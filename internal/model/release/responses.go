package release

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
)

// comparison is how one kind of request fares on the new droplets.
type comparison int

const (
	harmless comparison = iota // they succeed, fail as they did before the rollout, or have nothing to be compared with
	suspect                    // they have begun to fail, and it is too early to say more
	worse                      // they fail where those to the old droplets succeed
	shared                     // they fail on the old droplets too, which is new
)

// responses are the outcomes of one kind of request, on the new droplets and on the old ones.
type responses struct {
	latest, old verdict.Window

	broken     verdict.Threshold // for the new droplets
	minOld     int64             // how many requests to the old droplets a comparison takes
	minSuspect int64             // how many failures postpone a verdict
}

// compare judges the requests since the new droplets began to fail. The old ones' earlier successes are not enough to blame them,
// because a database outage may have begun since.
func (r responses) compare(now time.Time, errorsBefore float64, hasBaseline bool) comparison {
	streak := r.streak()
	if len(streak) == 0 {
		return harmless
	}
	began := streak[0].Time
	result := r.broken.Judge(r.latest, now)
	recentOld := r.old.Since(began)
	isBroken := result.Verdict == verdict.Bad
	isComparable := isBroken && recentOld.Requests >= r.minOld

	// Old droplets that had errors before still count as working, while they fail as they did and the new ones fail far more.
	isFailing := func(old verdict.Counts) bool {
		isBetter := isSimilar(errorsBefore, old) && !isSimilar(old.Ratio(), result.Counts)
		return old.Ratio() >= working.Ratio && !isBetter
	}
	isOldFailing := isFailing(recentOld)
	isAsBefore := isOldFailing && isSimilar(errorsBefore, streak.Since(began))

	switch {
	case isBroken && !hasBaseline:
		return harmless
	case isComparable && !isOldFailing && !isFailing(r.old.Since(result.Start)):
		return worse
	case isAsBefore && r.haveOldRecovered():
		return suspect
	case isAsBefore:
		return harmless
	case isComparable && isOldFailing:
		return shared
	case now.Sub(began) < maxSuspicion && streak.Since(began).Failures >= r.minSuspect:
		return suspect
	}
	return harmless
}

// haveOldRecovered reports whether the old droplets' last requests succeeded.
func (r responses) haveOldRecovered() bool {
	return len(r.old) > 0 && r.old[len(r.old)-1].Ratio() < working.Ratio
}

// isSimilar reports whether the share of failures has at most doubled, and has risen by at most maxSimilarRise.
func isSimilar(before float64, now verdict.Counts) bool {
	return now.Ratio() <= min(2*before, before+maxSimilarRise)
}

// streak returns the new droplets' last intervals, as far back as all of them fail.
func (r responses) streak() verdict.Window {
	first := len(r.latest)
	for first > 0 && r.latest[first-1].Ratio() >= broken.Ratio {
		first--
	}
	return r.latest[first:]
}

// describe returns the numbers by which the new droplets were judged.
func (r responses) describe(now time.Time) string {
	return r.describeSince(r.broken.Judge(r.latest, now).Start)
}

func (r responses) describeSince(start time.Time) string {
	old := r.old.Since(start)
	return fmt.Sprintf("%s on the new droplets, and %d of %d on the old ones", r.latest.Since(start), old.Failures, old.Requests)
}
