package releases_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// These tests repeat a command after the cluster has changed. It exits with 0 only if clients get what it requests.

func TestRepeatedRollbackStaysFailed(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: nodes}, shop("min: 2, rollout: {min_healthy_time: 5s}"), func(s site) {
				defer s.StartClients("shop").Stop()
				s.expect(0, "deploy shop shop:v2")
				s.script("shop", "v1", failsAll)

				for range 10 {
					s.expect(4, "rollback shop --request-id r1")
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func TestRepeatedScaleSeesThatItsDropletsHaveFailed(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		const scale = "scale shop=2 --request-id s1"
		s.expect(0, scale, "Success")
		s.expect(0, scale, "Success")
		s.script("shop", "v1", dosim.Behaviour{NoApp: true})
		time.Sleep(15 * time.Second)

		if output, exit := s.try(scale + " --timeout 1m"); exit == 0 {
			t.Errorf("got exit code 0 and %q, want a failure", output)
		}
	})
}

func TestRepeatedRollbackSeesALaterRelease(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		const rollback = "rollback shop --request-id r1"
		s.expect(0, "deploy shop shop:v2")
		s.expect(0, rollback, "Success")
		s.expect(0, rollback, "Success")
		s.expect(0, "deploy shop shop:v3")

		s.wantWithout(s.expect(5, rollback, "generation 4 superseded generation 3", "new --request-id"), "Success")
		s.wantList("serving", s.serving(), "v3")
	})
}

func TestMaintenanceOffRunsTheChecksUntilTheyPass(t *testing.T) {
	run(t, shop(checksOrders), func(s site) {
		s.expect(0, "maintenance on shop")
		s.expect(0, "maintenance off shop", "Success")

		s.expect(0, "maintenance on shop")
		s.script("shop", "v1", failsAll) // as after a migration by hand
		for range 2 {
			s.wantWithout(s.expect(4, "maintenance off shop", "its declared checks did not pass"), "Success")
		}

		s.script("shop", "v1", works)
		s.expect(0, "maintenance off shop")
		s.wantNone(s.expect(0, "status"), "declared check")
	})
}
