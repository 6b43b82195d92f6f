package releases_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func TestEarlierProblemHoldsNothingUp(t *testing.T) {
	for name, tc := range map[string]struct {
		v1      dosim.Behaviour
		timeout time.Duration
	}{
		"abandoned requests": {dosim.Behaviour{HangsAt: "/poll"}, 20 * time.Second},
		"errors":             {failsAll, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2, max: 5, autoscaling: {mode: on, requests_per_second: 100}"), func(s site) {
				s.script("shop", "v1", tc.v1)
				defer s.startClientsWithTimeout(tc.timeout, time.Second/2, "/poll")()
				time.Sleep(5 * time.Minute)
				if len(s.Conditions()) == 0 {
					s.t.Error("got no condition, want an earlier problem")
				}

				s.wantNone(s.expect(0, s.applying(shop("min: 3, max: 5, autoscaling: {mode: on, requests_per_second: 100}"))), "held up")
				s.wantNone(s.expect(0, "deploy shop shop:v2"), "held up")
			})
		})
	}
}

//test:tier core
func TestBlockedRouteHoldsNoRolloutUp(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("next", "v2", failsAll)
		s.expect(4, s.moveToNext())
		s.wantNone(s.expect(0, "deploy next shop:v3"), "held up")
	})
}

func TestFailingOldDropletsHoldNoRolloutUp(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v1", crashes)
		time.Sleep(5 * time.Minute)
		s.wantNone(s.expect(0, "deploy shop shop:v2"), "held up")
	})
}
