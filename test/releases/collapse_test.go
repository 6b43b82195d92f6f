package releases_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// untilFinal is how long after its completion a release can still return to its kept droplets.
const untilFinal = 2 * time.Minute

// completeThenScript deploys v2, and changes what both releases do soon after that has succeeded.
func (s site) completeThenScript(kept, latest dosim.Behaviour) {
	s.t.Helper()
	s.expect(0, "deploy shop shop:v2")
	time.Sleep(30 * time.Second)
	s.script("shop", "v1", kept)
	s.script("shop", "v2", latest)
}

// wantServingSoon waits up to two minutes for the versions that serve.
func (s site) wantServingSoon(want ...string) {
	s.t.Helper()
	for end := time.Now().Add(2 * time.Minute); !slices.Equal(s.serving(), want); time.Sleep(time.Second) {
		if time.Now().After(end) {
			s.t.Fatalf("got %v in service, want %v", s.serving(), want)
		}
	}
}

// wantNoRestart checks that no container of v1 runs, for much longer than a collapse takes to be noticed.
func (s site) wantNoRestart(pool string) {
	s.t.Helper()
	time.Sleep(2 * time.Second) // the containers of a rollout that has just completed may still be stopping
	if got := timeWith("v1", time.Minute, func() []string { return s.running(pool) }); got > 0 {
		s.t.Errorf("pool %s: v1 ran for %s, want it to stay stopped", pool, got)
	}
}

// wantStillComplete checks that v2 alone runs, and that its rollout has the result of a good deploy.
func (s site) wantStillComplete() {
	s.t.Helper()
	s.wantList("running", s.running("shop"), "v2", "v2")
	r := s.State().Rollouts.Get("shop")
	if r.Phase != inventory.RolloutComplete || r.Generation != 2 || r.Stable != 2 {
		s.t.Fatalf("got the rollout %+v, want generation 2 complete and stable", r)
	}
	if r.Guard.Verdict != inventory.VerdictPassed {
		s.t.Errorf("got the verdict %s, want %s", r.Guard.Verdict, inventory.VerdictPassed)
	}
}

// startRequests sends five requests a second to a pool, through the node that clients reach.
func (s site) startRequests(pool string) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			_ = s.Request(s.Entry(i), pool)
			time.Sleep(time.Second / 5)
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

//test:tier core
func TestCollapseAfterCompletionReturnsToKeptDroplets(t *testing.T) {
	forRates(t, shop("min: 2"), func(s site) {
		s.completeThenScript(works, failsAll)
		kept := len(s.ExistingDroplets())

		s.wantServingSoon("v1", "v1")
		s.wantGoodResponses()
		history := s.expect(0, "rollout history shop", "revert", "failed on the new droplets")
		s.wantWithout(history, "complete, droplets 0: shop:v2")
		if got := len(s.ExistingDroplets()); got > kept {
			s.t.Errorf("got %d droplets, want at most the %d that existed", got, kept)
		}
	})
}

func TestCrashesAfterCompletionReturnToKeptDroplets(t *testing.T) {
	for name, broken := range map[string]dosim.Behaviour{"exits": crashes, "stops listening": {NoApp: true}, "is unhealthy": {Unhealthy: true}} {
		for _, delay := range []time.Duration{0, time.Second, 2 * time.Second, 3 * time.Second} { // against the nodes' traffic periods
			t.Run(name+" after "+delay.String(), func(t *testing.T) {
				run(t, shop("min: 2"), func(s site) {
					defer s.startVisitors(5)()
					s.expect(0, "deploy shop shop:v2")
					time.Sleep(20*time.Second + delay)
					s.script("shop", "v2", broken)

					s.wantServingSoon("v1", "v1")
					s.wantGoodResponses()
					time.Sleep(untilFinal)
					s.expect(0, "rollout history shop", "revert")
				})
			})
		}
	}
}

func TestKeptDropletsThatAreNoBetterStopAgain(t *testing.T) {
	for name, tc := range map[string]struct{ kept, latest dosim.Behaviour }{
		"a migration has broken them": {failsAll, dosim.Behaviour{ErrorRate: 0.75}},
		"they do not start":           {crashes, failsAll},
		"a shared outage":             {failsAll, failsAll},
	} {
		t.Run(name, func(t *testing.T) {
			forRates(t, shop("min: 2, rollout: {healthy_deadline: 2m}"), func(s site) {
				s.completeThenScript(tc.kept, tc.latest)

				// The period outlasts healthy_deadline, at which an outage fails an unfinished rollout.
				served := timeWith("v1", 3*time.Minute, s.serving)
				s.t.Logf("v1 served for %s", served)
				if limit := 20 * time.Second; served > limit {
					s.t.Errorf("v1 served for %s, want at most %s", served, limit)
				}
				s.wantStillComplete()
				if s.State().Generation("shop", 2).Completed.IsZero() {
					s.t.Error("got no stored completion, want that of a rollout that was reopened")
				}
			})
		})
	}
}

func TestWaitForAReopenedRolloutFailsWhileThePoolDoes(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startVisitors(5)()
		s.completeThenScript(failsAll, failsAll)
		s.wantServingSoon("v1", "v1", "v2", "v2")

		s.expectFailing("rollout status shop --follow", "is failing")
	})
}

