package releases_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

//test:tier core
func TestReleaseThatDoesNotStartTakesNoPlace(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{Unhealthy: true})
		s.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(time.Minute)

		for _, name := range []string{"shop-0", "shop-1"} {
			s.check(s.DeleteDroplet(int(s.State().Droplets.Get(name).ID)))
		}
		time.Sleep(3 * time.Minute)
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}

func TestSourceStaysAwakeWhileWorkerWaits(t *testing.T) {
	const sleepy = "min: 0, max: 2, desired: 1, autoscaling: {mode: on, requests_per_second: 100, idle_timeout: 2m, stabilization_window: 2m}"
	run(t, shop(sleepy)+jobs("min: 1"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{Unhealthy: true})
		s.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(4 * time.Minute)
		s.wantList("running in jobs", s.running("jobs"), "v1")
	})
}

func TestAdviceNamesWorkingReleaseThatWasRolledBack(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.expect(0, "deploy shop shop:v2")
		s.script("shop", "v1", failsAll)
		s.script("shop", "v3", failsAll)
		s.expect(4, "rollback shop")
		time.Sleep(time.Minute)
		s.try("deploy shop shop:v3")

		s.expect(4, "rollback shop", "generation 3 failed", "--to N): 2;")
		s.expect(4, "rollback shop --to 3", "doproxy rollback shop --to 2")
	})
}

func TestPoolHealsBesideReleaseThatDoesNotStart(t *testing.T) {
	run(t, shop("min: 2, healing: {unhealthy_after: 20s}"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{Unhealthy: true})
		s.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(time.Minute)

		s.check(s.Cloud.KillApp(s.Context(), int(s.State().Droplets.Get("shop-0").ID)))
		time.Sleep(3 * time.Minute)
		if got := s.State().Droplets.Get("shop-0"); got != nil {
			t.Errorf("got shop-0 in phase %s, want it replaced", got.Phase)
		}
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}

func TestHeldWorkerKeepsTheReleaseThatItsSourceCompleted(t *testing.T) {
	run(t, shop("min: 2")+jobs("min: 1, rollout: {min_healthy_time: 2m}"), func(s site) {
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v2", "v2")

		s.script("shop", "v3", dosim.Behaviour{Unhealthy: true})
		s.expect(0, "deploy shop shop:v3 --no-wait")
		time.Sleep(30 * time.Second)
		s.wantList("running in jobs before v2 is proven", s.running("jobs"), "v1", "v2")
		time.Sleep(3 * time.Minute)
		s.wantList("running in jobs", s.running("jobs"), "v2")
	})
}
