package releases_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

func TestRollbackRestoresNoUnprovenReplacement(t *testing.T) {
	run(t, shop("min: 2, policy: {max_age: 1h}"), func(s site) {
		s.Skip(55 * time.Minute)
		defer s.StartClients("shop").Stop()
		s.awaitVersions("v1", "v1", "v1", "v1")
		for _, d := range s.State().PoolDroplets("shop") {
			if d.IsOnTrial { // it has passed its check, and breaks only now
				_, err := s.Cloud.SetDroplet(s.Context(), int(d.ID), dosim.DropletChange{ErrorRate: new(1.0)})
				s.check(err)
			}
		}
		s.expect(0, "deploy shop shop:v2")

		s.expect(0, "rollback shop")
		s.wantList("serving", slices.Compact(s.serving()), "v1")
		s.wantGoodResponses()
	})
}

// growing are the keys of a pool that needs 8 droplets for 800 requests a second.
const growing = "min: 2, max: 8, autoscaling: {mode: on, requests_per_second: 100}"

// runInFullAccount gives test a pool that wants 8 droplets and has room for 5. They run v2, which fails half of its requests.
func runInFullAccount(t *testing.T, test func(s site)) {
	t.Helper()
	options := agenttest.Options{Nodes: 1, ReservedIP: true, Cloud: dosim.Options{DropletLimit: 6}} // the node is one of them
	runWith(t, options, shop(growing), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.SetLoad("shop", 800, 0)
		s.awaitVersions("v2", "v2", "v2", "v2", "v2")
		time.Sleep(2 * time.Minute)
		if got := s.State().Pools.Get("shop").Desired; got != 8 {
			s.t.Fatalf("the load asks for %d droplets, want 8", got)
		}

		s.script("shop", "v2", dosim.Behaviour{ErrorRate: 0.5})
		defer s.StartClients("shop").Stop()
		test(s)
	})
}

func TestRollbackInFullAccountNamesTheRemedy(t *testing.T) {
	runInFullAccount(t, func(s site) {
		if output, _ := s.try("rollback shop --timeout 2m"); !strings.Contains(output, "max_unavailable") {
			s.t.Error("want max_unavailable in the output of the rollback that waits")
		}
		s.wantList("serving", s.serving(), "v2", "v2", "v2", "v2", "v2")
	})
}

func TestMaxUnavailableMakesRoomInFullAccount(t *testing.T) {
	runInFullAccount(t, func(s site) {
		s.expect(0, "rollback shop --no-wait")
		time.Sleep(30 * time.Second)
		s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+shop(growing+", rollout: {max_surge: 0, max_unavailable: 2}")))

		fewest := len(s.servers())
		for range 300 {
			time.Sleep(time.Second)
			fewest = min(fewest, len(s.servers()))
		}
		if fewest < 3 {
			s.t.Errorf("only %d droplets served, want at least 3", fewest)
		}
		s.wantList("serving", s.serving(), "v1", "v1", "v1", "v1", "v1")
		s.wantGoodResponses()
	})
}