func TestOutageThatEndsAsKeptDropletsRestartUndoesNothing(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startVisitors(5)()
		s.completeThenScript(works, failsAll)
		s.wantServingSoon("v1", "v1", "v2", "v2")
		s.script("shop", "v2", works)

		time.Sleep(time.Minute)
		s.wantStillComplete()
		s.script("shop", "v2", failsAll)
		s.wantNoRestart("shop")

		s.expect(0, "rollback shop")
		s.wantGoodResponses()
	})
}

func TestKeptDropletsStayStopped(t *testing.T) {
	deployThen := func(commands ...string) func(site) {
		return func(s site) {
			s.expect(0, "deploy shop shop:v2")
			for _, command := range commands {
				s.expect(0, command)
			}
		}
	}
	for name, tc := range map[string]struct {
		keys    string
		prepare func(site)
		latest  dosim.Behaviour
	}{
		"under half fail": {prepare: deployThen(), latest: dosim.Behaviour{ErrorRate: 0.25}},
		"a pause":         {prepare: deployThen("pause shop"), latest: failsAll},
		"maintenance":     {prepare: deployThen("maintenance on shop"), latest: failsAll},
		"no guard":        {keys: ", rollout: {guard: none}", prepare: deployThen(), latest: failsAll},
		"--skip-guard":    {prepare: func(s site) { s.expect(0, "deploy shop shop:v2 --skip-guard") }, latest: failsAll},
		"two minutes later": {latest: failsAll, prepare: func(s site) {
			s.expect(0, "deploy shop shop:v2")
			time.Sleep(untilFinal)
		}},
		"they failed during the rollout": {latest: failsAll, prepare: func(s site) {
			s.deployBreakingMigration()
			s.script("shop", "v1", failsAll)
			s.expect(0, "rollout status shop --follow")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2"+tc.keys), func(s site) {
				defer s.startVisitors(5)()
				tc.prepare(s)
				s.script("shop", "v2", tc.latest)
				s.wantNoRestart("shop")
			})
		})
	}
}

func TestCollapseUndoesNoRotation(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startVisitors(5)()
		s.expect(0, s.setSecret("rotated"))
		s.script("shop", "v1", failsAll)

		for range 60 {
			time.Sleep(time.Second)
			s.wantSecret("rotated")
		}
	})
}

func TestNewLeaderContinuesTheWayBack(t *testing.T) {
	for name, wait := range map[string]func(site){
		"before the restart": func(site) {},
		"while both serve":   func(s site) { s.wantServingSoon("v1", "v1", "v2", "v2") },
	} {
		t.Run(name, func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: 3}, shop("min: 2"), func(s site) {
				defer s.startRequests("shop")()
				s.completeThenScript(works, failsAll)
				wait(s)
				s.replaceLeader()
				s.wantServingSoon("v1", "v1")
			})
		})
	}
}

func TestCommandsDuringTheWayBack(t *testing.T) {
	for command, want := range map[string]string{
		"deploy shop shop:v3":              "v3",
		"deploy shop shop:v2 --skip-guard": "v2",
		"rollback shop":                    "v1",
	} {
		t.Run(command, func(t *testing.T) {
			run(t, shop("min: 2"), func(s site) {
				defer s.startVisitors(5)()
				s.completeThenScript(works, failsAll)
				s.wantServingSoon("v1", "v1", "v2", "v2")

				s.expect(0, command+" --no-wait")
				time.Sleep(3 * time.Minute)
				s.wantList("running", s.running("shop"), want, want)
			})
		})
	}
}

func TestPauseHoldsTheWayBack(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startVisitors(5)()
		s.completeThenScript(works, failsAll)
		s.wantServingSoon("v1", "v1", "v2", "v2")

		s.expect(0, "pause shop")
		time.Sleep(time.Minute)
		s.wantList("running", s.running("shop"), "v1", "v1", "v2", "v2")
		s.expect(0, "resume shop")
		s.wantServingSoon("v1", "v1")
	})
}

func TestCollapseReturnsTheWholeGroup(t *testing.T) {
	for name, collapsing := range map[string][]string{"the source": {"shop"}, "a linked pool": {"api"}, "both": {"shop", "api"}} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2")+linkedAPI("min: 2")+jobs("min: 1"), func(s site) {
				defer s.startRequests("shop")()
				defer s.startRequests("api")()
				s.expect(0, "deploy shop shop:v2")
				for _, pool := range collapsing {
					s.script(pool, "v2", failsAll)
				}

				time.Sleep(90 * time.Second)
				s.wantList("shop", s.running("shop"), "v1", "v1")
				s.wantList("api", s.running("api"), "v1", "v1")
				s.wantList("jobs", s.running("jobs"), "v1")
			})
		})
	}
}

func TestCollapseReturnsNoGroupToDropletsThatFailed(t *testing.T) {
	for _, pools := range [][2]string{{"shop", "api"}, {"api", "shop"}} {
		broken, collapsing := pools[0], pools[1]
		t.Run(collapsing, func(t *testing.T) {
			run(t, shop("min: 2")+linkedAPI("min: 2"), func(s site) {
				defer s.startRequests("shop")()
				defer s.startRequests("api")()
				s.expect(0, "deploy shop shop:v2 --no-wait")
				s.wantServingSoon("v1", "v1", "v2", "v2")
				s.script(broken, "v1", failsAll)
				s.expect(0, "deploy shop shop:v2")

				s.script(collapsing, "v2", failsAll)
				s.wantNoRestart(collapsing)
				s.wantList(broken, s.running(broken), "v2", "v2")
			})
		})
	}
}
