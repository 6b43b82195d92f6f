package releases_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/haproxy"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/test/agenttest"
)

// sendBackend updates the backend through the API, and returns the name of the operation.
func (s site) sendBackend(backend *pb.Backend, mask ...string) string {
	s.t.Helper()
	req := &pb.UpdatePoolRequest{Pool: &pb.Pool{Name: "pools/shop", Backend: backend}, UpdateMask: &fieldmaskpb.FieldMask{Paths: mask}}
	res, err := pb.NewPoolServiceClient(s.Leader().Connect()).UpdatePool(s.Context(), req)
	s.check(err)
	return res.GetOperation()
}

//test:tier core
func TestRevertedBackendFailsOnlyTheCallsThatAskedForIt(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 2}, shop("min: 1"), func(s site) {
		for _, n := range s.Nodes {
			n.HAProxy.RefuseBackends(func(b haproxy.Backend) bool { return b.Balance == "random" })
		}
		private := []*pb.AccessRule{{Allow: []string{"10.0.0.0/8"}}}
		s.wantResult(s.sendBackend(&pb.Backend{Access: private}), complete)

		bad := s.sendBackend(&pb.Backend{Balance: "random"})
		repeated := s.sendBackend(&pb.Backend{Balance: "random", Hosts: []string{"shop.test", "www.shop.test"}})
		deploy := s.sendDeploy("v2", false)
		public := s.sendBackend(nil, "backend.access")

		reverted := result{codes.FailedPrecondition, api.ReasonOperationStopped, "rolled-back"}
		s.wantResult(bad, reverted)
		s.wantResult(repeated, reverted)
		s.wantResult(deploy, complete)
		s.wantResult(public, complete)
		s.expect(4, "operation follow "+api.ID(repeated), "stay in effect")

		replaced := s.sendBackend(&pb.Backend{Access: private})
		s.sendBackend(nil, "backend.access")
		s.wantResult(replaced, superseded)
	})
}

func TestBackendChangeOnOneNodeIsJudgedByRequests(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		begun := time.Now()
		s.wantResult(s.sendBackend(&pb.Backend{MaxConnections: 100}), complete)
		if got, want := time.Since(begun), 15*time.Second; got >= want {
			s.t.Errorf("the change of a pool without requests took %v, want less than %v", got, want)
		}

		defer s.StartClients("shop").Stop()
		time.Sleep(15 * time.Second)
		withBurst := s.sendBackend(&pb.Backend{MaxConnections: 200})
		s.script("shop", "v1", failsAll)
		time.Sleep(3 * time.Second)
		s.script("shop", "v1", works)
		s.wantResult(withBurst, complete)

		time.Sleep(15 * time.Second)
		harmful := s.sendBackend(&pb.Backend{MaxConnections: 300})
		s.script("shop", "v1", failsAll)
		s.wantResult(harmful, failing)
		repeated := s.sendBackend(&pb.Backend{MaxConnections: 300})
		s.wantResult(repeated, failing)

		noBetter := s.sendBackend(&pb.Backend{MaxConnections: 400})
		s.wantResult(noBetter, failing)

		s.script("shop", "v1", works)
		afterRecovery := s.sendBackend(&pb.Backend{MaxConnections: 400})
		s.wantResult(afterRecovery, complete)

		s.script("shop", "v1", failsAll)
		time.Sleep(20 * time.Second)
		duringOutage := s.sendBackend(&pb.Backend{MaxConnections: 500})
		s.wantResult(duringOutage, result{Outcome: "already-failing"})
	})
}

// Clients that wait for each failure send far fewer requests than before the change.
func TestBackendChangeIsJudgedByFewRequests(t *testing.T) {
	for name, tc := range map[string]struct {
		failures int
		want     result
	}{"one failure": {1, complete}, "only failures": {6, failing}} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1"), func(s site) {
				clients := s.StartClients("shop")
				time.Sleep(15 * time.Second)
				clients.Stop()

				operation := s.sendBackend(&pb.Backend{MaxConnections: 100})
				s.script("shop", "v1", failsAll)
				for range tc.failures {
					time.Sleep(7 * time.Second)
					if err := s.Request(s.Nodes[0], "shop"); err == nil {
						s.t.Fatal("the request succeeded, want a failure")
					}
				}
				s.wantResult(operation, tc.want)
			})
		})
	}
}

