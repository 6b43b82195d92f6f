package releases_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// beginOutage deploys v2, and gives both releases a flaw eight seconds after it has begun to serve.
func (s site) beginOutage(flaw dosim.Behaviour, flags ...string) {
	s.t.Helper()
	s.expect(0, "deploy shop shop:v2 --no-wait "+strings.Join(flags, " "))
	s.awaitNewServing()
	time.Sleep(8 * time.Second)
	s.scriptBoth(flaw)
}

func (s site) awaitNewServing() {
	s.t.Helper()
	for end := time.Now().Add(3 * time.Minute); !slices.Contains(s.serving(), "v2"); time.Sleep(time.Second) {
		if time.Now().After(end) {
			s.t.Fatalf("got %v in service, want v2 too", s.serving())
		}
	}
}

func (s site) scriptBoth(b dosim.Behaviour) {
	s.t.Helper()
	s.script("shop", "v1", b)
	s.script("shop", "v2", b)
}

// wantStopSoon waits until no container of v2 runs, which must take much less than healthy_deadline.
func (s site) wantStopSoon() {
	s.t.Helper()
	for end := time.Now().Add(2 * time.Minute); slices.Contains(s.running("shop"), "v2"); time.Sleep(time.Second) {
		if time.Now().After(end) {
			s.t.Fatalf("got %v running, want v2 stopped", s.running("shop"))
		}
	}
}

func (s site) wantNoReturn() {
	s.t.Helper()
	if got := timeWith("v2", 3*time.Minute, func() []string { return s.running("shop") }); got > 0 {
		s.t.Errorf("v2 ran again for %s, want it to stay stopped", got)
	}
	s.wantList("serving", s.serving(), "v1", "v1")
}

func TestReleaseThatCausesASharedOutageIsStopped(t *testing.T) {
	for name, tc := range map[string]struct {
		pools string
		flaw  dosim.Behaviour
		exit  int
	}{
		"requests fail":      {shop("min: 2"), failsAll, 5},
		"health checks fail": {shop("min: 2"), dosim.Behaviour{Unhealthy: true}, 4},
		"canary":             {shop(withCanary), failsAll, 5},
		"linked worker":      {shop("min: 2") + jobs("min: 1"), failsAll, 5},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tc.pools, func(s site) {
				defer s.startVisitors(5)()
				s.beginOutage(tc.flaw)
				s.wantStopSoon()
				s.scriptBoth(works)

				s.wantSentence(s.expect(tc.exit, "rollout status shop --follow"), "ended when the new droplets were stopped")
				s.wantNoReturn()
			})
		})
	}
}

func TestNewLeaderJudgesTheStopOfAnOutage(t *testing.T) {
	for name, isCause := range map[string]bool{"the release is the cause": true, "the outage continues": false} {
		t.Run(name, func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: 3}, shop("min: 2"), func(s site) {
				defer s.startRequests("shop")()
				s.beginOutage(failsAll)
				s.wantStopSoon()
				if isCause {
					s.scriptBoth(works)
					s.replaceLeader()
					s.wantNoReturn()
					return
				}

				s.replaceLeader()
				time.Sleep(3 * time.Minute)
				s.scriptBoth(works)
				s.wantServingSoon("v2", "v2")
			})
		})
	}
}

// addDropletIDs adds the existing droplets of the pool shop to a set.
func (s site) addDropletIDs(seen map[int]bool) {
	for _, d := range s.ExistingDroplets() {
		if slices.Contains(d.Tags, "is-shop") {
			seen[d.ID] = true
		}
	}
}

func TestGoodReleaseOutlastsAnUnrelatedOutage(t *testing.T) {
	for name, tc := range map[string]struct {
		keys    string
		flaw    dosim.Behaviour
		length  time.Duration
		old     dosim.Behaviour // afterwards
		created int
	}{
		"it ends before the stop":   {"min: 2", failsAll, 40 * time.Second, works, 4},
		"it ends as they boot":      {"min: 2", failsAll, 2 * time.Minute, works, 6},
		"it ends once they serve":   {"min: 2", failsAll, 5 * time.Minute, works, 6},
		"only the new ones recover": {"min: 2", failsAll, 4 * time.Minute, failsAll, 6},
		"health checks fail":        {"min: 2", dosim.Behaviour{Unhealthy: true}, 4 * time.Minute, works, 6},
		"canary":                    {withCanary, failsAll, 3 * time.Minute, works, 5},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop(tc.keys), func(s site) {
				defer s.startVisitors(5)()
				seen := map[int]bool{}
				s.beginOutage(tc.flaw)
				for range tc.length / time.Second {
					s.addDropletIDs(seen)
					time.Sleep(time.Second)
				}
				s.script("shop", "v1", tc.old)
				s.script("shop", "v2", works)

				s.expect(0, "rollout status shop --follow --timeout 30m")
				s.wantList("serving", s.serving(), "v2", "v2")
				if s.addDropletIDs(seen); len(seen) > tc.created {
					s.t.Errorf("got %d droplets in all, want at most %d", len(seen), tc.created)
				}
			})
		})
	}
}

func TestNewDropletsAreStoppedOnlyOnce(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startVisitors(5)()
		s.beginOutage(failsAll)
		s.wantStopSoon()
		s.awaitNewServing()
		s.scriptBoth(works)
		time.Sleep(15 * time.Second)
		s.scriptBoth(failsAll)

		const period = 3 * time.Minute
		if got := timeWith("v2", period, s.serving); got != period {
			s.t.Errorf("v2 served for %s of a second outage, want %s", got, period)
		}
	})
}

func TestOutageStopsNoDropletWithoutCause(t *testing.T) {
	for name, begin := range map[string]func(s site, stopClients func()){
		"no client shows it": func(s site, stopClients func()) {
			s.beginOutage(failsAll)
			time.Sleep(20 * time.Second)
			stopClients()
		},
		"the pool is paused": func(s site, _ func()) {
			s.beginOutage(failsAll)
			time.Sleep(20 * time.Second)
			s.expect(0, "pause shop")
		},
		"the guard is skipped": func(s site, _ func()) { s.beginOutage(dosim.Behaviour{Unhealthy: true}, "--skip-guard") },
		"it begins late": func(s site, _ func()) {
			s.beginOutage(works)
			time.Sleep(3 * time.Minute)
			s.scriptBoth(failsAll)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2, rollout: {min_healthy_time: 5m}"), func(s site) {
				stop := s.startRequests("shop")
				defer stop()
				begin(s, stop)

				const period = 2 * time.Minute
				if got := timeWith("v2", period, func() []string { return s.running("shop") }); got != period {
					s.t.Errorf("v2 ran for %s, want %s", got, period)
				}
			})
		})
	}
}

func TestPageOfASharedOutageNamesRollback(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startVisitors(5)()
		p := s.startPager(pagerDuty)
		s.beginOutage(failsAll)

		if page, commands := s.awaitPage(p); !slices.Contains(commands, "rollback shop") {
			s.t.Errorf("got the page %s, want `doproxy rollback shop` in its fix", page)
		}
	})
}
