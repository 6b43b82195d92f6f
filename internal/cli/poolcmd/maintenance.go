package poolcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func maintenanceCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "maintenance", GroupID: command.GroupPools, Short: "Turn a pool's maintenance page on or off",
		Example: "  doproxy maintenance on web\n  doproxy maintenance off web",
	}
	on := &cobra.Command{
		Use: "on POOL", Short: "Serve a pool's maintenance page instead of the application",
		Long: `Serve the pool's maintenance page with status 503, and wait until the load balancers do.
backend.maintenance sets the page, and the addresses that still reach the application.

Only doproxy maintenance off ends it: files, rollbacks, restarts and restores do not.
If the pool is already in maintenance, that stays with the caller who began it.

Workers and scheduled jobs keep running, unless you add --stop-work. Linked workers then
finish their jobs and are deleted, and scheduled runs are skipped. The command waits until
nothing runs. Deploys and their migrations still work.`,
		Example: "  doproxy maintenance on web\n  doproxy maintenance on web --stop-work   # before you copy a database",
	}
	off := &cobra.Command{
		Use: "off POOL", Short: "End the maintenance that a command began",
		Long: `End the maintenance that doproxy maintenance on began, and wait until the load balancers
have the change. Only an admin can end another caller's maintenance. Workers that
--stop-work has stopped return to their size, and schedules resume.

The maintenance continues if the pool's declared checks fail, or if a secret that was set
meanwhile has not finished rolling out or was rolled back. --skip-guard overrides that.

The command never changes backend.maintenance.enabled. While that key is true, clients
still get the maintenance page.`,
		Example: "  doproxy maintenance off web",
	}
	cmd.AddCommand(withMaintenanceRun(c, on, true), withMaintenanceRun(c, off, false))
	return cmd
}

// withMaintenanceRun adds the flags and the action that on and off share.
func withMaintenanceRun(c *session.CLI, cmd *cobra.Command, enables bool) *cobra.Command {
	var dryRun, stopsWork, skipsGuard bool
	var id string
	wait := command.WaitFlags(cmd)
	command.DryRunFlag(cmd, &dryRun, "show the effect")
	command.RequestIDFlag(cmd, &id)
	if enables {
		cmd.Flags().BoolVar(&stopsWork, "stop-work", false, "also stop scheduled jobs and linked workers")
	} else {
		cmd.Flags().BoolVar(&skipsGuard, "skip-guard", false, "open the site without checking it or its secrets")
	}
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req := &doproxyv1.SetMaintenanceRequest{
			Name: output.PoolName(args[0]), Enabled: &enables, ValidateOnly: dryRun, RequestId: id, StopWork: stopsWork, SkipGuard: skipsGuard,
		}
		if id == "" && !dryRun {
			req.RequestId = session.NewRequestID()
		}
		return setMaintenance(s, req, wait() && !dryRun)
	})
	return cmd
}

func setMaintenance(s *session.Session, req *doproxyv1.SetMaintenanceRequest, wait bool) error {
	res, err := s.SetMaintenance(s.Ctx, req)
	switch {
	case err != nil && req.GetValidateOnly():
		return err
	case err != nil:
		return s.FailRequest(req.GetRequestId(), err)
	}
	if wait {
		if res.Pool, err = awaitMaintenance(s, req, res.GetOperation()); err != nil {
			return err
		}
	}

	shown := output.Sanitized(res)
	text := describeMaintenance(req, shown, wait) + "\n" + render.NoteLines(shown.GetNotes())
	if err := s.Show(res, s.Style.Wrap(text)); err != nil || req.GetEnabled() {
		return err
	}
	if obstacle := describeObstacle(shown.GetPool(), wait); obstacle != "" {
		s.Warnf("pool %s: %s", output.PoolID(req.GetName()), obstacle)
	}
	return nil
}

// awaitMaintenance follows the operation of a request, and returns the pool as it is afterwards.
func awaitMaintenance(s *session.Session, req *doproxyv1.SetMaintenanceRequest, operation string) (*doproxyv1.Pool, error) {
	id := output.PoolID(req.GetName())
	if _, err := progress.FollowStep(s, operation); err != nil {
		return nil, err
	}
	p, err := s.Pool(req.GetName(), false)
	if err != nil {
		return nil, progress.WaitError(s, err, progress.StatusHint)
	}
	if isOn := p.GetManualMaintenance() != nil; isOn != req.GetEnabled() {
		return nil, s.Fail(change.PoolOverridden(id, "maintenance").GRPCStatus().Err())
	}
	return p, nil
}

// describeMaintenance returns the result of a request. It reports success only once the load balancers have the change.
func describeMaintenance(req *doproxyv1.SetMaintenanceRequest, res *doproxyv1.SetMaintenanceResponse, hasWaited bool) string {
	p := res.GetPool()
	name, manual := output.PoolID(p.GetName()), p.GetManualMaintenance()
	origin := fmt.Sprintf("begun by %s at %s", manual.GetCaller(), view.Stamp(manual.GetStartTime()))
	isOn := req.GetEnabled()
	switch {
	case req.GetStopWork() && hasWaited:
		return fmt.Sprintf("Success: %s serves its maintenance page, and its scheduled jobs and linked workers have stopped. "+
			"To end that, run `doproxy maintenance off %[1]s`.", name)
	case !res.GetChanged() && isOn:
		return fmt.Sprintf("%s is already in maintenance, %s.", name, origin)
	case !res.GetChanged():
		return name + " has no maintenance that a command began."
	case req.GetValidateOnly() && req.GetStopWork():
		return "Would put " + name + " into maintenance, and stop its scheduled jobs and linked workers."
	case req.GetValidateOnly() && isOn:
		return "Would begin the maintenance of " + name + "."
	case req.GetValidateOnly() && manual != nil:
		return "Would end the manual maintenance of " + name + " if its declared checks pass."
	case req.GetValidateOnly():
		return "Would end the manual maintenance of " + name + "."
	case !isOn && manual != nil:
		return name + ": the maintenance ends if its declared checks pass. See `doproxy status " + name + "`."
	case !hasWaited:
		return name + ": the request is stored, and the load balancers are applying it."
	case isOn:
		return fmt.Sprintf("Success: %s serves its maintenance page. To end that, run `doproxy maintenance off %[1]s`.", name)
	case describeObstacle(p, true) != "":
		return "The manual maintenance of " + name + " has ended."
	}
	return "Success: " + name + " no longer serves its maintenance page."
}

// describeObstacle returns why a pool without manual maintenance does not serve its clients as usual, or "". Only a pool that was read
// after the request has its status.
func describeObstacle(p *doproxyv1.Pool, hasStatus bool) string {
	switch {
	case p.GetBackend().GetMaintenance().GetEnabled():
		return "backend.maintenance.enabled keeps the maintenance page up; set it to false in the pool's file, and run `doproxy apply -f FILE`"
	case !hasStatus:
		return ""
	case p.GetTrafficProblem() != nil:
		return api.ConditionText(p.GetTrafficProblem())
	case p.GetServing() == 0:
		return "no " + view.ServerNoun(p) + " is serving; see `doproxy status " + output.PoolID(p.GetName()) + "`"
	}
	return ""
}
