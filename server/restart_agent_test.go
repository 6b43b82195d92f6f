package server_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestRestartAgent(t *testing.T) {
	c := newCluster(t, 2)
	c.members()
	first, second := time.Unix(100, 5e6).UTC(), time.Unix(200, 0).UTC()
	node := func(started time.Time, supervisor string) {
		c.report(&inventory.Node{Name: "lb2", HAProxy: "running", Started: started, Supervisor: supervisor, Version: "1.0.0"})
	}
	restart := func(req *pb.RestartAgentRequest) (*pb.Node, error) {
		req.Name = "nodes/lb2"
		return c.nodes[0].control.RestartAgent(t.Context(), req)
	}
	asked := func() time.Time { return c.nodes[0].mirror.State().Members.Get("lb2").Restart }

	node(first, "")
	_, err := restart(&pb.RestartAgentRequest{})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNoSupervisor)
	node(first, "systemd")
	must(restart(&pb.RestartAgentRequest{ValidateOnly: true}))
	if !asked().IsZero() {
		t.Fatal("a dry run is on record")
	}
	req := &pb.RestartAgentRequest{StartTime: timestamppb.New(first)}
	if n := must(restart(req)); n.Version != "1.0.0" || !asked().Equal(first) {
		t.Errorf("%v; on record is %v", n, asked())
	}
	waitEvent(t, c.nodes[0], "node.agent_restarted")
	// The same request again, because its answer was lost, ends no later agent.
	node(second, "systemd")
	if must(restart(req)); !asked().Equal(first) {
		t.Errorf("on record is %v", asked())
	}
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Node("lb2"), Delete: true}}})
	must(restart(req))
	_, err = restart(&pb.RestartAgentRequest{StartTime: timestamppb.New(second)})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonNodeSilent)
}

// Two people who restart agents at the same time never have two nodes away.
//
//test:race
func TestOneRestartAtATime(t *testing.T) {
	c := newCluster(t, 3)
	c.members()
	report := func(name string, started time.Time) {
		c.report(&inventory.Node{Name: name, HAProxy: "running", Started: started, Supervisor: "systemd"})
	}
	first, second := time.Unix(100, 0).UTC(), time.Unix(200, 0).UTC()
	for _, name := range []string{"lb1", "lb2", "lb3"} {
		report(name, first)
	}
	api1 := c.nodes[0].control
	restart := func(name string, reserve bool) error {
		_, err := api1.RestartAgent(t.Context(), &pb.RestartAgentRequest{Name: "nodes/" + name, ReserveOnly: reserve})
		return err
	}
	refused := func(name, why string) {
		t.Helper()
		err := restart(name, false)
		wantProblem(t, err, codes.FailedPrecondition, api.ReasonRestartUnderWay)
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("got %v, want %s", err, why)
		}
	}

	// Asked for at once, one of two is taken.
	results := make(chan error)
	for _, name := range []string{"lb2", "lb3"} {
		go func() { results <- restart(name, false) }()
	}
	if a, b := <-results, <-results; (a == nil) == (b == nil) {
		t.Fatalf("two restarts at once: %v, %v", a, b)
	}
	away, other := "lb2", "lb3"
	if c.nodes[0].mirror.State().Members.Get("lb2").Restart.IsZero() {
		away, other = other, away
	}
	refused(other, "node "+away+" has not finished its restart, requested by ")
	report(away, second)

	// A node that is drained before its restart keeps the others from theirs too.
	if err := restart(other, true); err != nil {
		t.Fatal(err)
	}
	if m := c.nodes[0].mirror.State().Members.Get(other); !m.Restart.IsZero() {
		t.Errorf("a reserved restart ends the agent: %+v", m)
	}
	drain := func(name string) *pb.Node {
		return must(must(api1.DrainNode(t.Context(), &pb.DrainNodeRequest{Name: "nodes/" + name, NoWait: true})).Recv()).Node
	}
	if n := drain(other); !n.DrainedForRestart {
		t.Errorf("it is not known that %v is drained for its restart", n)
	}
	refused("lb1", "node "+other+" is drained for its restart")
	if err := restart(other, false); err != nil {
		t.Error(err)
	}
	report(other, second)
	refused("lb1", "node "+other+" is drained for its restart")
	if n := must(api1.UndrainNode(t.Context(), &pb.UndrainNodeRequest{Name: "nodes/" + other})); n.DrainedForRestart {
		t.Errorf("%v is back in service", n)
	}
	if n := drain(away); n.DrainedForRestart {
		t.Errorf("%v is drained for a restart that it is back from", n)
	}
	must(api1.UndrainNode(t.Context(), &pb.UndrainNodeRequest{Name: "nodes/" + away}))
	if err := restart("lb1", false); err != nil {
		t.Error(err)
	}
}

