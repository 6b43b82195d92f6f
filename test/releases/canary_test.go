package releases_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

//test:tier core
func TestFixIsNotRolledBackForBeingSlowerThanErrors(t *testing.T) {
	run(t, shop(withCanary), func(s site) {
		s.script("shop", "v1", failsAll)
		s.script("shop", "v2", dosim.Behaviour{Slow: dosim.Duration(20 * time.Millisecond)})
		defer s.StartClients("shop").Stop()
		time.Sleep(time.Minute)

		s.expect(0, "deploy shop shop:v2")
		time.Sleep(10 * time.Second)
		s.wantList("serving", s.serving(), "v2", "v2")
		s.wantGoodResponses()
	})
}

func TestInconclusiveCanaryLeavesWhenItFails(t *testing.T) {
	run(t, shop(withBriefCanary), func(s site) {
		s.deployInconclusive()

		s.script("shop", "v2", failsAll)
		defer s.StartClients("shop").Stop()
		time.Sleep(time.Minute)
		s.wantList("serving", s.serving(), "v1", "v1")
		s.wantGoodResponses()
	})
}

func TestSkipGuardSkipsCanaryAnalysis(t *testing.T) {
	run(t, shop(withCanary), func(s site) {
		s.script("shop", "v2", failsAll)
		defer s.StartClients("shop").Stop()

		s.expect(0, "deploy shop shop:v2 --skip-guard", "unverified")
		s.wantList("serving", s.serving(), "v2", "v2")
	})
}

func TestInconclusiveCanaryOutlastsSharedOutage(t *testing.T) {
	run(t, shop(withBriefCanary), func(s site) {
		s.deployInconclusive()
		defer s.StartClients("shop").Stop()

		for _, behaviour := range []dosim.Behaviour{failsAll, {}} {
			s.script("shop", "v1", behaviour)
			s.script("shop", "v2", behaviour)
			time.Sleep(time.Minute)
			s.wantList("serving", s.serving(), "v1", "v1", "v2")
		}
	})
}

func TestPausedPoolKeepsCanaryThatFails(t *testing.T) {
	run(t, shop(withBriefCanary), func(s site) {
		s.deployInconclusive()
		s.expect(0, "pause shop")

		s.script("shop", "v2", failsAll)
		defer s.StartClients("shop").Stop()
		time.Sleep(time.Minute)
		if got := s.State().Rollouts.Get("shop").Generation; got != 2 {
			t.Errorf("got generation %d, want 2", got)
		}
	})
}

func TestResumeJudgesFailedReleaseAgain(t *testing.T) {
	const canary = "min: 2, rollout: {canary: {duration: 30s}}"
	for name, tc := range map[string]struct {
		keys string
		flaw dosim.Behaviour
	}{
		"slow canary":            {canary, dosim.Behaviour{Slow: dosim.Duration(200 * time.Millisecond)}},
		"canary with few errors": {canary, dosim.Behaviour{ErrorRate: 0.1}},
		"no canary":              {"min: 2", failsAll},
	} {
		t.Run(name, func(t *testing.T) {
			pool := shop(tc.keys)
			run(t, strings.Replace(pool, "is-shop", "is-shop, database", 1), func(s site) {
				defer s.StartClients("shop").Stop()
				s.script("shop", "v2", tc.flaw)
				// A rollback would restore the removed tag, so the rollout pauses instead.
				s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+pool))
				s.expect(4, "deploy shop shop:v2", "doproxy rollout resume shop")
				time.Sleep(time.Second)
				s.expect(4, "rollout resume shop", "the release failed")
				time.Sleep(time.Second)

				s.script("shop", "v2", works)
				s.expect(0, "rollout resume shop")
				s.wantList("serving", s.serving(), "v2", "v2")
			})
		})
	}
}

func TestFailedCanaryHasUnitsAndCounts(t *testing.T) {
	for name, tc := range map[string]struct {
		flaw dosim.Behaviour
		want string
	}{
		"errors":        {dosim.Behaviour{ErrorRate: 0.1}, `[\d.]+% of its requests failed \(\d+ of \d+\), against 0%`},
		"response time": {dosim.Behaviour{Slow: dosim.Duration(200 * time.Millisecond)}, `response time was \d+ ms against [\d.]+ ms`},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2, rollout: {canary: {duration: 30s}}"), func(s site) {
				s.script("shop", "v2", tc.flaw)
				defer s.StartClients("shop").Stop()

				s.wantSentence(s.expect(5, "deploy shop shop:v2"), tc.want)
				time.Sleep(time.Second)
				s.wantSentence(s.expect(0, "events"), tc.want)
			})
		})
	}
}

// wantSentence matches an output regardless of its line breaks.
func (s site) wantSentence(output, pattern string) {
	s.t.Helper()
	if got := strings.Join(strings.Fields(output), " "); !regexp.MustCompile(pattern).MatchString(got) {
		s.t.Errorf("got %q, want a match of %q", got, pattern)
	}
}

func TestInconclusiveCanaryOffersPromoteFirst(t *testing.T) {
	run(t, shop(withBriefCanary), func(s site) {
		const want = `it got [1-9]\d* requests, and needs about 1,000.*rollout promote shop.*analysis again with .doproxy rollout resume shop`
		s.wantSentence(s.deployInconclusive(), want)
		status, _ := s.try("status -o table")
		s.wantSentence(status, want)
	})
}

func TestSlowStartExtendsTheWarmUpOfACanary(t *testing.T) {
	takes := func(d time.Duration) dosim.Behaviour { return dosim.Behaviour{Slow: dosim.Duration(d)} }
	for name, tc := range map[string]struct {
		later time.Duration
		exit  int
	}{
		"it catches up": {50 * time.Millisecond, 0},
		"it stays slow": {150 * time.Millisecond, 5},
	} {
		t.Run(name, func(t *testing.T) {
			// Without its extension, the deadline would come before the end of the warm-up.
			pool := shop("min: 2, rollout: {canary: {duration: 30s, deadline: 80s}}")
			run(t, strings.Replace(pool, "backend: {", "backend: {slow_start: 1m, ", 1), func(s site) {
				s.script("shop", "v1", takes(50*time.Millisecond))
				s.script("shop", "v2", takes(150*time.Millisecond))
				defer s.startPatientClients(10*time.Millisecond, "/")()
				s.expect(0, "deploy shop shop:v2 --no-wait")
				s.awaitVersions("v1", "v1", "v2")

				recovery := time.AfterFunc(time.Minute, func() { s.script("shop", "v2", takes(tc.later)) })
				defer recovery.Stop()
				s.expect(tc.exit, "rollout status shop --follow")
			})
		})
	}
}
