package cli

import (
	"maps"
	"net"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// replies are the responses of a scripted agent, by method.
type replies map[string]proto.Message

// serveReplies replaces the fake with a scripted agent. The watch of a change sends last, unless it is nil, and ends with an error.
func (b *bench) serveReplies(all replies, last *pb.Operation, end error) {
	b.stop()
	listener, err := new(net.ListenConfig).Listen(b.t.Context(), "unix", b.sock)
	if err != nil {
		b.t.Fatal(err)
	}
	watch := func(stream grpc.ServerStream) error {
		req := new(pb.WatchOperationRequest)
		if err := stream.RecvMsg(req); err != nil {
			return err
		}
		isOfPresent := !strings.HasPrefix(req.GetName(), change.OperationName("")) || strings.HasSuffix(req.GetName(), "."+change.Again)
		if isOfPresent {
			return stream.SendMsg(&pb.Operation{State: pb.Operation_STATE_SUCCEEDED})
		}
		if last != nil {
			_ = stream.SendMsg(last)
		}
		return end
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		if path.Base(method) == "WatchOperation" {
			return watch(stream)
		}
		if reply := all[path.Base(method)]; reply != nil {
			return stream.SendMsg(reply)
		}
		return status.Error(codes.Unimplemented, method)
	}))
	done := make(chan struct{})
	go func() { defer close(done); _ = server.Serve(listener) }()
	b.stop = func() { server.Stop(); <-done }
}

// waitingCommand is a command with an agent whose present state says that its change has succeeded.
type waitingCommand struct {
	args    string
	method  string
	respond func(operation string) proto.Message
	state   replies
}

func (c waitingCommand) run(t *testing.T, operation string, last *pb.Operation, end error) result {
	all := maps.Clone(c.state)
	all[c.method] = c.respond(operation)
	b := newBench(t)
	b.serveReplies(all, last, end)
	return b.run(strings.Fields(c.args + " --timeout 1m")...)
}

func waitingCommands(t *testing.T) map[string]waitingCommand {
	file := filepath.Join(t.TempDir(), "inventory")
	if err := os.WriteFile(file, []byte("11\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	now := timestamppb.New(epoch)
	shares := []*pb.SplitShare{{Pool: "pools/green", Weight: 100, Healthy: true}}
	pool := &pb.Pool{Name: "pools/web", Desired: proto.Int32(1), Serving: 1}
	pools := filepath.Join(t.TempDir(), "pools.yml")
	if err := os.WriteFile(pools, []byte("pools: [{name: web, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	applied := func(o string) proto.Message {
		return &pb.ApplyResponse{Object: &pb.ApplyResponse_Pool{Pool: &pb.PoolChange{Pool: pool, Created: true}}, Operation: o}
	}
	return map[string]waitingCommand{
		"apply":   {args: "apply " + pools, method: "Apply", respond: applied, state: replies{"GetPool": pool}},
		"restore": {args: "restore --yes " + pools, method: "Apply", respond: applied, state: replies{"GetPool": pool}},
		"scale": {
			args: "scale web=1", method: "ScalePool", state: replies{"GetPool": pool},
			respond: func(o string) proto.Message {
				return &pb.ScalePoolResponse{Pool: pool, PreviousDesired: 2, Operation: o}
			},
		},
		"traffic": {
			args: "traffic web green=100 --yes", method: "ShiftTraffic",
			respond: func(o string) proto.Message { return &pb.Split{Name: "pools/web", StartTime: now, Operation: &o} },
			state:   replies{"GetSplit": &pb.Split{Name: "pools/web", StartTime: now, Shares: shares}},
		},
		"job run": {
			args: "job run web report", method: "RunJob",
			respond: func(o string) proto.Message { return &pb.RunJobResponse{RunId: "r", Operation: o} },
			state: replies{"ListJobs": &pb.ListJobsResponse{Jobs: []*pb.JobStatus{{
				Runs: []*pb.JobRun{{Id: "r", State: "succeeded", EndTime: now, Output: []string{"42 rows"}}},
			}}}},
		},
		"node replace": {
			args: "node replace lb-1 --yes", method: "ReplaceNodes",
			respond: func(o string) proto.Message {
				return &pb.ReplaceNodesResponse{Nodes: []string{"nodes/lb-1"}, Operation: o}
			},
			state: replies{"ListNodes": &pb.ListNodesResponse{}},
		},
		"import": {
			args: "droplet import " + file, method: "ImportDroplets",
			respond: func(o string) proto.Message {
				return &pb.ImportDropletsResponse{Pool: &pb.Pool{Name: "pools/web"}, Importing: []int64{11}, Operation: o}
			},
			state: replies{
				"ListEvents":   &pb.ListEventsResponse{},
				"ListDroplets": &pb.ListDropletsResponse{Droplets: []*pb.Droplet{{Id: 11, Phase: pb.Phase_PHASE_SERVING}}},
			},
		},
	}
}

func TestExitCodeIsTheOperations(t *testing.T) {
	last := &pb.Operation{
		Title: "Changing web", State: pb.Operation_STATE_FAILED, Outcome: api.OutcomeSuperseded,
		Steps: []*pb.OperationStep{{Kind: string(change.Size), Pool: "web"}},
		Items: []*pb.OperationItem{{DropletId: 11, State: pb.Operation_STATE_FAILED}},
	}
	end := api.WithOutcome(change.PoolOverridden("web", "desired"), api.OutcomeSuperseded)
	for name, command := range waitingCommands(t) {
		t.Run(name, func(t *testing.T) {
			if got := command.run(t, change.OperationName("a"), last, end); got.exit != ExitStale {
				t.Errorf("exit code %d, want %d\n%s%s", got.exit, ExitStale, got.out, got.err)
			}
		})
	}
}

// The present state of these agents says that the change has succeeded, but only an operation may decide that.
func TestResultIsUnknownWithoutOperation(t *testing.T) {
	for situation, agent := range map[string]struct {
		operation string
		fix       string
	}{
		"older agent":       {"", "upgrade"},
		"lost by the store": {change.OperationName("a"), "`doproxy operation follow`"},
	} {
		for name, command := range waitingCommands(t) {
			t.Run(situation+"/"+name, func(t *testing.T) {
				got := command.run(t, agent.operation, nil, &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound})
				wantUnknownResult(t, got, agent.fix)
			})
		}
	}
}

func TestOperationIsLostDuringTheWait(t *testing.T) {
	last := &pb.Operation{
		Title: "Changing web", State: pb.Operation_STATE_RUNNING, Steps: []*pb.OperationStep{{Kind: string(change.Size), Pool: "web"}},
		Items: []*pb.OperationItem{{DropletId: 11, State: pb.Operation_STATE_RUNNING}},
	}
	for name, command := range waitingCommands(t) {
		t.Run(name, func(t *testing.T) {
			got := command.run(t, change.OperationName("a"), last, &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound})
			wantUnknownResult(t, got, "`doproxy operation follow`")
		})
	}
}

func wantUnknownResult(t *testing.T, got result, fix string) {
	t.Helper()
	if got.exit != ExitFailed {
		t.Errorf("exit code %d, want %d", got.exit, ExitFailed)
	}
	if strings.Contains(got.out, "Success") {
		t.Errorf("got %q, want no success", got.out)
	}
	if !strings.Contains(got.err, "its result is unknown") || !strings.Contains(got.err, fix) || strings.Contains(got.err, "continues") {
		t.Errorf("got %q, want an unknown result, with %s in its fix", got.err, fix)
	}
}
