package poolcmd

import (
	"errors"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/timing"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// pollShiftOnOlderAgent is followShift for an agent that returns no operation.
func pollShiftOnOlderAgent(s *session.Session, begun *doproxyv1.Split) (*doproxyv1.Split, error) {
	d := progress.NewDisplay(s)
	defer d.Close()
	hint := shiftHint(begun)
	for {
		if timing.Sleep(s.Ctx, splitInterval) != nil {
			return nil, progress.WaitError(s, s.Ctx.Err(), hint)
		}
		now, err := s.GetSplit(s.Ctx, &doproxyv1.GetSplitRequest{Name: begun.GetName()})
		switch order := now.GetStartTime().AsTime().Compare(begun.GetStartTime().AsTime()); {
		case err != nil && !client.IsPassing(err):
			return nil, progress.WaitError(s, err, hint)
		case err != nil, order < 0 && now.GetStartTime() != nil: // the node is unreachable or behind
		case order != 0:
			return nil, s.Fail(errors.New("another change replaced this shift"), hint)
		case now.GetRollbackBlocked():
			return nil, s.Fail(errors.New("the shift failed, and was not rolled back: "+output.Sanitize(now.GetRollbackReason())), hint)
		case now.GetRollbackReason() != begun.GetRollbackReason():
			return nil, s.Fail(errors.New("the shift was rolled back: "+output.Sanitize(now.GetRollbackReason())), hint)
		case now.GetRemainingSteps() == 0 && len(now.GetLaggingNodes()) == 0:
			return now, nil
		default:
			d.Show(shiftView{splitView: splitView{output.Sanitized(now)}})
		}
	}
}
