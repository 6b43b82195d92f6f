package releases_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const checksAndLimit = "min: 2, rollout: {checks: [{path: /orders}], max_error_rate: 5%}"

var defaultErrorRate = new(inventory.Pool).MaxErrorRate()

// failsSome is above the limit of checksAndLimit, and below the default. Its home page always works.
var failsSome = dosim.Behaviour{ErrorRate: 0.15, HealthPath: "/"}

func (s site) wantRolloutKeys(pool, checks string, rate float64) {
	s.t.Helper()
	p := s.State().Pools.Get(pool)
	if got := fmt.Sprint(p.RolloutChecks()); got != checks {
		s.t.Errorf("pool %s: got the checks %s, want %s", pool, got, checks)
	}
	if got := p.MaxErrorRate(); got != rate {
		s.t.Errorf("pool %s: got the error rate %v, want %v", pool, got, rate)
	}
}

// The application redirects plain HTTP too, so a check passes only as a request that came over HTTPS.
//
//test:tier core
func TestRolloutKeysWithHTTPSOnly(t *testing.T) {
	file := overHTTPS(strings.Replace(shop(checksAndLimit), "/health", "/orders", 1))

	runEmpty(t, 1, dosim.Behaviour{ForceSSL: true, HealthPath: "/orders"}, func(s site) {
		s.expect(0, s.applying(file)+" --require-verified", "the declared checks passed")

		s.script("shop", "v2", dosim.Behaviour{ForceSSL: true, ErrorRate: 1})
		s.expect(5, "deploy shop shop:v2", "GET https://shop.doproxy.dev/orders: status 500")

		s.script("shop", "v3", dosim.Behaviour{ErrorRate: 0.15, HealthPath: "/orders"})
		defer s.startPatientClients(time.Second/12, "/cart")()
		s.expect(5, "deploy shop shop:v3", "most often at /cart")
	})
}

func TestRestoredPoolKeepsItsRolloutKeys(t *testing.T) {
	var backup string
	run(t, checkedAtHome(checksAndLimit), func(s site) { backup = s.Doproxy("backup", "--secrets") })

	for name, tc := range map[string]struct {
		backup string
		rate   float64
	}{
		"with a rate": {backup, 0.05},
		"without one": {strings.ReplaceAll(backup, "max_error_rate:", "# max_error_rate:"), defaultErrorRate},
	} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, works, func(s site) {
				for range 2 {
					s.expect(0, "restore --yes --copy -f "+s.file(tc.backup))
					s.wantRolloutKeys("shop", "[{/orders 200-299}]", tc.rate)
				}
				s.script("shop", "v2", failsBesideHome)
				s.expect(5, "deploy shop shop:v2", "/orders: status 500")
			})
		})
	}
}

func TestCheckOfACITokenJudgesItsRelease(t *testing.T) {
	run(t, checkedAtHome("min: 2, rollout: {max_error_rate: 5%}"), func(s site) {
		token := filepath.Join(s.t.TempDir(), "ci.token")
		s.expect(0, "token create --name ci --role operator --pool shop --allow-apply --output-file "+token)
		apply := func(version string) string {
			return s.applying(withVersion(checkedAtHome(checksOrders), version)) + " --token-file " + token
		}

		s.script("shop", "v2", failsBesideHome)
		s.expect(5, apply("v2"), "/orders: status 500")
		s.expect(0, apply("v3"), "the declared checks passed")
		s.wantRolloutKeys("shop", "[{/orders 200-299}]", 0.05)
	})
}

func TestWorkerTakesNoRolloutKeys(t *testing.T) {
	run(t, shop(checksAndLimit)+jobs("min: 1"), func(s site) {
		s.expect(2, s.applying(jobs("min: 1, rollout: {checks: [{path: /orders}]}")), "rollout.checks", "worker")
		s.expect(2, s.applying(jobs("min: 1, rollout: {max_error_rate: 5%}")), "rollout.max_error_rate", "worker")

		// It inherits none from its source, and shares that pool's verdict.
		s.wantRolloutKeys("jobs", "[]", defaultErrorRate)
		s.script("shop", "v2", failsAll)
		s.expect(5, "deploy shop shop:v2", "/orders: status 500")
		time.Sleep(time.Minute)
		s.wantList("workers", s.running("jobs"), "v1")
	})
}

