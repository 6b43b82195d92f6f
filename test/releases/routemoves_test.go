package releases_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// routed returns a pool that runs v1 with further keys of its backend and of itself, as an item of a list.
func routed(name, backend, keys string) string {
	return fmt.Sprintf("- {name: %s, backend: {%s, health_path: /health}, "+
		"template: {tags: [is-%[1]s], container: {image: 'shop:v1', port: 8080}}, %[3]s}\n", name, backend, keys)
}

func (s site) applyPools(pools ...string) string {
	return "apply --yes -f " + s.file("pools:\n"+strings.Join(pools, ""))
}

const (
	takesOrders = "hosts: [shop.test], paths: [/orders]"
	toGreen     = ", split: [{pool: green, weight: 100}]"
)

func TestAtOnceEndsTheWaitForAProbe(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("next", "v2", dosim.Behaviour{HangsAt: "/orders"})
		s.expect(0, s.moveToNext()+" --no-wait")
		s.expect(0, s.moveToNext()+" --no-wait --at-once") // no droplet serves yet
		time.Sleep(90 * time.Second)
		s.wantOrdersAt("shop")

		s.expect(0, s.moveToNext()+" --at-once")
		s.wantOrdersAt("next")
	})
}

// Only the first node has the repair during its trial.
func TestRouteWaitsForTheTrialOfItsRepair(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 2}, shop("min: 1"), func(s site) {
		s.script("next", "v1", dosim.Behaviour{Slow: dosim.Duration(500 * time.Millisecond)})
		s.expect(4, s.applyPools(routed("next", takesOrders+", timeout: 200ms", "min: 1")))

		repair := s.applyPools(routed("next", takesOrders+", timeout: 9s", "min: 1"))
		s.expect(0, repair+" --no-wait")
		time.Sleep(20 * time.Second)
		s.wantOrdersAt("shop")

		s.expect(0, repair)
		s.wantOrdersAt("next")
	})
}

func TestRouteToASplitProbesItsTarget(t *testing.T) {
	for _, size := range []string{"desired: 0", "desired: 1"} {
		t.Run(size, func(t *testing.T) {
			run(t, shop("min: 1")+routed("green", "target_only: true", "min: 1"), func(s site) {
				move := s.applyPools(routed("next", takesOrders+toGreen, size))
				s.script("green", "v1", failsAll)
				s.expect(4, move, "status 500")
				s.wantOrdersAt("shop")

				s.script("green", "v1", works)
				s.expect(0, move)
				s.wantOrdersAt("next")
			})
		})
	}
}

func TestRouteStaysWithAPoolThatServesThroughASplit(t *testing.T) {
	before := routed("shop", "hosts: [shop.test]"+toGreen, "desired: 0") + routed("green", "target_only: true", "min: 1")
	run(t, before, func(s site) {
		s.script("next", "v2", failsAll)
		s.expect(4, s.moveToNext(), "status 500")
		s.wantOrdersAt("shop")
	})
}

func TestBlockedRouteOutlastsTheIdleTimeout(t *testing.T) {
	const sleepy = "min: 0, max: 2, desired: 1, autoscaling: {mode: on, requests_per_second: 100, idle_timeout: 1m, stabilization_window: 1m}"
	run(t, shop("min: 1"), func(s site) {
		s.script("next", "v1", failsAll)
		s.expect(4, s.applyPools(routed("next", takesOrders, sleepy)))
		time.Sleep(4 * time.Minute)
		s.wantOrdersAt("shop")
	})
}
