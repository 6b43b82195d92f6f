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
		if !strings.HasPrefix(req.GetName(), change.OperationName("")) {
			return stream.SendMsg(&pb.Operation{State: pb.Operation_STATE_SUCCEEDED})
		}
		if strings.HasSuffix(req.GetName(), "."+change.Again) { // as the first released agents with operations do
			return &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound}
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
	success string
}

func (c waitingCommand) run(t *testing.T, operation string, last *pb.Operation, end error) result {
	all := maps.Clone(c.state)
	all[c.method] = c.respond(operation)
	b := newBench(t)
	b.serveReplies(all, last, end)
	return b.run(strings.Fields(c.args + " --timeout 1m")...)
}

func (c waitingCommand) wantSuccess(t *testing.T, got result) {
	t.Helper()
	if got.exit != 0 {
		t.Errorf("exit code %d, want 0\n%s", got.exit, got.err)
	}
	if got.out != c.success {
		t.Errorf("got %q, want %q", got.out, c.success)
	}
}

func waitingCommands(t *testing.T) map[string]waitingCommand {
	file := filepath.Join(t.TempDir(), "inventory")
	if err := os.WriteFile(file, []byte("11\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	now := timestamppb.New(epoch)
	shares := []*pb.SplitShare{{Pool: "pools/green", Weight: 100, Healthy: true}}
	return map[string]waitingCommand{
		"traffic": {
			args: "traffic web green=100 --yes", method: "ShiftTraffic", success: "green 100%\n",
			respond: func(o string) proto.Message { return &pb.Split{Name: "pools/web", StartTime: now, Operation: &o} },
			state:   replies{"GetSplit": &pb.Split{Name: "pools/web", StartTime: now, Shares: shares}},
		},
		"job run": {
			args: "job run web report", method: "RunJob", success: "  | 42 rows\nSuccess: job report succeeded.\n",
			respond: func(o string) proto.Message { return &pb.RunJobResponse{RunId: "r", Operation: o} },
			state: replies{"ListJobs": &pb.ListJobsResponse{Jobs: []*pb.JobStatus{{
				Runs: []*pb.JobRun{{Id: "r", State: "succeeded", EndTime: now, Output: []string{"42 rows"}}},
			}}}},
		},
		"node replace": {
			args: "node replace lb-1 --yes", method: "ReplaceNodes", success: "Success: replaced lb-1.\n",
			respond: func(o string) proto.Message {
				return &pb.ReplaceNodesResponse{Nodes: []string{"nodes/lb-1"}, Operation: o}
			},
			state: replies{"ListNodes": &pb.ListNodesResponse{}},
		},
		"import": {
			args: "droplet import " + file, method: "ImportDroplets", success: "Success: 11 imported and added to backend.\n",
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

func TestCommandsWaitWithoutOperation(t *testing.T) {
	for situation, agent := range map[string]struct {
		operation string
		end       error
	}{
		"older agent":         {"", status.Error(codes.Internal, "there is nothing to watch")},
		"watch on older node": {change.OperationName("a"), api.Invalid("name", "changes.a", "is not an operation name")},
		"lost by the store":   {change.OperationName("a"), &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound}},
	} {
		for name, command := range waitingCommands(t) {
			t.Run(situation+"/"+name, func(t *testing.T) {
				command.wantSuccess(t, command.run(t, agent.operation, nil, agent.end))
			})
		}
	}
}

func TestImportWaitsOnAgentThatOnlyCountsDroplets(t *testing.T) {
	command := waitingCommands(t)["import"]
	counts := &pb.Operation{Title: "Importing droplets into web", State: pb.Operation_STATE_RUNNING, Message: "serving 0/1"}
	command.wantSuccess(t, command.run(t, change.OperationName("a"), counts, status.Error(codes.DataLoss, "the watch has lasted too long")))
}
