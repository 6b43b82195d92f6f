package cli

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) scaleCommand() *cobra.Command {
	var dryRun, fixed bool
	var id string
	var hold time.Duration
	cmd := &cobra.Command{
		Use: "scale POOL=N|POOL=+N|POOL=-N ...", GroupID: groupPools,
		Short: "Set the desired number of droplets in a pool",
		Long: `Set a pool's desired size, or adjust it with +N or -N. With several pools, all are
validated before any is changed. The command waits until they reach their new size;
Ctrl-C stops waiting but does not cancel the request.

For an autoscaled pool, N is a temporary minimum, or the exact size with --fixed. It lasts
one hour unless you set --for. ` + "`doproxy autoscale release POOL`" + ` ends it early.`,
		Example: "  doproxy scale web=5\n  doproxy scale web=+2 api=-1 --no-wait\n  doproxy scale web=10 --for 2h",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return argumentError("specify a pool and its size: POOL=N")
			}
			return nil
		},
		ValidArgsFunction: c.completeScale,
	}
	wait := waitFlags(cmd)
	dryRunFlag(cmd, &dryRun, "show the effect and its cost")
	cmd.Flags().StringVar(&id, "request-id", "",
		"idempotency key: requests with the same ID run once within an hour (default random; one pool only)")
	durationFlag(cmd.Flags(), &hold, "for", "how long N overrides the autoscaler, such as 2h (default 1h)")
	cmd.Flags().BoolVar(&fixed, "fixed", false, "override the autoscaler with exactly N instead of at least N")
	cmd.RunE = c.run(func(s *session, args []string) error {
		reqs, err := parseScales(args, id)
		if err != nil {
			return err
		}
		if hold < 0 || hold == 0 && cmd.Flags().Changed("for") {
			return usage("--for %v: must be at least 1m; to end an override, run `doproxy autoscale release POOL`", hold)
		}
		for _, req := range reqs {
			req.Fixed = fixed
			if hold > 0 {
				req.Hold = durationpb.New(hold)
			}
		}
		return s.scale(reqs, dryRun, wait())
	})
	return cmd
}

func parseScales(args []string, id string) ([]*doproxyv1.ScalePoolRequest, error) {
	if id != "" && len(args) > 1 {
		return nil, usage("--request-id works with one pool, not %d", len(args))
	}
	seen := map[string]bool{}
	reqs := make([]*doproxyv1.ScalePoolRequest, len(args))
	for i, arg := range args {
		pool, number, ok := strings.Cut(arg, "=")
		n, err := strconv.ParseInt(number, 10, 32)
		signed := strings.HasPrefix(number, "+") || strings.HasPrefix(number, "-")
		switch {
		case !ok || pool == "":
			return nil, usage("%q: expected POOL=N, such as web=5 or web=+2", arg)
		case err != nil:
			return nil, usage("%q: %q is not an integer up to %d", arg, number, math.MaxInt32)
		case signed && n == 0:
			return nil, usage("%q changes nothing", arg)
		case seen[poolName(pool)]:
			return nil, usage("pool %s is specified twice", poolID(pool))
		}
		seen[poolName(pool)] = true
		req := &doproxyv1.ScalePoolRequest{Name: poolName(pool), RequestId: id}
		if req.RequestId == "" {
			req.RequestId = newRequestID()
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

func (s *session) scale(reqs []*doproxyv1.ScalePoolRequest, dryRun, wait bool) error {
	var done []*doproxyv1.ScalePoolResponse
	isSwitched := !dryRun && s.formerContext() != ""
	if dryRun || len(reqs) > 1 || isSwitched {
		for _, req := range reqs {
			// A check has no id: it must not use up the one that counts.
			s.op = "scale " + poolID(req.GetName())
			check := &doproxyv1.ScalePoolRequest{Name: req.GetName(), Target: req.GetTarget(), ValidateOnly: true,
				Hold: req.GetHold(), Fixed: req.GetFixed()}
			res, err := s.ScalePool(s.ctx, check)
			if err != nil {
				return err
			}
			if dryRun {
				done = append(done, res)
			} else if isSwitched && res.GetPool().GetDesired() < res.GetPreviousDesired() {
				s.op = fmt.Sprintf("scale %s to %d", poolID(req.GetName()), res.GetPool().GetDesired())
				if err := s.agreeToContext(); err != nil {
					return err
				}
			}
		}
	}
	for _, req := range reqs {
		if dryRun {
			break
		}
		s.op = "scale " + poolID(req.GetName())
		res, err := s.ScalePool(s.ctx, req)
		if err != nil {
			return s.inDoubt(req.GetRequestId(), err)
		}
		done = append(done, res)
		s.tell(scaleText(s.style, res, false))
	}
	if dryRun {
		for _, res := range done {
			s.tell(scaleText(s.style, res, true) + forecastText(s.style, res.GetForecast()))
		}
	} else if wait {
		for i, res := range done {
			s.op = "scale " + poolID(res.GetPool().GetName())
			var err error
			if done[i].Pool, err = s.followPoolUnless(api.OperationSize, res.GetPool(), sizeOverridden(res)); err != nil {
				return err
			}
		}
	}
	return s.show(map[string]any{"dry_run": dryRun, "scaled": protoList(done)}, "")
}

// sizeOverridden returns a check for a size that another change has moved back. One that went further in the same direction includes
// the request, as when two jobs each add a droplet.
func sizeOverridden(res *doproxyv1.ScalePoolResponse) func(*doproxyv1.Pool) string {
	wanted := res.GetPool().GetDesired()
	isScaleIn := wanted < res.GetPreviousDesired()
	return func(now *doproxyv1.Pool) string {
		if !isAutoscaled(now) && now.GetDesired() != wanted && isScaleIn == (now.GetDesired() > wanted) {
			return "desired"
		}
		return ""
	}
}

func scaleText(st style, res *doproxyv1.ScalePoolResponse, dryRun bool) string {
	text := sizeText(st, res, dryRun)
	if o := res.GetOverride(); o != nil {
		text += fmt.Sprintf("  %s\n", view.OverrideText(o))
	}
	return text + warningsText(st, res.GetPool())
}

func sizeText(st style, res *doproxyv1.ScalePoolResponse, dryRun bool) string {
	pool, before, after := poolID(clean(res.GetPool().GetName())), res.GetPreviousDesired(), res.GetPool().GetDesired()
	there := res.GetPool().GetServing() + res.GetPool().GetStarting()
	label := either(st.terminal, "desired", "wanted") // piped output keeps its released labels
	switch {
	case before == after && there > after: // as after an old copy of the store: they stayed until somebody said how many
		return fmt.Sprintf("%s: %s %d already, and %d are there: the others are removed\n", pool, label, after, there)
	case before == after:
		return fmt.Sprintf("%s: %s %d already\n", pool, label, after)
	case dryRun:
		return fmt.Sprintf("%s: would %s %d %s %d\n", pool, either(st.terminal, "scale", "want"), before, st.arrow(), after)
	default:
		return fmt.Sprintf("%s: %s %d %s %d\n", pool, label, before, st.arrow(), after)
	}
}
