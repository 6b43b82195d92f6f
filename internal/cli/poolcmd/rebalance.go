package cli

import (
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) rebalanceCommand() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "rebalance POOL", GroupID: groupPools,
		Short: "Replace droplets to match the pool's preferred variants",
		Long: `Replace droplets whose variant the pool's placement would no longer choose, such as small
droplets created while large ones were sold out. As in a rollout, a few are replaced at a
time, and new droplets serve before old ones are removed. Variants that are currently
unavailable are left unchanged. See docs/multi-region.md for examples.`,
		Example: "  doproxy rebalance web --dry-run\n  doproxy rebalance web",
	}
	wait := waitFlags(cmd)
	dryRunFlag(cmd, &dryRun, "show the effect and its cost")
	cmd.RunE = c.run(func(s *session, args []string) error {
		req := &doproxyv1.RebalancePoolRequest{Name: poolName(args[0]), ValidateOnly: dryRun}
		if !dryRun {
			req.RequestId = newRequestID()
		}
		return s.rebalance(req, wait())
	})
	return cmd
}

func (s *session) rebalance(req *doproxyv1.RebalancePoolRequest, wait bool) error {
	res, err := s.RebalancePool(s.ctx, req)
	switch {
	case err != nil && req.GetValidateOnly():
		return err
	case err != nil:
		return s.inDoubt(req.GetRequestId(), err)
	case req.GetValidateOnly():
		s.tell(forecastText(s.style, res.GetForecast()))
	default:
		s.tell(poolID(clean(res.GetPool().GetName())) + ": the rebalance has begun\n")
		if began := res.GetPool().GetRebalanceTime(); wait {
			if res.Pool, err = s.followPool(api.OperationRebalance, res.GetPool()); err != nil {
				return err
			}
			s.tellRebalanced(res.GetPool().GetName(), began)
		}
	}
	return s.show(res, "")
}

// tellRebalanced says how a rebalance ended that began then, since it leaves droplets as they are whose variants cannot be had. The
// pool's events have that; without them there is nothing to say.
func (s *session) tellRebalanced(pool string, began *timestamppb.Timestamp) {
	if s.format == "json" {
		return
	}
	events, err := s.listEvents(&doproxyv1.ListEventsRequest{Filter: &doproxyv1.EventFilter{
		Pool: pool, Types: []string{string(fleet.EventRebalanced)}, StartTime: began,
	}})
	if err == nil && len(events) > 0 {
		s.tell(poolID(clean(pool)) + ": " + clean(events[len(events)-1].GetMessage()) + "\n")
	}
}
