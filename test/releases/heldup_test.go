package releases_test

import (
	"testing"
)

//test:tier core
func TestHeldRouteMoveHasOneDeadlineAndTheCurrentCheck(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("next", "v1", failsAll)
		move := func(path string) string {
			return s.applyPools(routed("next", takesOrders, "min: 1, rollout: {checks: [{path: "+path+"}]}"))
		}
		first := s.expect(4, move("/orders/first"), "/orders/first")
		s.wantLines(first, `.*waiting (up to|until)`, 1)

		second := s.expect(4, move("/orders/second"), "GET http://shop.test/orders/second")
		s.wantLines(second, `.*waiting (up to|until)`, 1)
		s.wantNone(second, "GET http://shop.test/orders/first")
		s.wantOrdersAt("shop")

		s.wantNone(s.expect(0, move("/health")), "GET http://shop.test/orders/second")
		s.wantOrdersAt("next")
	})
}
