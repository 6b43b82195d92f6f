package releases_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// The errors of a release that was rejected or superseded are not those of the time before the next one.
func TestErrorsOfAnEarlierAttemptExcuseNoRelease(t *testing.T) {
	for name, attempt := range map[string]func(site){
		"rejected": func(s site) { s.expect(5, "deploy shop shop:v2") },
		"superseded": func(s site) {
			s.expect(0, "deploy shop shop:v2 --no-wait")
			time.Sleep(40 * time.Second)
			s.wantList("serving", s.serving(), "v1", "v1", "v2", "v2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedAtHome("min: 2"), func(s site) {
				s.script("shop", "v2", dosim.Behaviour{ErrorRate: 0.4, HealthPath: "/"})
				s.script("shop", "v3", dosim.Behaviour{ErrorRate: 0.4, HealthPath: "/"})
				defer s.startPatientClients(time.Second/12, "/cart")()
				attempt(s)

				s.expect(5, "deploy shop shop:v3")
			})
		})
	}
}

// The pool fails half of its requests throughout. In one order, round robin sends all of those to the new droplet.
//
//test:tier core
func TestFailuresThatMoveToTheOnlyNewDropletAreNoOutage(t *testing.T) {
	for name, paths := range map[string][]string{"page first": {"/", "/widget"}, "widget first": {"/widget", "/"}} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedAtHome("min: 1"), func(s site) {
				s.script("shop", "v1", failsBesideHome)
				s.script("shop", "v2", failsBesideHome)
				defer s.startPatientClients(200*time.Millisecond, paths...)()
				time.Sleep(30 * time.Second)

				output, _ := s.try("deploy shop shop:v2") // at half, the pool may count as failing
				s.wantNone(output, "fails most of its requests", "rolled back")
				s.wantList("serving", s.serving(), "v2")
			})
		})
	}
}

func TestPoolThatBreaksSoonAfterADeployCountsAsDown(t *testing.T) {
	run(t, checkedAtHome("min: 2, rollout: {checks: [{path: /orders}], keep_previous: 0s}"), func(s site) {
		defer s.startPatientClients(time.Second/4, "/cart")()
		s.expect(0, "deploy shop shop:v2")
		s.script("shop", "v2", failsBesideHome)
		s.script("shop", "v3", failsBesideHome)
		time.Sleep(22 * time.Second)

		s.expect(4, "deploy shop shop:v3", "stays in service")
	})
}

func TestProbesShowThatAPoolWithoutClientsHasRecovered(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v1", failsAll)
		s.script("shop", "v2", failsAll)
		stop := s.startPatientClients(time.Second, "/cart")
		time.Sleep(30 * time.Second)
		stop()
		s.script("shop", "v1", works)

		s.expect(5, "deploy shop shop:v2", "rolled back")
	})
}
