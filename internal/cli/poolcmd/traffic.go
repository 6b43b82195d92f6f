package poolcmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// splitInterval is the least time between two reads of a split. A shift that ends sooner shows no progress.
const splitInterval = 500 * time.Millisecond

func trafficCommand(c *session.CLI) *cobra.Command {
	req := new(doproxyv1.ShiftTrafficRequest)
	cmd := &cobra.Command{
		Use: "traffic POOL [TARGET=PERCENT]", GroupID: command.GroupPools, Short: "Show, shift or roll back a traffic split",
		Long: "Show or change the weights of a pool's backend.split. The leader analyzes each step like a\n" +
			"canary and rolls back if it fails, even if this command is interrupted.",
		Args: cobra.RangeArgs(1, 2), ValidArgsFunction: command.CompletePools(c, 1),
		Example: "  doproxy traffic blue\n  doproxy traffic blue green=100 --steps 10,50\n  doproxy traffic blue --rollback",
	}
	var yes bool
	command.YesFlag(cmd, &yes)
	command.RemoveSafeguardsFlag(cmd, &req.RemoveSafeguards)
	wait := command.WaitFlags(cmd)
	command.DryRunFlag(cmd, &req.ValidateOnly, "show the first step")
	cmd.Flags().Int32SliceVar(&req.Steps, "steps", nil, "`percentages` to pass first, such as 10,50")
	cmd.Flags().BoolVar(&req.Rollback, "rollback", false, "restore the weights from before the last shift")
	cmd.Flags().BoolVar(&req.Force, "force", false, "skip the analysis and the check for healthy droplets")
	cmd.RunE = c.Run(func(s *session.Session, args []string) (err error) {
		req.Name = output.PoolName(args[0])
		if !req.GetValidateOnly() {
			req.RequestId = session.NewRequestID()
		}
		if len(args) > 1 {
			target, percent, _ := strings.Cut(args[1], "=")
			weight, err := strconv.ParseInt(strings.TrimSuffix(percent, "%"), 10, 32)
			if err != nil {
				return clierr.Usagef("%q must be a pool and a percentage, such as green=10", args[1])
			}
			req.Target, req.Weight = target, int32(weight)
		}
		var split *doproxyv1.Split
		if len(args) == 1 && !req.GetRollback() && !req.GetForce() && len(req.GetSteps()) == 0 {
			split, err = s.GetSplit(s.Ctx, &doproxyv1.GetSplitRequest{Name: req.GetName()})
		} else if split, err = beginShift(s, req, yes); err == nil && wait() && !req.GetValidateOnly() {
			split, err = awaitShift(s, split)
		}
		if err != nil {
			return err
		}
		text := splitView{output.Sanitized(split)}.Plain()
		if req.GetValidateOnly() {
			text += " (dry run)"
		}
		return s.Show(split, text+"\n")
	})
	return cmd
}

// beginShift requests a shift. If the cluster rejects it because it makes protected URLs public, a terminal is asked, unless yes is set.
func beginShift(s *session.Session, req *doproxyv1.ShiftTrafficRequest, yes bool) (*doproxyv1.Split, error) {
	split, err := s.ShiftTraffic(s.Ctx, req)
	mayAsk := !yes && !req.GetValidateOnly() && s.CanAsk()
	if !mayAsk || client.ReasonOf(err) != api.ReasonSafeguardRemoved {
		return split, err
	}

	req.RemoveSafeguards = true
	preview := proto.CloneOf(req)
	preview.ValidateOnly = true
	preview.RequestId = ""
	if _, err := s.ShiftTraffic(s.Ctx, preview); err != nil { // it prints the warnings
		return nil, err
	}
	if err := s.Confirm("Remove this protection?", "add --remove-safeguards"); err != nil {
		return nil, err
	}
	return s.ShiftTraffic(s.Ctx, req)
}

