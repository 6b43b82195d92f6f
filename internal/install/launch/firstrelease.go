package launch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// awaitVerdicts asks the cluster whether each pool is failing. In a first launch, it waits until the leader has judged the web pools.
func (w *waiter) awaitVerdicts(ctx context.Context) error {
	isFirst := w.folder.read().Unfinished != nil
	s, err := w.status(ctx)
	if err != nil {
		return err
	}
	for _, p := range s.GetPools() {
		isWeb := !p.GetWorker() && p.GetMembers() == nil && p.GetBackend().GetTcpPort() == 0
		isLeftToRollout := p.GetActiveRollout() != nil && !hasChecks(p)
		switch {
		case p.GetServing() == 0, isLeftToRollout, slices.Contains(w.unrecovered, poolID(p)):
		case isFirst && isWeb:
			err = w.awaitVerdict(ctx, p)
		default:
			w.readVerdict(ctx, p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readVerdict records a pool that the cluster knows to be failing. No other error says that, such as one of an older version.
func (w *waiter) readVerdict(ctx context.Context, p *pb.Pool) {
	_, err := watchOperation(ctx, w.member, "pools."+poolID(p)+"."+api.OperationVerdict, func(*pb.Operation) {})
	if isFailingPool(err) {
		w.addFailing(ctx, p, err)
	}
}

// isFailingPool reports whether an operation, or a command that waited for one, has ended because it leaves a pool failing.
func isFailingPool(err error) bool {
	return err != nil && clierr.From(err).Metadata()[api.MetadataOutcome] == api.OutcomeFailing
}

// addFailing records a pool whose operation has ended with an error.
func (w *waiter) addFailing(ctx context.Context, p *pb.Pool, err error) {
	w.steps.Failed("release "+poolID(p), "failing")
	logs := "logs --pool " + poolID(p)
	if p.GetTemplate().GetContainer() != nil {
		logs = "logs " + poolID(p) + " --app"
	}
	w.failing = append(w.failing, failingPool{
		id: poolID(p), message: output.Sanitize(status.Convert(err).Message()), isCorrectable: w.canRerunCorrect(ctx, p),
		fixes: []string{
			fmt.Sprintf("see `%s %s`", w.commandPrefix(), logs),
			w.correctionFix(ctx, p) + "; a rebuilt image needs a new tag",
		},
	})
}

// failingPool is a pool that a launch leaves failing.
type failingPool struct {
	id, message string
	fixes       []string
	// isCorrectable means that the next run applies a corrected file to it.
	isCorrectable bool
}

// endFirstLaunch records that the first launch has ended, unless the next run can still correct a failing pool.
func (w *waiter) endFirstLaunch() error {
	if slices.ContainsFunc(w.failing, func(p failingPool) bool { return p.isCorrectable }) {
		return nil
	}
	return w.folder.change(func(r *record) { r.Unfinished = nil })
}

// failingError returns the error of a launch that leaves pools failing, or nil.
func (w *waiter) failingError() error {
	if len(w.failing) == 0 {
		return nil
	}
	var messages, fixes []string
	for _, p := range w.failing {
		messages = append(messages, p.message)
		fixes = append(fixes, p.fixes...)
	}
	cause := api.WithOutcome(api.OperationStopped("", strings.Join(messages, "; ")), api.OutcomeFailing)
	return &cli.Failure{Op: op, Err: cause, Exit: cli.ExitRefused, Fix: fixes}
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
		w.addFailing(ctx, p, err)
		return nil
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
