package releases_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// startFadingClients sends enough requests for withBriefCanary to be analyzed, and stops long before it has all that it needs.
func (s site) startFadingClients() (stop func()) {
	stopClients := sync.OnceFunc(s.startPatientClients(40*time.Millisecond, "/"))
	stopped := make(chan struct{})
	var fading sync.WaitGroup
	fading.Go(func() {
		defer stopClients()
		for {
			select {
			case <-stopped:
				return
			case <-time.After(time.Second):
			}
			if r := s.State().Rollouts.Get("shop"); r != nil && r.Analysis != nil && time.Since(r.Analysis.Since) > 45*time.Second {
				return
			}
		}
	})
	return func() {
		close(stopped)
		fading.Wait()
	}
}

// deployInconclusive deploys v2 to a pool withBriefCanary, whose analysis then reaches no verdict.
func (s site) deployInconclusive() (output string) {
	s.t.Helper()
	defer s.startFadingClients()()
	return s.expect(4, "deploy shop shop:v2", "not enough data")
}

func TestCanaryOfAQuietPoolIsSkipped(t *testing.T) {
	for _, droplets := range []int{1, 2} {
		t.Run(fmt.Sprint(droplets), func(t *testing.T) {
			run(t, shop(fmt.Sprintf("min: %d, rollout: {canary: {}}", droplets)), func(s site) {
				defer s.startPatientClients(time.Second, "/")()

				const want = `canary analysis is skipped.* about \d+ requests within 30m0s, and needs 1000`
				s.wantSentence(s.expect(0, "deploy shop shop:v2 --require-verified"), want)
				s.wantSentence(s.expect(0, "events"), want)
				s.wantWithout(s.expect(0, "rollout history shop -o json"), "promoted")
			})
		})
	}
}

func TestGuardJudgesAReleaseWhoseCanaryIsSkipped(t *testing.T) {
	run(t, shop("min: 2, rollout: {canary: {}, min_healthy_time: 2m}"), func(s site) {
		defer s.startPatientClients(time.Second, "/")()
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v1", "v2")
		time.Sleep(time.Minute)
		s.expect(0, "events", "canary analysis is skipped")

		s.script("shop", "v2", dosim.Behaviour{ErrorRate: 0.8})
		s.expect(5, "rollout status shop --follow")
		s.wantServingSoon("v1", "v1")
	})
}

func TestCanaryIsNotSkipped(t *testing.T) {
	for name, rollout := range map[string]string{
		"a longer deadline suffices": "canary: {deadline: 2h}",
		"no guard would judge":       "canary: {}, guard: none",
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2, rollout: {"+rollout+"}"), func(s site) {
				defer s.startVisitors(1)()
				s.expect(0, "deploy shop shop:v2 --no-wait")
				time.Sleep(5 * time.Minute)
				s.wantList("serving", s.serving(), "v1", "v1", "v2")
			})
		})
	}
}
