package releases_test

import (
	"slices"
	"testing"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/test/agenttest"
)

//test:tier core
func TestOperationsOutliveTheNodeThatTookThem(t *testing.T) {
	options := agenttest.Options{Launched: true, ReservedIP: true, Supervisor: "systemd"}
	runWith(t, options, shop("min: 1")+"load_balancers: {count: 3}\n", func(s site) {
		old := s.Nodes[0]
		other := s.Nodes[1]
		name := api.NodeName(old.Name)

		started := s.State().Nodes.Get(old.Name).Started
		restart, err := pb.NewNodeServiceClient(old.Connect()).RestartAgent(s.Context(), &pb.RestartAgentRequest{Name: name})
		s.check(err)
		s.wantResultOn(other, restart.GetOperation(), complete)
		if got := s.State().Nodes.Get(old.Name).Started; !got.After(started) {
			s.t.Errorf("the agent started at %s, want after %s", got, started)
		}

		replace, err := pb.NewNodeServiceClient(old.Connect()).ReplaceNodes(s.Context(), &pb.ReplaceNodesRequest{Nodes: []string{name}})
		s.check(err)
		s.wantResultOn(other, replace.GetOperation(), complete)
		if got := api.NodeIDs(s.State()); slices.Contains(got, old.Name) {
			s.t.Errorf("got the nodes %v, want them without %s", got, old.Name)
		}
	})
}
