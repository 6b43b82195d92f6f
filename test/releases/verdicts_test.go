package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

const checksOrders = "min: 2, rollout: {checks: [{path: /orders}]}"

// failsBesideHome passes the guessed probe and health checks of /, and fails every other request.
var failsBesideHome = dosim.Behaviour{ErrorRate: 1, HealthPath: "/"}

// checkedAtHome returns the pool shop with a health check of /.
func checkedAtHome(keys string) string { return strings.Replace(shop(keys), "/health", "/", 1) }

func TestErrorRateDecidesARelease(t *testing.T) {
	for name, tc := range map[string]struct {
		keys    string
		rate    float64
		exit    int
		output  string
		serving string
	}{
		"above the default limit": {"min: 2", 0.38, 5, "most often at /cart", "v1"},
		"below a declared limit":  {"min: 2, rollout: {max_error_rate: 60%}", 0.38, 4, "is failing", "v2"},
		"worse, below the limit":  {"min: 2, rollout: {max_error_rate: 25%}", 0.15, 4, "on the old ones", "v2"},
		"enough to page":          {"min: 2", 0.15, 5, "was rolled back", "v1"},
		"rare errors":             {"min: 2", 0.005, 0, "Success", "v2"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop(tc.keys), func(s site) {
				s.script("shop", "v2", dosim.Behaviour{ErrorRate: tc.rate})
				defer s.startPatientClients(time.Second/12, "/cart")()

				s.expect(tc.exit, "deploy shop shop:v2 --require-verified", tc.output)
				time.Sleep(5 * time.Second)
				s.wantList("serving", s.serving(), tc.serving, tc.serving)
			})
		})
	}
}

// Every third request to the new droplet succeeds, so its failures form no long streak.
//
//test:tier core
func TestFewGoodResponsesDoNotSaveABrokenAPI(t *testing.T) {
	run(t, checkedAtHome("min: 1"), func(s site) {
		s.script("shop", "v2", failsBesideHome)
		defer s.startPatientClients(time.Second, "/", "/api", "/api", "/api", "/api", "/api")()
		time.Sleep(30 * time.Second)

		s.expect(5, "deploy shop shop:v2", "was rolled back", "most often at /api")
		time.Sleep(5 * time.Second)
		s.wantList("serving", s.serving(), "v1")
	})
}

// Round robin sends each path to one side. In one of the two orders, the new droplet gets every request that fails.
func TestEqualReleaseIsNotBlamedForAPathThatAlwaysFails(t *testing.T) {
	for name, paths := range map[string][]string{"page first": {"/", "/widget"}, "widget first": {"/widget", "/"}} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedAtHome("min: 1"), func(s site) {
				s.script("shop", "v1", failsBesideHome)
				s.script("shop", "v2", failsBesideHome)
				defer s.startPatientClients(1500*time.Millisecond, paths...)()
				time.Sleep(30 * time.Second)

				switch output, exit := s.try("deploy shop shop:v2"); {
				case exit == 4: // half of its requests fail, which is where a pool is failing whatever it did before
					s.wantSentence(output, `is failing, and the change stays in effect: .* at /widget`)
				case exit != 0:
					t.Errorf("got the exit code %d, want 0 or 4", exit)
				case strings.Contains(output, "unverified"):
					s.wantSentence(output, `unverified: .* at /widget`)
				}
				s.wantList("serving", s.serving(), "v2")
			})
		})
	}
}

func TestDeclaredCheckKeepsClientsFromABadRelease(t *testing.T) {
	run(t, checkedAtHome(checksOrders), func(s site) {
		s.script("shop", "v2", failsBesideHome)
		defer s.startPatientClients(time.Second/10, "/")() // their successes must not outweigh the check
		s.expect(0, "deploy shop shop:v2 --no-wait")

		if got := timeWith("v2", 2*time.Minute, s.serving); got > 0 {
			t.Errorf("v2 was in service for %s, want never", got)
		}
		s.expect(0, "rollout history shop", "/orders", "status 500")
	})
}

func TestDeclaredCheckReplacesTheGuessedProbe(t *testing.T) {
	run(t, strings.Replace(shop(checksOrders), "/health", "/orders", 1), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{ErrorRate: 1, HealthPath: "/orders"})
		s.expect(0, "deploy shop shop:v2 --require-verified", "Success")

		if got := s.State().Rollouts.Get("shop").Guard.Basis; got != inventory.BasisChecks {
			t.Errorf("got the basis %q, want %q", got, inventory.BasisChecks)
		}
	})
}

func TestCheckThatFailedBefore(t *testing.T) {
	rotated := func(pool string) string { return strings.Replace(pool, "DB: original", "DB: rotated", 1) }
	for name, tc := range map[string]struct {
		before, after string
		exit          int
		output        string
	}{
		"other settings": {checkedAtHome(checksOrders), rotated(checkedAtHome(checksOrders)), 0, "already failed before"},
		"a new check":    {checkedAtHome("min: 2"), rotated(checkedAtHome(checksOrders)), 5, "/orders"},
		"a new image":    {checkedAtHome(checksOrders), strings.Replace(checkedAtHome(checksOrders), "v1", "v2", 1), 5, "rollout.checks"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tc.before, func(s site) {
				s.script("shop", "v1", failsBesideHome)
				s.script("shop", "v2", failsBesideHome)
				s.expect(tc.exit, "apply -f "+s.file("pools:\n"+tc.after), tc.output)
			})
		})
	}
}

func TestCheckUndoesNoChangeToAPoolThatIsDown(t *testing.T) {
	run(t, checkedAtHome(checksOrders), func(s site) {
		s.script("shop", "v1", failsBesideHome)
		s.script("shop", "v2", failsBesideHome)
		defer s.startPatientClients(time.Second/5, "/cart")()
		time.Sleep(30 * time.Second)

		s.expect(4, "deploy shop shop:v2", "stays in service")
		s.wantList("serving", s.serving(), "v2", "v2")
	})
}

func TestKeptDropletsAreAWayBack(t *testing.T) {
	for name, tc := range map[string]struct {
		kept    dosim.Behaviour
		exit    int
		serving string
	}{
		"they work":                   {works, 5, "v1"},
		"a migration has broken them": {failsAll, 0, "v2"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2"), func(s site) {
				defer s.startPatientClients(time.Second/10, "/cart")()
				s.expect(0, "deploy shop shop:v2 --no-wait")
				s.awaitVersions("v1", "v1", "v2", "v2")
				s.awaitVersions("v2", "v2")
				s.script("shop", "v2", dosim.Behaviour{ErrorRate: 0.45})
				time.Sleep(10 * time.Second)
				s.script("shop", "v1", tc.kept)
				s.awaitVersions("v1", "v1", "v2", "v2")

				s.expect(tc.exit, "rollout status shop --follow")
				time.Sleep(10 * time.Second)
				s.wantList("serving", s.serving(), tc.serving, tc.serving)
			})
		})
	}
}

func TestPoolWithItsOwnHostIsProbedAtTheRouteThatItTakes(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("next", "v2", dosim.Behaviour{HangsAt: "/orders"})
		s.expect(4, "apply -f "+s.file("pools:\n- {name: next, min: 1, template: {tags: [is-next], container: {image: 'shop:v2', port: 8080}}, "+
			"backend: {hosts: [next.test], routes: [{host: shop.test, path: /orders}], health_path: /health}}\n"), "shop.test/orders")
		s.wantOrdersAt("shop")
	})
}
