package launch

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/model/condition"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// bootStep returns what the first of a container pool's booting droplets is doing, or "" if that is not known.
func (w *waiter) bootStep(ctx context.Context, p *pb.Pool) string {
	if p.GetStarting() == 0 || p.GetTemplate().GetContainer() == nil {
		return ""
	}
	list, _ := call(ctx, w.member, (*client.Client).ListDroplets, &pb.ListDropletsRequest{Parent: p.GetName()}) // the next round asks again
	for _, d := range list.GetDroplets() {
		if d.GetBootMessage() != "" {
			return d.GetHostname() + ": " + d.GetBootMessage()
		}
	}
	return ""
}

// showCauses prints why a pool's droplets are not healthy yet, unless that may be about those of a template that was corrected since.
func (w *waiter) showCauses(ctx context.Context, p *pb.Pool, conditions []*pb.Condition) {
	if p.GetServing() == 0 && p.GetActiveRollout().GetOutdated() > 0 {
		return
	}
	w.showFirstCrash(p)
	w.showFailingCheck(ctx, p, conditions)
}

// showFirstCrash prints the log of a pool's first crash, while its droplets keep trying.
func (w *waiter) showFirstCrash(p *pb.Pool) {
	if f := p.GetStartFailure(); f.GetRetrying() && !slices.Contains(w.crashed, p.GetName()) {
		w.crashed = append(w.crashed, p.GetName())
		w.steps.ShowLog("pool "+poolID(p)+": "+f.GetMessage(), f.GetLog())
	}
}

// showFailingCheck prints once why a running container fails its health check, because a terminal cuts off the pool's row.
func (w *waiter) showFailingCheck(ctx context.Context, p *pb.Pool, conditions []*pb.Condition) {
	for _, c := range conditions {
		isFailingCheck := c.GetPool() == p.GetName() && c.GetType() == string(condition.PoolCheckFailing)
		if !isFailingCheck || p.GetTemplate().GetContainer() == nil || slices.Contains(w.explained, c.GetMessage()) {
			continue
		}
		w.explained = append(w.explained, c.GetMessage())
		w.steps.ShowLog(c.GetMessage()+"; "+c.GetFix(), nil)
		w.steps.ShowLog("Still waiting, in case the application is slow to start. If it is not, press Ctrl-C, "+w.correctionFix(ctx, p)+".", nil)
	}
}

// correctionFix says how a corrected file reaches a pool.
func (w *waiter) correctionFix(ctx context.Context, p *pb.Pool) string {
	if w.canRerunCorrect(ctx, p) {
		return "correct " + w.file + " or the files that it names, and run the same command again"
	}
	return "correct the pool's file, and run `" + w.applyCommand() + "`"
}

// canRerunCorrect reports whether the next run will apply the file to a pool, and to the source of its image and secrets if it is linked.
func (w *waiter) canRerunCorrect(ctx context.Context, p *pb.Pool) bool {
	first := w.folder.read().Unfinished
	if first == nil || w.file == "" {
		return false
	}
	mayChange := func(p *pb.Pool) bool {
		why, _ := first.whyKept(ctx, w.member, poolID(p), p) // after an error, the next run decides
		return why == ""
	}
	if !mayChange(p) {
		return false
	}

	from := p.GetTemplate().GetContainer().GetFrom()
	if from == "" {
		return true
	}
	pools := statusOf(ctx, w.member).GetPools()
	i := slices.IndexFunc(pools, func(source *pb.Pool) bool { return poolID(source) == from })
	if i < 0 {
		return false
	}
	// A source that has not failed may serve by the next run, which then skips it.
	return pools[i].GetStartFailure() != nil && mayChange(pools[i])
}

// startError is the failure of a pool's application. Repeating the command unchanged does not end it.
type startError struct{ error }

func (e startError) Unwrap() error { return e.error }

// hasFailedToStart reports whether a pool's containers will not serve without the user's help.
func hasFailedToStart(p *pb.Pool) bool {
	mayStillStart := p.GetStarting() > 0 && p.GetCreateBackoff().GetFailures() <= 1
	return p.GetStartFailure() != nil && p.GetServing() == 0 && !mayStillStart
}

// startObstacle returns why none of a pool's droplets will start without the user's help, or nil.
func (w *waiter) startObstacle(ctx context.Context, p *pb.Pool) error {
	if !hasFailedToStart(p) {
		return w.pauseObstacle(ctx, p)
	}

	retry := "resume"
	rollout, _ := call(ctx, w.member, (*client.Client).GetRollout, &pb.GetRolloutRequest{Name: api.RolloutName(poolID(p))}) // only for the fix
	if rollout.GetPause() != nil || api.ReleaseFix(poolID(p), rollout.GetReleaseCommandState()) != "" {
		retry = "rollout resume"
	}
	f := p.GetStartFailure()
	cause := &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonOperationStopped, Subject: p.GetName(),
		Message: "pool " + poolID(p) + ": " + f.GetMessage(), Metadata: map[string]string{api.MetadataLog: strings.Join(f.GetLog(), "\n")}}
	return &cli.Failure{Op: op, Err: startError{cause}, Fix: []string{
		w.correctionFix(ctx, p) + "; a rebuilt image needs a new tag",
		fmt.Sprintf("if the cause was elsewhere, such as in a database, retry with `%s %s %s`", w.commandPrefix(), retry, poolID(p)),
	}}
}

// pauseObstacle returns an error if the rollout of a first launch's correction waits for the user.
func (w *waiter) pauseObstacle(ctx context.Context, p *pb.Pool) error {
	pause := p.GetActiveRollout().GetPause()
	if pause == nil || p.GetServing() > 0 || w.folder.read().Unfinished == nil {
		return nil
	}
	return refused("the rollout of pool "+poolID(p)+" is waiting: "+api.RolloutPauseText(pause),
		"continue it with `"+w.commandPrefix()+" rollout resume "+poolID(p)+"`", "or "+w.correctionFix(ctx, p))
}