func TestRepeatedBackendChangeOnTwoNodesIsJudgedByRequests(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 2}, shop("min: 1"), func(s site) {
		defer s.StartClients("shop").Stop()
		time.Sleep(15 * time.Second)
		apply := "apply --at-once -f " + s.file("pools:\n"+strings.Replace(shop("min: 1"), "backend: {", "backend: {timeout: 1s, ", 1))

		s.script("shop", "v1", failsAll)
		s.expect(0, apply+" --no-wait")
		time.Sleep(20 * time.Second)
		s.expect(4, apply, "unchanged", "stays in effect")
	})
}

// A pipeline applies its file, and then deploys the image that ends the outage.
func TestUnchangedFileDoesNotBlockHotfix(t *testing.T) {
	for name, option := range map[string]string{"first backend": "", "backend that has worked": "timeout: 9s, "} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1"), func(s site) {
				defer s.StartClients("shop").Stop()
				time.Sleep(15 * time.Second)
				apply := "apply -f " + s.file("pools:\n"+strings.Replace(shop("min: 1"), "backend: {", "backend: {"+option, 1))
				s.expect(0, apply)

				s.script("shop", "v1", failsAll)
				time.Sleep(20 * time.Second)
				s.expect(0, apply+" --timeout 10s", "unchanged", "pool shop was already failing")
				s.expect(0, "deploy shop shop:v2")
			})
		})
	}
}

func TestBackendChangeIsJudgedWhenRepeatedAtOnce(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		defer s.StartClients("shop").Stop()
		time.Sleep(15 * time.Second)
		s.sendBackend(&pb.Backend{MaxConnections: 100})
		time.Sleep(2 * time.Second)
		s.script("shop", "v1", failsAll)
		s.wantResult(s.sendBackend(&pb.Backend{MaxConnections: 100}), failing)
	})
}

func TestBackendChangeIsNotJudgedByFailuresOfThePreviousOne(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		clients := s.StartClients("shop")
		time.Sleep(15 * time.Second)
		harmful := s.sendBackend(&pb.Backend{MaxConnections: 100})
		s.script("shop", "v1", failsAll)
		s.wantResult(harmful, failing)
		clients.Stop()
		for range 12 { // rare failures stay in the nodes' reports for longer
			time.Sleep(7 * time.Second)
			_ = s.Request(s.Nodes[0], "shop")
		}

		s.script("shop", "v1", works)
		s.wantResult(s.sendBackend(&pb.Backend{MaxConnections: 200}), complete)
	})
}

func TestBackendChangeNamesItsWaitAndItsEvidence(t *testing.T) {
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: nodes}, shop("min: 1"), func(s site) {
				defer s.StartClients("shop").Stop()
				time.Sleep(15 * time.Second)
				request := &pb.WatchOperationRequest{Name: s.sendBackend(&pb.Backend{MaxConnections: 100})}
				stream, err := pb.NewOperationServiceClient(s.Leader().Connect()).WatchOperation(s.Context(), request)
				s.check(err)

				var wait *pb.Wait
				var last *pb.Operation
				for m, err := stream.Recv(); err == nil; m, err = stream.Recv() {
					wait = cmp.Or(m.GetWait(), wait)
					last = m
				}
				if wait.GetMessage() == "" || wait.GetEndTime() == nil {
					t.Errorf("got the wait %v, want one with a message and an end", wait)
				}
				if got := last.GetEvidence(); len(got) != 1 || got[0].GetBasis() != "clients" {
					t.Errorf("got the evidence %v, want that of clients", got)
				}
			})
		})
	}
}

func TestVerdictOnABackendSurvivesARestart(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		defer s.StartClients("shop").Stop()
		time.Sleep(15 * time.Second)
		s.sendBackend(&pb.Backend{MaxConnections: 100})
		s.script("shop", "v1", failsAll)
		time.Sleep(5 * time.Second)

		s.Nodes[0].Stop()
		s.Nodes[0].Start()
		time.Sleep(time.Minute)
		s.wantResult(s.sendBackend(&pb.Backend{MaxConnections: 100}), failing)
	})
}