// replaceLeader stops the leader, and restarts it once another node has taken over.
func (s site) replaceLeader() {
	s.t.Helper()
	leader := s.Leader()
	leader.Stop()
	if got := s.Leader(); got == leader {
		s.t.Fatalf("got the leader %s, want another", got.Name)
	}
	leader.Start()
}

// expectWithNewLeader applies a pool, and replaces the leader soon after the change has begun to be judged. Then it checks the result.
func (s site) expectWithNewLeader(exit int, pool string, parts ...string) {
	s.t.Helper()
	apply := s.applying(pool)
	done := make(chan struct{})
	defer func() { <-done }()
	go func() {
		defer close(done)
		s.expect(exit, apply, parts...)
	}()

	s.Await("the change is judged", func() error {
		hasNewDroplets := len(s.running("shop")) == 4
		if !hasNewDroplets && !s.State().StagedBackends.Get("shop").IsPending() {
			return errors.New("it has neither new droplets nor a trial")
		}
		return nil
	})
	time.Sleep(4 * time.Second)
	select {
	case <-done:
		s.t.Error("got the result before the leader changed, want it afterwards")
	default:
		s.replaceLeader()
	}
}

func TestNewLeaderRejectsAChangeThatFailsItsCheck(t *testing.T) {
	checked := checkedAtHome(checksOrders)
	for name, tc := range map[string]struct {
		v1    dosim.Behaviour
		after string
		exit  int
	}{
		"a new image": {works, withVersion(checked, "v2"), 5},
		// In these, the old side fails the check too, so the new leader must know that the change has set it.
		"a secret":  {failsBesideHome, strings.Replace(checked, "DB: original", "DB: rotated", 1), 5},
		"a backend": {failsBesideHome, withTimeout("20s", checked), 4},
	} {
		t.Run(name, func(t *testing.T) {
			runWith(t, agenttest.Options{}, checkedAtHome("min: 2"), func(s site) {
				s.script("shop", "v1", tc.v1)
				s.script("shop", "v2", failsBesideHome)
				s.expectWithNewLeader(tc.exit, tc.after, "rolled back", "/orders: status 500")

				time.Sleep(5 * time.Second)
				s.wantList("serving", s.serving(), "v1", "v1")
				s.wantSecret("original")
			})
		})
	}
}

func TestNewLeaderEnforcesTheErrorRate(t *testing.T) {
	pool := checkedAtHome("min: 2, rollout: {max_error_rate: 5%}")
	runWith(t, agenttest.Options{}, pool, func(s site) {
		s.script("shop", "v2", failsSome)
		defer s.startPatientClients(time.Second/12, "/cart")()
		s.expectWithNewLeader(5, withVersion(pool, "v2"), "most often at /cart")
	})
}

func TestRepeatedApplyGetsTheSameVerdict(t *testing.T) {
	for name, tc := range map[string]struct {
		before, after string
		v1, v2        dosim.Behaviour
		exit          int
		first, second string
	}{
		"the check passes":  {checksAndLimit, checksAndLimit, works, works, 0, "the declared checks passed", "shop: unchanged"},
		"the check fails":   {checksOrders, checksOrders, works, failsBesideHome, 5, "/orders", "/orders"},
		"a new check fails": {"min: 2", checksOrders, failsBesideHome, failsBesideHome, 5, "/orders", "/orders"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedAtHome(tc.before), func(s site) {
				s.script("shop", "v1", tc.v1)
				s.script("shop", "v2", tc.v2)
				apply := s.applying(withVersion(checkedAtHome(tc.after), "v2")) + " --require-verified"
				s.expect(tc.exit, apply, tc.first)
				s.expect(tc.exit, apply, tc.second)
			})
		})
	}
}

func TestRepeatedDeployExceedsTheErrorRateAgain(t *testing.T) {
	run(t, checkedAtHome("min: 2, rollout: {max_error_rate: 5%}"), func(s site) {
		s.script("shop", "v2", failsSome)
		defer s.startPatientClients(time.Second/12, "/cart")()
		for range 2 {
			s.expect(5, "deploy shop shop:v2", "most often at /cart")
		}
	})
}
