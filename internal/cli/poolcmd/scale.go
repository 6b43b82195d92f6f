package poolcmd

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func scaleCommand(c *session.CLI) *cobra.Command {
	var dryRun, fixed bool
	var id string
	var hold time.Duration
	cmd := &cobra.Command{
		Use: "scale POOL N | POOL=N ...", GroupID: command.GroupPools,
		Short: "Set the desired number of droplets in a pool",
		Long: `Set a pool's desired size. POOL=+N and POOL=-N adjust it. With several pools, all are
validated before any is changed. The command waits until they reach their new size;
Ctrl-C stops waiting but does not cancel the request.

For an autoscaled pool, N is a temporary minimum, or the exact size with --fixed. It lasts
one hour unless you set --for. ` + "`doproxy autoscale release POOL`" + ` ends it early.`,
		Example: "  doproxy scale web 5\n  doproxy scale web=+2 api=-1 --no-wait\n  doproxy scale web 10 --for 2h",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return clierr.ArgumentError("specify a pool and its size, as in `doproxy scale web 5`")
			}
			return nil
		},
		ValidArgsFunction: command.CompleteScale(c),
	}
	wait := command.WaitFlags(cmd)
	command.DryRunFlag(cmd, &dryRun, "show the effect and its cost")
	cmd.Flags().StringVar(&id, "request-id", "",
		"idempotency key: requests with the same ID run once within an hour (default random; one pool only)")
	command.DurationFlag(cmd.Flags(), &hold, "for", "how long N overrides the autoscaler, such as 2h (default 1h)")
	cmd.Flags().BoolVar(&fixed, "fixed", false, "override the autoscaler with exactly N instead of at least N")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		reqs, err := parseScales(args, id)
		if err != nil {
			return err
		}
		if hold < 0 || hold == 0 && cmd.Flags().Changed("for") {
			return clierr.Usagef("--for %v: must be at least 1m; to end an override, run `doproxy autoscale release POOL`", hold)
		}
		for _, req := range reqs {
			req.Fixed = fixed
			if hold > 0 {
				req.Hold = durationpb.New(hold)
			}
		}
		return scale(s, reqs, dryRun, wait())
	})
	return cmd
}

func parseScales(args []string, id string) ([]*doproxyv1.ScalePoolRequest, error) {
	if len(args) == 2 && !strings.Contains(args[0]+args[1], "=") {
		args = []string{args[0] + "=" + args[1]}
	}
	if id != "" && len(args) > 1 {
		return nil, clierr.Usagef("--request-id works with one pool, not %d", len(args))
	}
	seen := map[string]bool{}
	reqs := make([]*doproxyv1.ScalePoolRequest, len(args))
	for i, arg := range args {
		pool, number, ok := strings.Cut(arg, "=")
		n, err := strconv.ParseInt(number, 10, 32)
		signed := strings.HasPrefix(number, "+") || strings.HasPrefix(number, "-")
		switch {
		case !ok && len(args) == 1 && !isNumber(arg):
			return nil, clierr.Usagef("scale %s: the number of droplets is missing, as in `doproxy scale %[1]s 3`", output.QuoteArgs(args))
		case !ok || pool == "":
			return nil, clierr.Usagef("%q: expected POOL N or POOL=N, such as `doproxy scale web 5` or web=+2", arg)
		case err != nil:
			return nil, clierr.Usagef("%q: %q is not an integer up to %d", arg, number, math.MaxInt32)
		case signed && n == 0:
			return nil, clierr.Usagef("%q changes nothing", arg)
		case seen[output.PoolName(pool)]:
			return nil, clierr.Usagef("pool %s is specified twice", output.PoolID(pool))
		}
		seen[output.PoolName(pool)] = true
		req := &doproxyv1.ScalePoolRequest{Name: output.PoolName(pool), RequestId: id}
		if req.RequestId == "" {
			req.RequestId = session.NewRequestID()
		}
		if signed {
			req.Target = &doproxyv1.ScalePoolRequest_Delta{Delta: int32(n)}
		} else {
			req.Target = &doproxyv1.ScalePoolRequest_Desired{Desired: int32(n)}
		}
		reqs[i] = req
	}
	return reqs, nil
}

func isNumber(text string) bool {
	_, err := strconv.Atoi(text)
	return err == nil
}

func scale(s *session.Session, reqs []*doproxyv1.ScalePoolRequest, dryRun, wait bool) error {
	var done []*doproxyv1.ScalePoolResponse
	isSwitched := !dryRun && s.PreviousContext() != ""
	if dryRun || len(reqs) > 1 || isSwitched {
		for _, req := range reqs {
			// Validation must not consume the request ID.
			s.Op = "scale " + output.PoolID(req.GetName())
			check := &doproxyv1.ScalePoolRequest{Name: req.GetName(), Target: req.GetTarget(), ValidateOnly: true,
				Hold: req.GetHold(), Fixed: req.GetFixed()}
			res, err := s.ScalePool(s.Ctx, check)
			if err != nil {
				return err
			}
			if dryRun {
				done = append(done, res)
			} else if isSwitched && res.GetPool().GetDesired() < res.GetPreviousDesired() {
				s.Op = fmt.Sprintf("scale %s to %d", output.PoolID(req.GetName()), res.GetPool().GetDesired())
				if err := s.ConfirmContext(); err != nil {
					return err
				}
			}
		}
	}
	for _, req := range reqs {
		if dryRun {
			break
		}
		s.Op = "scale " + output.PoolID(req.GetName())
		res, err := s.ScalePool(s.Ctx, req)
		if err != nil {
			return s.FailRequest(req.GetRequestId(), err)
		}
		done = append(done, res)
		s.Print(render.ScaleText(s.Style, res, false))
		s.PrintWarnings(render.PoolWarnings(res.GetPool()))
	}
	if dryRun {
		for _, res := range done {
			s.Print(render.ScaleText(s.Style, res, true))
			s.PrintWarnings(render.PoolWarnings(res.GetPool()))
			s.Print(render.ForecastText(s.Style, res.GetForecast()))
		}
	} else if wait {
		for _, res := range done {
			s.Op = "scale " + output.PoolID(res.GetPool().GetName())
			if err := awaitScaled(s, res); err != nil {
				return err
			}
		}
	}
	return s.Show(map[string]any{"dry_run": dryRun, "scaled": output.ProtoList(done)}, "")
}

// awaitScaled follows the operation of a scale request, and updates the pool in its response.
func awaitScaled(s *session.Session, res *doproxyv1.ScalePoolResponse) error {
	asked := res.GetPool()
	if _, err := progress.FollowStep(s, res.GetOperation()); err != nil {
		return err
	}
	now, err := s.Pool(asked.GetName(), false)
	if err != nil {
		return progress.WaitError(s, err, progress.StatusHint)
	}
	res.Pool = now
	s.Print(progress.PoolReadyText(now, asked.GetDesired()))
	return nil
}
