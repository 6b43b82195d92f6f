package releases_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// These tests show that a source keeps its way back until its linked pools have their verdicts.

// linkedAPI returns the linked web pool with further keys, as an item of a list.
func linkedAPI(keys string) string {
	return "- {name: api, backend: {hosts: [api.test], health_path: /health}, " +
		"template: {tags: [is-api], container: {from: shop, port: 8080}}, " + keys + "}\n"
}

func (s site) stateOf(pool string) release.State {
	st := s.State()
	return release.StateOf(st, st.Pools.Get(pool))
}

// timeToComplete waits until a pool's rollout is complete, and returns how long that took.
func (s site) timeToComplete(pool string) time.Duration {
	s.t.Helper()
	began := time.Now()
	for s.stateOf(pool) != release.Complete {
		if time.Since(began) > time.Hour {
			s.t.Fatalf("the rollout of %s is still %s, want it to be complete", pool, s.stateOf(pool))
		}
		time.Sleep(time.Second)
	}
	return time.Since(began)
}

func (s site) wantNoFailures(clients *agenttest.Clients) {
	s.t.Helper()
	if got := clients.Stop(); got.Failed > 0 {
		s.t.Errorf("%d of %d requests failed, want none: %v", got.Failed, got.Failed+got.Answered, got.Err)
	}
}

//test:tier core
func TestLateFailureOfALinkedPoolRollsBackItsSource(t *testing.T) {
	for name, test := range map[string]struct {
		pool, file string
		flaw       dosim.Behaviour
	}{
		"web pool":      {"api", linkedAPI("min: 2"), failsAll},
		"slow web pool": {"api", linkedAPI("min: 2, rollout: {min_healthy_time: 2m}"), failsAll},
		"worker":        {"jobs", checkedJobs("min: 1"), takesNoJobs},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2")+test.file, func(s site) {
				s.script(test.pool, "v2", test.flaw)
				before := s.servers()
				clients := s.StartClients("shop")
				s.expect(5, "deploy shop shop:v2", "in pool "+test.pool)
				s.timeToComplete("shop")
				s.timeToComplete(test.pool)

				s.wantNoFailures(clients)
				s.wantList("servers of shop", s.servers(), before...)
				for _, version := range s.running(test.pool) {
					s.wantList("a container of "+test.pool, []string{version}, "v1")
				}
			})
		})
	}
}

func TestLinkedPoolThatHasCompletedRollsBackWithTheOthers(t *testing.T) {
	run(t, shop("min: 1")+linkedAPI("min: 1")+checkedJobs("min: 1"), func(s site) {
		s.script("jobs", "v2", takesNoJobs)
		s.expect(5, "deploy shop shop:v2", "in pool jobs")
		time.Sleep(3 * time.Minute)
		s.wantList("the pool that failed", []string{s.State().Generation("shop", 2).FailedPool}, "jobs")
		for _, pool := range []string{"shop", "api", "jobs"} {
			s.wantList(pool, s.running(pool), "v1")
		}
	})
}

// Each limit leaves room for one droplet, which the source takes first.
func TestGroupAtALimitCompletesOrRollsBack(t *testing.T) {
	const account = 3
	pools := shop("min: 1, max: 1") + checkedJobs("min: 1, max: 1")
	for name, test := range map[string]struct {
		limits  string
		options agenttest.Options
	}{
		"max":             {options: agenttest.Options{Nodes: 1}},
		"limits.droplets": {"limits: {droplets: 3}\n", agenttest.Options{Nodes: 1}},
		"spending limit":  {"limits: {cost_hourly: 0.03}\n", agenttest.Options{Nodes: 1}},
		"account":         {options: agenttest.Options{Nodes: 1, Cloud: dosim.Options{DropletLimit: account + 1}}}, // and the node
	} {
		t.Run(name, func(t *testing.T) {
			runWith(t, test.options, pools+test.limits, func(s site) {
				clients := s.StartClients("shop")
				s.wantNone(s.expect(0, "deploy shop shop:v2"), "no progress")

				s.script("jobs", "v3", takesNoJobs)
				s.expect(5, "deploy shop shop:v3", "in pool jobs")
				s.timeToComplete("shop")
				s.timeToComplete("jobs")
				s.wantNoFailures(clients)
				s.wantList("serving", s.serving(), "v2")
				s.wantList("workers", s.running("jobs"), "v2")
			})
		})
	}
}

func TestLinkedPoolWithoutRoomHoldsItsSourceOnlyUntilItStalls(t *testing.T) {
	pools := shop("min: 2, rollout: {max_surge: 0, max_unavailable: 1}") + jobs("min: 1") + "limits: {droplets: 3}\n"
	run(t, pools, func(s site) {
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.timeToComplete("shop")
		s.expect(0, "rollout status jobs", "limits.droplets")
		s.wantList("serving", s.serving(), "v2", "v2")
		s.wantList("workers", s.running("jobs"), "v1")
	})
}

