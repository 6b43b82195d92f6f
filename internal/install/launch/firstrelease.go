package launch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// awaitVerdicts waits until the leader has judged the web pools of a first launch. It fails if a declared check does.
func (w *waiter) awaitVerdicts(ctx context.Context) error {
	if w.folder.read().Unfinished == nil {
		return nil
	}
	s, err := w.status(ctx)
	if err != nil {
		return err
	}
	for _, p := range s.GetPools() {
		isWeb := !p.GetWorker() && p.GetMembers() == nil && p.GetBackend().GetTcpPort() == 0
		servesRequests := isWeb && p.GetServing() > 0
		isLeftToRollout := p.GetActiveRollout() != nil && !hasChecks(p)
		if !servesRequests || isLeftToRollout {
			continue
		}
		if err := w.awaitVerdict(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

func (w *waiter) awaitVerdict(ctx context.Context, p *pb.Pool) error {
	place := "release " + poolID(p)
	last, err := watchOperation(ctx, w.member, "pools."+poolID(p)+"."+api.OperationRollout, func(m *pb.Operation) {
		if m.GetState() == pb.Operation_STATE_RUNNING {
			w.steps.Set(place, describeWait(output.Sanitized(m)))
		}
	})
	switch {
	case client.ReasonOf(err) == api.ReasonOperationStopped:
		w.steps.Failed(place, "failed")
		cause := errors.New(output.Sanitize(status.Convert(err).Message()))
		return &cli.Failure{Op: op, Err: startError{cause}, Exit: cli.ExitRefused, Fix: []string{
			fmt.Sprintf("see `%s logs %s --app`", w.commandPrefix(), poolID(p)),
			w.correctionFix(ctx, p) + "; a rebuilt image needs a new tag",
		}}
	case err != nil:
		return err
	}

	state := "not judged"
	for _, e := range output.Sanitized(last).GetEvidence() {
		if e.GetPool() != poolID(p) {
			continue
		}
		state = e.GetMessage()
		if e.GetVerdict() != string(inventory.VerdictPassed) {
			w.unverified = append(w.unverified, fmt.Sprintf("pool %s: the release is unverified: %s", poolID(p), state))
			state = "unverified"
		}
	}
	w.steps.Done(place, state)
	return nil
}

// describeWait says what an operation waits for, and until when.
func describeWait(m *pb.Operation) string {
	switch wait := m.GetWait(); {
	case wait == nil:
		return m.GetMessage()
	case wait.GetEndTime() == nil:
		return "waiting for " + wait.GetMessage()
	default:
		return fmt.Sprintf("waiting until %s for %s", wait.GetEndTime().AsTime().Local().Format(time.TimeOnly), wait.GetMessage())
	}
}

func hasChecks(p *pb.Pool) bool {
	return len(p.GetRollout().GetChecks()) > 0 && p.GetRollout().GetGuard() != string(inventory.ActionNone)
}

// hasUnprovenChecks reports whether a pool declares checks, and its release has not been verified.
func hasUnprovenChecks(ctx context.Context, member dialer, p *pb.Pool) (bool, error) {
	if !hasChecks(p) {
		return false, nil
	}
	r, err := call(ctx, member, (*client.Client).GetRollout, &pb.GetRolloutRequest{Name: api.RolloutName(poolID(p))})
	return r.GetGuard().GetVerdict() != string(inventory.VerdictPassed), err
}
