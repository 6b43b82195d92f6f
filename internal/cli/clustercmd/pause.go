package cli

import (
	"strings"

	"github.com/spf13/cobra"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) pauseCommand() *cobra.Command {
	req := &doproxyv1.PauseRequest{}
	cmd := &cobra.Command{
		Use: "pause [POOL]", GroupID: GroupCluster,
		Short: "Pause all changes at DigitalOcean, or those for one pool",
		Long: `Pause all changes at DigitalOcean until doproxy resume: no droplet is created, deleted or
tagged, no reserved IP moves and no DNS record changes. Requests are accepted and queued,
and HAProxy keeps serving. Manual failovers are rejected.

With POOL, only that pool's droplets are frozen, until doproxy resume POOL. Other pools,
reserved IPs and DNS records are not affected.`,
		Example: "  doproxy pause --reason \"incident 4711\"\n  doproxy resume\n  doproxy pause web\n  doproxy resume web",
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to show in the status")
	dryRunFlag(cmd, &req.ValidateOnly, "validate the request")
	cmd.RunE = c.run(func(s *session, args []string) error {
		req.Pool = poolName(strings.Join(args, ""))
		res, err := s.Pause(s.ctx, req)
		if err != nil {
			return err
		}
		return s.outcome(map[string]any{"dry_run": req.GetValidateOnly(), "pause": protoJSON(res.GetPause())}, "%s\n", pausedText(req))
	})
	return cmd
}

func pausedText(req *doproxyv1.PauseRequest) string {
	pool, until := "", ""
	if id := poolID(req.GetPool()); id != "" {
		pool, until = " for "+id, " "+id
	}
	return either(req.GetValidateOnly(), "Would pause all changes", "Paused: nothing changes") + " at DigitalOcean" + pool +
		" until `doproxy resume" + until + "`."
}

func (c *commands) resumeCommand() *cobra.Command {
	req := &doproxyv1.ResumeRequest{}
	cmd := &cobra.Command{
		Use: "resume [POOL]", GroupID: GroupCluster,
		Short: "Resume a paused cluster or pool",
		Long: `Resume the cluster, or with POOL one pool. Resuming a pool also lets it create droplets
again after repeated failures. Individually paused pools must be resumed by name.`,
		Example: "  doproxy resume\n  doproxy resume web",
	}
	dryRunFlag(cmd, &req.ValidateOnly, "validate the request")
	cmd.RunE = c.run(func(s *session, args []string) error {
		req.Pool = poolName(strings.Join(args, ""))
		res, err := s.Resume(s.ctx, req)
		if err != nil {
			return err
		}
		return s.outcome(map[string]any{"dry_run": req.GetValidateOnly(), "resumed": res.GetResumed()}, "%s\n",
			resumeText(req, res.GetResumed()))
	})
	return cmd
}

func resumeText(req *doproxyv1.ResumeRequest, resumed bool) string {
	pool := poolID(req.GetPool())
	switch {
	case !resumed && pool == "":
		return "The cluster was not paused."
	case !resumed:
		return pool + " was neither paused nor stopped."
	case req.GetValidateOnly() && pool == "":
		return "Would resume the cluster."
	case req.GetValidateOnly():
		return "Would resume " + pool + "."
	case pool == "":
		return "Resumed: queued requests are now being processed."
	}
	return "Resumed: work on " + pool + " continues."
}