// A rolling restart is on record once, in the order in which agents restart, and refuses what would not come back.
func TestRestartAgents(t *testing.T) {
	c := newCluster(t, 3)
	c.members()
	api1 := c.nodes[0].control
	report := func(name, supervisor string) {
		c.report(&inventory.Node{Name: name, HAProxy: "running", Started: time.Unix(100, 0).UTC(), Supervisor: supervisor, Version: "1.0.0",
			Features: inventory.KnownFeatures()})
	}
	request := func(req *pb.RestartAgentsRequest) (names []string, err error) {
		res, err := api1.RestartAgents(t.Context(), req)
		for _, n := range res.GetAgents() {
			names = append(names, n.GetNode())
		}
		return names, err
	}
	refused := func(code codes.Code, reason, words string, req *pb.RestartAgentsRequest) {
		t.Helper()
		_, err := request(req)
		wantProblem(t, err, code, reason)
		if !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, want %s", err, words)
		}
	}
	report("lb1", "systemd")
	report("lb2", "")
	report("lb3", "")
	refused(codes.NotFound, api.ReasonNodeNotFound, "lb9", &pb.RestartAgentsRequest{Nodes: []string{"nodes/lb1", "nodes/lb9"}})
	refused(codes.InvalidArgument, api.ReasonInvalid, "nodes[1]", &pb.RestartAgentsRequest{Nodes: []string{"nodes/lb1", "lb2"}})
	refused(codes.InvalidArgument, api.ReasonInvalid, "timeout", &pb.RestartAgentsRequest{Timeout: durationpb.New(-time.Second)})
	refused(codes.FailedPrecondition, api.ReasonNoSupervisor, "lb2, lb3; nothing was changed", &pb.RestartAgentsRequest{})
	report("lb2", "systemd")
	report("lb3", "systemd")
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Leader(), Value: []byte("lb1")}}})
	want := []string{"nodes/lb2", "nodes/lb3", "nodes/lb1"}
	if got := must(request(&pb.RestartAgentsRequest{ValidateOnly: true})); !slices.Equal(got, want) || c.nodes[0].mirror.State().Restart != nil {
		t.Errorf("the order is %v, and on record is %+v", got, c.nodes[0].mirror.State().Restart)
	}
	req := &pb.RestartAgentsRequest{RequestId: "r1", Drain: true, Confirm: true}
	for range 2 {
		if got := must(request(req)); !slices.Equal(got, want) {
			t.Errorf("the order is %v", got)
		}
	}
	refused(codes.FailedPrecondition, api.ReasonRestartUnderWay, "in progress on lb2, requested by ", &pb.RestartAgentsRequest{Nodes: []string{"nodes/lb3"}})

	// A person who works on a drained node has its agent restarted, by either method.
	for _, goOn := range []func() error{
		func() error {
			_, err := api1.RestartAgent(t.Context(), &pb.RestartAgentRequest{Name: "nodes/lb2"})
			return err
		},
		func() error { _, err := request(&pb.RestartAgentsRequest{Nodes: []string{"nodes/lb2"}}); return err },
	} {
		next := c.nodes[0].mirror.State().Restart.Clone()
		next.Current().Phase = inventory.RestartHeld
		c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, next, 0)}})
		if err := goOn(); err != nil || c.nodes[0].mirror.State().Restart.Current().Phase != inventory.RestartConfirmed {
			t.Errorf("%v, and the phase is %q", err, c.nodes[0].mirror.State().Restart.Current().Phase)
		}
	}
}

// Anybody with the role ends a rolling restart early, at any node, and no other work like that.
func TestCancelOperation(t *testing.T) {
	c := newCluster(t, 2)
	c.members()
	operations := pb.NewOperationServiceClient(c.nodes[1].conn)
	cancel := func(name string) (*pb.Operation, error) {
		return operations.CancelOperation(t.Context(), &pb.CancelOperationRequest{Name: "operations/" + name})
	}
	_, err := cancel("restart")
	wantProblem(t, err, codes.NotFound, api.ReasonRequestNotFound)
	_, err = cancel("nodes.lb1.drain")
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonOperationStopped)
	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, &inventory.RollingRestart{
		Requested: time.Unix(100, 0), Steps: []inventory.RestartStep{{Node: "lb1"}}}, 0)}})
	if m := must(cancel("restart")); m.GetTarget() != "nodes/lb1" || c.nodes[1].mirror.State().Restart.Cancelled.IsZero() {
		t.Errorf("%v; on record is %+v", m, c.nodes[1].mirror.State().Restart)
	}
}
