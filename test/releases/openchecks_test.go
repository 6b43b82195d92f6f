package releases_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func withMaintenance(pool string) string {
	return strings.Replace(pool, "backend: {", "backend: {maintenance: {enabled: true}, ", 1)
}

func TestChecksRunDuringTheMaintenanceOfAFile(t *testing.T) {
	for name, tc := range map[string]struct {
		v2   dosim.Behaviour
		exit int
		want string
	}{"broken": {failsBesideHome, 5, "/orders"}, "good": {works, 0, "the declared checks passed"}} {
		t.Run(name, func(t *testing.T) {
			run(t, checking("/orders"), func(s site) {
				s.script("shop", "v2", tc.v2)
				next := withVersion(checking("/orders"), "v2")
				s.expect(0, s.applying(withMaintenance(checking("/orders"))))
				s.expect(tc.exit, s.applying(withMaintenance(next))+" --require-verified", tc.want)
			})
		})
	}
}

//test:tier core
func TestChecksOfAFirstReleaseRunDuringMaintenance(t *testing.T) {
	runEmpty(t, 1, failsBesideHome, func(s site) {
		s.expect(4, s.applying(withMaintenance(checking("/orders"))), "fails a declared check")
		s.expect(4, s.applying(checking("/orders")), "fails a declared check")
	})
}

func TestCheckThatIsSetDuringARolloutJudgesIt(t *testing.T) {
	run(t, checkedAtHome("min: 2"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
		s.expect(0, "deploy shop shop:v2 --no-wait")
		for !slices.Contains(s.serving(), "v2") {
			time.Sleep(time.Second)
		}
		time.Sleep(15 * time.Second)

		s.wantNone(s.expect(5, s.applying(withVersion(checking("/orders"), "v2")), "rolled back"), "checks passed")
	})
}

func TestOnePassedProbeDoesNotVerifyANewCheck(t *testing.T) {
	for seed := range uint64(4) {
		run(t, checkedAtHome("min: 2"), func(s site) {
			time.Sleep(time.Minute)
			s.script("shop", "v1", dosim.Behaviour{ErrorRate: 0.7, HealthPath: "/", Seed: seed})
			s.expect(4, s.applying(checking("/orders")), "fails a declared check")
		})
	}
}

func TestFailedCheckStaysOpenUntilItPasses(t *testing.T) {
	for name, tc := range map[string]struct {
		between func(s site)
		pool    string
	}{
		"a rejected deploy": {func(s site) { s.expect(5, "deploy shop shop:v2") }, checking("/orders")},
		"another check":     {func(s site) { s.expect(0, s.applying(checking("/orders", "/"))) }, checking("/orders", "/")},
	} {
		t.Run(name, func(t *testing.T) {
			runWithHomeOnly(t, func(s site) {
				s.script("shop", "v2", failsBesideHome)
				s.expect(4, s.applying(checking("/orders")))
				tc.between(s)
				s.expect(4, s.applying(tc.pool), "fails a declared check", "/orders")

				fixed := s.applying(withVersion(tc.pool, "v3"))
				s.expect(0, fixed, "the declared checks passed")
				s.wantNone(s.expect(0, fixed), "check")
			})
		})
	}
}

func TestCheckOfARejectedReleaseRunsOnTheOldOne(t *testing.T) {
	runWithHomeOnly(t, func(s site) {
		s.script("shop", "v2", failsBesideHome)
		s.expect(5, s.applying(withVersion(checking("/orders"), "v2")))
		s.expect(4, s.applying(checking("/orders")), "fails a declared check")
	})
}

func TestLaterPassOfTheChecksVerifiesARelease(t *testing.T) {
	run(t, checking("/orders"), func(s site) {
		s.script("shop", "v1", failsBesideHome)
		s.script("shop", "v2", failsBesideHome)
		stop := s.startPatientClients(time.Second/4, "/cart")
		time.Sleep(time.Minute)
		s.expect(4, "deploy shop shop:v2", "stays in service")
		stop()

		s.script("shop", "v2", works)
		s.expect(0, "deploy shop shop:v2 --require-verified", "the declared checks passed")
	})
}
