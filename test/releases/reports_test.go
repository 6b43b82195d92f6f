package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

//test:tier core
func TestSecretThatJoinsCanaryReportsItsRollback(t *testing.T) {
	run(t, shop(withCanary), func(s site) {
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v1", "v2")
		s.script("shop", "v2", dosim.Behaviour{ErrorRate: 0.3})
		defer s.StartClients("shop").Stop()

		rotate := "secret set shop -f " + s.file("DB=rotated")
		output := s.expect(5, rotate, "shop:v2 has not finished rolling out", "DB has its old value", "set it again")
		s.wantWithout(output, "shop shop") //nolint:dupword // the name must not be repeated
		time.Sleep(time.Minute)
		s.wantSecret("original")

		s.wantWithout(s.expect(0, rotate+" --no-wait"), "has not finished rolling out")
	})
}

func TestRepeatedDeploySaysThatReleaseIsUnverified(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.wantWithout(s.expect(0, "deploy shop shop:v1", "unchanged"), "unverified")
		s.script("shop", "v2", failsAll)
		defer s.StartClients("shop").Stop()
		s.expect(0, "deploy shop shop:v2 --skip-guard", "unverified")

		s.expect(0, "deploy shop shop:v2", "unchanged", "unverified: the guard was skipped")
		s.expect(0, "apply -f "+s.file("pools:\n"+shop("min: 2")), "unverified: the guard was skipped")
	})
}

func TestReleaseThatNoDropletHasShownIsUnverified(t *testing.T) {
	const reason = "unverified: none of its droplets was watched"

	t.Run("the records of its droplets vanish", func(t *testing.T) {
		run(t, shop("min: 2"), func(s site) {
			s.script("shop", "v2", failsAll)
			s.expect(0, "deploy shop shop:v2 --no-wait")
			time.Sleep(10 * time.Second)
			s.DeleteRecords("droplets/")
			time.Sleep(5 * time.Minute)

			s.expect(0, "rollout status shop", "none of its droplets was watched")
		})
	})
	t.Run("all old droplets are protected", func(t *testing.T) {
		run(t, shop("min: 2"), func(s site) {
			s.expect(0, "droplet protect shop-0 shop-1")

			s.expect(4, "deploy shop shop:v2 --require-verified", reason)
		})
	})
	t.Run("the pool is scaled to zero before any release has served", func(t *testing.T) {
		run(t, strings.Replace(shop("min: 0"), ", release_command: [migrate]", "", 1), func(s site) {
			s.expect(0, "scale shop=1 --no-wait")
			time.Sleep(5 * time.Second)
			s.script("shop", "v2", failsAll)
			s.expect(0, "deploy shop shop:v2 --no-wait")
			time.Sleep(5 * time.Second)
			s.expect(0, "scale shop=0")
			time.Sleep(time.Minute)

			s.expect(0, "rollout status shop", "none of its droplets was watched")
		})
	})
	t.Run("the stable release is deployed again", func(t *testing.T) {
		run(t, shop("min: 2"), func(s site) {
			s.expect(0, "deploy shop shop:v2 --no-wait")
			time.Sleep(10 * time.Second)

			s.wantWithout(s.expect(0, "deploy shop shop:v1 --require-verified"), "unverified")
		})
	})
}

func TestHistoryNamesPromotion(t *testing.T) {
	const promoted = "promoted without a verdict"
	for name, wait := range map[string]time.Duration{"while it boots": time.Second, "while it serves": time.Minute, "late": 5 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			run(t, shop(withBriefCanary), func(s site) {
				defer s.startFadingClients()()
				s.expect(0, "deploy shop shop:v2 --no-wait")
				time.Sleep(wait)
				s.wantWithout(s.expect(0, "rollout history shop -o json"), promoted)

				s.expect(0, "rollout promote shop")
				s.expect(0, "deploy shop shop:v2 --require-verified")
				s.expect(0, "rollout history shop -o json", promoted)

				s.expect(0, "rollout restart shop")
				s.expect(0, "rollout history shop -o json", promoted)
			})
		})
	}
}
