package releases_test

import (
	"strings"
	"testing"
	"time"
)

//test:tier core
func TestDeployToAPoolThatIsDownReportsItsFailingCheck(t *testing.T) {
	run(t, checking("/orders"), func(s site) {
		s.script("shop", "v1", failsBesideHome)
		s.script("shop", "v2", failsBesideHome)
		defer s.startPatientClients(time.Second/5, "/cart")()
		time.Sleep(30 * time.Second)

		for range 2 {
			output := s.expect(4, "deploy shop shop:v2", "fails a declared check", "probes failed (GET http://shop.test/orders", "stay")
			s.wantNone(output, "Success")
			s.wantList("serving", s.serving(), "v2", "v2")
		}
		s.expect(0, s.applying(strings.Replace(withVersion(checking("/orders"), "v2"), "min: 2", "min: 3", 1)))

		s.script("shop", "v2", works) // as when its database is back
		s.expect(0, "deploy shop shop:v2", "the declared checks passed")
		s.expect(0, "rollout status shop --follow")
	})
}

func TestOnlyANewImageMustPassTheChecksOfAPoolThatIsDown(t *testing.T) {
	run(t, checking("/orders"), func(s site) {
		s.script("shop", "v1", failsBesideHome)
		defer s.startPatientClients(time.Second/5, "/cart")()
		time.Sleep(30 * time.Second)

		s.expectFailing(s.applying(strings.Replace(checking("/orders"), "DB: original", "DB: rotated", 1)), "already failed before")
		s.wantSecret("rotated")
		s.expect(0, "deploy shop shop:v2", "Success", "the declared checks passed")
	})
}

func TestDeployToAQuietPoolThatCrashesReportsItsFailingCheck(t *testing.T) {
	run(t, checking("/orders"), func(s site) {
		s.script("shop", "v1", crashes)
		s.script("shop", "v2", failsBesideHome)
		time.Sleep(time.Minute)

		s.wantNone(s.expect(4, "deploy shop shop:v2", "fails a declared check", "/orders"), "Success")
		s.wantList("serving", s.serving(), "v2", "v2")
	})
}

func TestLinkedPoolFollowsAReleaseThatFailsItsCheck(t *testing.T) {
	run(t, checking("/orders")+jobs("min: 1"), func(s site) {
		s.script("shop", "v1", failsBesideHome)
		s.script("shop", "v2", failsBesideHome)
		defer s.startPatientClients(time.Second/5, "/cart")()
		time.Sleep(30 * time.Second)

		s.expect(4, "deploy shop shop:v2", "stays in service")
		s.wantList("workers", s.running("jobs"), "v2")
		s.expect(0, "deploy shop shop:v3", "Success")
	})
}

func TestRollbackToAReleaseWithoutTheCheckedPathSucceeds(t *testing.T) {
	run(t, checkedAtHome("min: 2"), func(s site) {
		s.script("shop", "v1", failsBesideHome)
		defer s.startPatientClients(time.Second/5, "/")()
		s.expect(0, s.applying(withVersion(checking("/orders"), "v2")))
		s.expect(0, "rollback shop")
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}
