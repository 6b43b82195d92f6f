package releases_test

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

//test:tier core
func TestRepeatedDeployOfAnOutageFailsUntilRequestsSucceed(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v2", failsAll)
		s.expect(5, "deploy shop shop:v2")
		time.Sleep(time.Minute)
		s.expect(4, "rollback shop --to 2", "fails most of its requests")

		s.expect(4, "deploy shop shop:v2", "fails most of its requests")
		s.wantResult(s.sendDeploy("v2", false), failing)

		s.script("shop", "v2", works)
		clients := s.StartClients("shop")
		defer clients.Stop()
		time.Sleep(20 * time.Second)
		s.expect(0, "deploy shop shop:v2")
	})
}

func TestReleaseIsUntriedInAWorkerAtZero(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 0"), func(s site) {
		untried := result{Outcome: "untried"}
		s.wantResult(s.sendDeploy("v2", false), untried)
		s.wantResult(s.sendDeploy("v2", false), untried)

		s.expect(0, "deploy shop shop:v3")
		s.wantResult("operations/pools.shop.rollout.2", untried)
	})
}

func TestRequestSupersedesAScaleOfAnAutoscaledPool(t *testing.T) {
	run(t, shop("min: 1, max: 5, autoscaling: {mode: on, requests_per_second: 100}"), func(s site) {
		first := s.sendScale(4, "")
		s.expect(0, "scale shop 1 --fixed")
		s.wantResult(first, superseded)
	})
}

func TestRetriedCreateKeepsItsSuccess(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		droplets := pb.NewDropletServiceClient(s.Leader().Connect())
		req := &pb.CreateDropletsRequest{Parent: "pools/shop", Count: 1, RequestId: "one-more"}
		for _, attempt := range []string{"the call", "its retry"} {
			if last, got := toEnd(droplets.CreateDroplets(s.Context(), req)); got.Code != codes.OK {
				s.t.Errorf("%s ended with %+v, want OK", attempt, got)
			} else if serving := last.GetProgress().GetServing(); serving != 1 {
				s.t.Errorf("%s reports %d serving droplets, want 1", attempt, serving)
			}
			s.expect(0, "scale shop 1")
		}
		s.wantResult("operations/requests.one-more", complete)
	})
}
