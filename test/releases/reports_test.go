package releases_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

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

//test:tier full (slow)
func TestHistoryNamesPromotion(t *testing.T) {
	const promoted = "promoted without a verdict"
	for name, wait := range map[string]time.Duration{"while it boots": time.Second, "while it serves": time.Minute, "late": 5 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			run(t, shop(withBriefCanary), func(s site) {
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
