package releases_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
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
	takesOrders = "hosts: [shop.test], paths: [/a, /orders]"
	toGreen     = ", split: [{pool: green, weight: 100}]"
)

func TestRouteToAServingPoolIsProbed(t *testing.T) {
	before := routed("shop", "hosts: [shop.test]", "desired: 1") + routed("next", "hosts: [shop.test], paths: [/a]", "min: 1")
	for name, tc := range map[string]struct {
		next               dosim.Behaviour
		first, shop, flags string
		exit               int
		pool               string
	}{
		"it works":                  {next: works, pool: "next"},
		"the cluster is paused":     {next: works, first: "pause", pool: "next"},
		"it fails":                  {next: failsAll, exit: 4, pool: "shop"},
		"only the moved path hangs": {next: dosim.Behaviour{HangsAt: "/orders"}, exit: 4, pool: "shop"},
		"the operator insists":      {next: failsAll, flags: " --at-once", pool: "next"},
		"the old pool is emptied":   {next: failsAll, shop: routed("shop", "hosts: [shop.test]", "desired: 0"), pool: "next"},
		"the old pool changes":      {next: failsAll, shop: routed("shop", "hosts: [shop.test], https_only: true", "desired: 1"), pool: "next"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, before, func(s site) {
				if tc.first != "" {
					s.expect(0, tc.first)
				}
				s.script("next", "v1", tc.next)
				s.expect(tc.exit, s.applyPools(tc.shop, routed("next", takesOrders, "min: 1"))+tc.flags)
				s.wantOrdersAt(tc.pool)
			})
		})
	}
}

func TestRouteToASplitProbesItsTarget(t *testing.T) {
	for _, size := range []string{"desired: 0", "desired: 1"} {
		t.Run(size, func(t *testing.T) {
			run(t, shop("min: 1"), func(s site) {
				move := s.applyPools(routed("next", takesOrders+toGreen, size), routed("green", "target_only: true", "min: 1"))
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

// Without its split, the old pool would serve the previous release again.
func TestRouteMovesImmediatelyToTheTargetOfItsSplit(t *testing.T) {
	before := routed("shop", "hosts: [shop.test], split: [{pool: next, weight: 100}]", "min: 1") + routed("next", "target_only: true", "min: 1")
	run(t, before, func(s site) {
		s.script("next", "v1", dosim.Behaviour{HangsAt: "/"}) // so that a probe would keep the route pending
		s.expect(0, s.applyPools(routed("shop", "target_only: true", "min: 1"), routed("next", "hosts: [shop.test]", "min: 1"))+" --no-wait")
		time.Sleep(time.Second)
		s.wantOrdersAt("next")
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