// awaitShift waits until a shift has ended and every node serves its weights. It returns the split as it is then.
func awaitShift(s *session.Session, begun *doproxyv1.Split) (*doproxyv1.Split, error) {
	split, last, err := followShift(s, begun)

	why := "it got too few requests" // a stored shift may have no evidence
	for _, e := range last.GetEvidence() {
		why = output.Sanitize(e.GetMessage())
		if text := render.EvidenceText(s.ErrStyle, e); text != "" {
			s.Noticef("%s", strings.TrimSpace(text))
		}
	}
	if last.GetOutcome() == api.OutcomeUnverified {
		s.Warnf("the shift is unverified: %s; check the application yourself", why)
	}
	return split, err
}

// followShift waits for the operation of a shift, however long the nodes are unreachable. last is its final message.
func followShift(s *session.Session, begun *doproxyv1.Split) (split *doproxyv1.Split, last *doproxyv1.Operation, err error) {
	req := &doproxyv1.GetSplitRequest{Name: begun.GetName()}
	retry := progress.Idempotent
	retry.Forever = true

	refresh, stop := displaySplit(s, req)
	last, err = progress.Watch(s, retry, begun.GetOperation(), refresh)
	stop()

	if err == nil {
		split, err = s.GetSplit(s.Ctx, req, client.Retry{Repeat: true, Persist: true, Attempt: client.AnswerTime})
	}
	if err != nil {
		return nil, nil, progress.WaitError(s, err, shiftHint(begun))
	}
	return split, last, nil
}

// displaySplit shows a split and its operation's wait as progress. It reads the split shortly after each call of refresh, until stop
// returns.
func displaySplit(s *session.Session, req *doproxyv1.GetSplitRequest) (refresh func(*doproxyv1.Operation), stop func()) {
	ctx, cancel := context.WithCancel(s.Ctx)
	changed := make(chan struct{}, 1)
	var latest atomic.Pointer[doproxyv1.Operation]
	var reader sync.WaitGroup
	reader.Go(func() {
		d := progress.NewDisplay(s)
		defer d.Close()
		for range changed {
			if timing.Sleep(ctx, splitInterval) != nil {
				return
			}
			if now, err := s.GetSplit(ctx, req); err == nil { // the watch reports what matters
				d.Show(shiftView{splitView{output.Sanitized(now)}, render.OperationView{Operation: latest.Load()}})
			}
		}
	})

	refresh = func(op *doproxyv1.Operation) {
		latest.Store(output.Sanitized(op))
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	stop = func() {
		cancel()
		close(changed)
		reader.Wait()
	}
	return refresh, stop
}

func shiftHint(split *doproxyv1.Split) string {
	return "see `doproxy traffic " + output.PoolID(split.GetName()) + "` and `doproxy events`"
}

// shiftView implements progress.View.
type shiftView struct {
	splitView
	operation render.OperationView
}

func (v shiftView) Subject() string { return output.PoolID(v.GetName()) }

func (shiftView) Reason() string { return "" }

func (v shiftView) Waiting(now time.Time) string { return v.operation.Waiting(now) }

func (v shiftView) WaitID() string { return v.operation.WaitID() }

func (v shiftView) Lines(st output.Style, now time.Time, _ time.Duration, _ string) []string {
	lines := strings.Split(v.Plain(), "; ")
	if wait := v.Waiting(now); wait != "" {
		lines = append(lines, st.Indented(st.Dim, wait)...)
	}
	return lines
}

type splitView struct{ *doproxyv1.Split }

func (v splitView) Plain() string {
	text := view.SplitText(v.Split)
	switch {
	case v.GetPaused():
		text += "; paused until `doproxy resume`"
	case v.GetRemainingSteps() > 0:
		text += fmt.Sprintf("; analyzing %s (steps left: %d)", output.PoolID(v.GetCandidate()), v.GetRemainingSteps())
	case v.GetRollbackBlocked():
		text += "; failed, and not rolled back: " + v.GetRollbackReason()
	case v.GetRollbackReason() != "":
		text += "; rolled back: " + v.GetRollbackReason()
	}
	if nodes := v.GetLaggingNodes(); len(nodes) > 0 {
		text += "; waiting for " + strings.ReplaceAll(strings.Join(nodes, ", "), "nodes/", "")
	}
	return text
}