// timeOfSource returns how long the rollout of shop takes beside other pools.
func timeOfSource(t *testing.T, others string, prepare func(s site)) (took time.Duration) {
	t.Helper()
	run(t, shop("min: 1")+others, func(s site) {
		prepare(s)
		s.expect(0, "deploy shop shop:v2 --no-wait")
		took = s.timeToComplete("shop")
	})
	return took
}

func TestLinkedPoolThatCannotGetAVerdictHoldsNoSource(t *testing.T) {
	const slow = "rollout: {min_healthy_time: 4m}"
	alone := timeOfSource(t, "", func(site) {})
	for name, test := range map[string]struct {
		pool    string
		prepare func(s site)
	}{
		"no droplets":    {jobs("desired: 1, " + slow), func(s site) { s.expect(0, "scale jobs=0") }},
		"paused pool":    {jobs("min: 1, " + slow), func(s site) { s.expect(0, "pause jobs") }},
		"manual start":   {jobs("min: 1, rollout: {start: manual}"), func(site) {}},
		"crashed before": {jobs("min: 1, " + slow), func(s site) { s.script("jobs", "v", crashes); time.Sleep(time.Minute) }},
		"failed requests before": {linkedAPI("min: 1, " + slow), func(s site) {
			s.script("api", "v", failsAll)
			s.StartClients("api")
			time.Sleep(time.Minute)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := timeOfSource(t, test.pool, test.prepare); got > alone*3/2 {
				t.Errorf("the source took %s, want about the %s that it takes alone", got, alone)
			}
		})
	}
}

func TestSourceEndsNoLaterThanItsSlowLinkedPool(t *testing.T) {
	run(t, shop("min: 1, rollout: {healthy_deadline: 2m}")+jobs("min: 1, rollout: {min_healthy_time: 5m}"), func(s site) {
		s.script("jobs", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{StopTime: dosim.Duration(time.Minute)}})
		s.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(4 * time.Minute)
		s.wantList("serving", s.serving(), "v2")
		s.expect(0, "rollout status shop", "the verdict of linked pool jobs")
		s.wantConditions()

		s.timeToComplete("shop")
		if got := s.State().Droplets.Get("jobs-0"); got == nil || got.Phase != inventory.Draining {
			s.t.Errorf("got %+v when the source completed, want jobs-0 to be finishing its job", got)
		}
	})
}

func TestGroupDoesNotReturnToDropletsThatAMigrationHasBroken(t *testing.T) {
	for name, test := range map[string]struct {
		pool   string
		broken dosim.Behaviour
	}{
		"all requests":        {"shop", failsAll},
		"some requests":       {"shop", dosim.Behaviour{ErrorRate: 0.3}},
		"health check":        {"shop", dosim.Behaviour{Unhealthy: true}},
		"another linked pool": {"api", failsAll},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2")+linkedAPI("min: 2")+checkedJobs("min: 1"), func(s site) {
				s.script("jobs", "v2", takesNoJobs)
				s.StartClients(test.pool)
				s.expect(0, "deploy shop shop:v2 --no-wait")
				s.awaitMigration()
				s.script(test.pool, "v1", test.broken)

				s.timeToComplete("shop")
				s.timeToComplete("api")
				if got := s.stateOf("jobs"); got != release.Progressing {
					s.t.Errorf("the web pools completed when jobs was %s, want them not to wait for it", got)
				}
				clients := s.StartClients(test.pool)
				s.expect(4, "deploy shop shop:v2", "pool jobs keeps shop:v1")
				time.Sleep(2 * time.Minute)
				s.wantNoFailures(clients)
				s.wantList("serving", s.serving(), "v2", "v2")
			})
		})
	}
}

func TestQuietGroupDoesNotReturnToDropletsThatAMigrationHasBroken(t *testing.T) {
	run(t, shop("min: 2")+checkedJobs("min: 1"), func(s site) {
		s.script("jobs", "v2", takesNoJobs)
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitMigration()
		s.script("shop", "v1", failsAll)

		s.expect(4, "deploy shop shop:v2", "pool jobs keeps shop:v1")
		s.wantList("serving", s.serving(), "v2", "v2")
	})
}

// awaitMigration waits until the release command of shop has run.
func (s site) awaitMigration() {
	s.t.Helper()
	s.Await("the release command has run", func() error {
		if state := s.stateOf("shop"); state != release.Progressing {
			return fmt.Errorf("shop is %s", state)
		}
		return nil
	})
}
