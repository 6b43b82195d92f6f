package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// RestartAgents puts a rolling restart on record, which goes on while it is watched.
func (f *fake) RestartAgents(_ context.Context, req *doproxyv1.RestartAgentsRequest) (*doproxyv1.RestartAgentsResponse, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(req.GetNodes()) == 1 {
		if next := f.restart.Restart.Confirmed(output.NodeID(req.GetNodes()[0])); next != nil {
			f.restart.Restart = next
			return api.RestartToProto(next), nil
		}
	}
	next := &inventory.RollingRestart{Drain: req.GetDrain(), Confirm: req.GetConfirm(), Patience: inventory.Duration(req.GetTimeout().AsDuration())}
	for _, n := range f.nodes {
		if len(req.GetNodes()) == 0 || slices.Contains(req.GetNodes(), n.GetName()) {
			next.Steps = append(next.Steps, inventory.RestartStep{Node: output.NodeID(n.GetName()), Version: n.GetVersion()})
		}
	}
	for _, name := range req.GetNodes() {
		if _, err := f.node(name); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(next.Steps, func(a, b inventory.RestartStep) int { return cmp.Compare(f.rank(a), f.rank(b)) })
	if !req.GetValidateOnly() {
		f.restart.Restart = next
	}
	return api.RestartToProto(next), nil
}

// rank is 1 for the leader, whose agent restarts last.
func (f *fake) rank(step inventory.RestartStep) int {
	if n, err := f.node("nodes/" + step.Node); err == nil && n.GetLeader() {
		return 1
	}
	return 0
}

func (f *fake) CancelOperation(_ context.Context, req *doproxyv1.CancelOperationRequest) (*doproxyv1.Operation, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.restart.Restart.Cancelled, f.restart.Restart.Ended = f.now(), f.now()
	m, _ := api.RestartOperation(&f.restart, f.now())
	return m, nil
}

// watchRestart carries a rolling restart out, and shows each step.
func (f *fake) watchRestart(stream grpc.ServerStreamingServer[doproxyv1.Operation]) error {
	for {
		f.mu.Lock()
		m, err := api.RestartOperation(&f.restart, f.now())
		if step := f.restart.Restart.Current(); step != nil && step.Phase == inventory.RestartDraining {
			m.Message = "draining: 1 address, 1 DNS record"
		}
		f.restart.Restart = f.restartNext(f.restart.Restart.Clone())
		f.mu.Unlock()
		if err := stream.Send(m); err != nil || m.GetState() == doproxyv1.Operation_STATE_SUCCEEDED {
			return err
		}
		if err != nil {
			return err
		}
		if !f.rest(stream.Context()) {
			return stream.Context().Err()
		}
	}
}

// restartNext is what the leader makes of a rolling restart. Under the lock.
func (f *fake) restartNext(r *inventory.RollingRestart) *inventory.RollingRestart {
	step := r.Current()
	if !r.IsUnderWay() {
		return r
	}
	n, _ := f.node("nodes/" + step.Node)
	switch {
	case step.Phase == inventory.RestartHeld:
	case step.Phase == inventory.RestartPending && r.Drain && n.GetDrainTime() == nil:
		step.Phase, n.DrainTime, n.DrainedForRestart = inventory.RestartDraining, timestamppb.New(f.now()), true
	case step.Phase == inventory.RestartDraining && r.Confirm:
		step.Phase = inventory.RestartHeld
	case step.Phase != inventory.RestartRequested:
		step.Phase = inventory.RestartRequested
	case n.GetName() == f.stuck:
		r.Ended, r.Error = f.now(), fmt.Sprintf("it is not back %v after its restart: its agent is silent", time.Duration(r.Patience))
	default:
		n.Version, n.StartTime = f.installed, timestamppb.New(f.now())
		step.Phase, step.NextVersion = inventory.RestartDone, f.installed
		if n.GetDrainedForRestart() {
			n.DrainTime, n.DrainedForRestart = nil, false
		}
	}
	return r
}
