package poolcmd

import (
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/condition"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func rebalanceCommand(c *session.CLI) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "rebalance POOL", GroupID: command.GroupPools,
		Short: "Replace droplets to match the pool's preferred variants",
		Long: `Replace droplets whose variant the pool's placement would no longer choose, such as small
droplets created while large ones were sold out. As in a rollout, a few are replaced at a
time, and new droplets serve before old ones are removed. Variants that are currently
unavailable are left unchanged. The manual has examples:

    doproxy help docs/multi-region.md`,
		Example: "  doproxy rebalance web --dry-run\n  doproxy rebalance web",
	}
	wait := command.WaitFlags(cmd)
	command.DryRunFlag(cmd, &dryRun, "show the effect and its cost")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req := &doproxyv1.RebalancePoolRequest{Name: output.PoolName(args[0]), ValidateOnly: dryRun}
		if !dryRun {
			req.RequestId = session.NewRequestID()
		}
		return rebalance(s, req, wait())
	})
	return cmd
}

func rebalance(s *session.Session, req *doproxyv1.RebalancePoolRequest, wait bool) error {
	res, err := s.RebalancePool(s.Ctx, req)
	switch {
	case err != nil && req.GetValidateOnly():
		return err
	case err != nil:
		return s.FailRequest(req.GetRequestId(), err)
	case req.GetValidateOnly():
		s.Print(render.ForecastText(s.Style, res.GetForecast()))
	default:
		s.Print(output.PoolID(output.Sanitize(res.GetPool().GetName())) + ": the rebalance has begun\n")
		if began := res.GetPool().GetRebalanceTime(); wait {
			if res.Pool, err = progress.FollowPool(s, api.OperationRebalance, res.GetPool()); err != nil {
				return err
			}
			printRebalanceResult(s, res.GetPool().GetName(), began)
		}
	}
	return s.Show(res, "")
}

// printRebalanceResult prints the event that ended a rebalance, if any. It explains droplets that were kept because their variants
// were unavailable.
func printRebalanceResult(s *session.Session, pool string, began *timestamppb.Timestamp) {
	if s.Format == "json" {
		return
	}
	events, err := s.Events(&doproxyv1.ListEventsRequest{Filter: &doproxyv1.EventFilter{
		Pool: pool, Types: []string{string(condition.PoolRebalanced)}, StartTime: began,
	}})
	if err == nil && len(events) > 0 {
		s.Print(output.PoolID(output.Sanitize(pool)) + ": " + output.Sanitize(events[len(events)-1].GetMessage()) + "\n")
	}
}
