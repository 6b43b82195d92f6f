package releases_test

import (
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
		s.wantResult(harmful, failed)

		duringOutage := s.sendBackend(&pb.Backend{MaxConnections: 400})
		s.wantResult(duringOutage, complete)
	})
}
