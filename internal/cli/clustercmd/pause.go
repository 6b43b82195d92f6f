package clustercmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func pauseCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.PauseRequest{}
	cmd := &cobra.Command{
		Use: "pause [POOL]", GroupID: command.GroupCluster,
		Short: "Pause all changes at DigitalOcean, or those for one pool",
		Long: `Pause all changes at DigitalOcean until doproxy resume: no droplet is created, deleted or
tagged, no reserved IP moves and no DNS record changes. Requests are accepted and queued,
and HAProxy keeps serving. Manual failovers are rejected.

With POOL, only that pool's droplets are frozen, until doproxy resume POOL. Other pools,
reserved IPs and DNS records are not affected.`,
		Example: "  doproxy pause --reason \"incident 4711\"\n  doproxy resume\n  doproxy pause web\n  doproxy resume web",
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to show in the status")
	command.DryRunFlag(cmd, &req.ValidateOnly, "validate the request")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req.Pool = output.PoolName(strings.Join(args, ""))
		res, err := s.Pause(s.Ctx, req)
		if err != nil {
			return err
		}
		return s.Showf(map[string]any{"dry_run": req.GetValidateOnly(), "pause": output.ProtoJSON(res.GetPause())}, "%s\n", pausedText(req))
	})
	return cmd
}

func pausedText(req *doproxyv1.PauseRequest) string {
	pool, until := "", ""
	if id := output.PoolID(req.GetPool()); id != "" {
		pool, until = " for "+id, " "+id
	}
	return output.If(req.GetValidateOnly(), "Would pause all changes", "Paused: nothing changes") + " at DigitalOcean" + pool +
		" until `doproxy resume" + until + "`."
}

func runResume(s *session.Session, args []string, dryRun bool) error {
	req := &doproxyv1.ResumeRequest{Pool: output.PoolName(strings.Join(args, "")), ValidateOnly: dryRun}
	res, err := s.Resume(s.Ctx, req)
	if err != nil {
		return err
	}
	return s.Showf(map[string]any{"dry_run": req.GetValidateOnly(), "resumed": res.GetResumed()}, "%s\n",
		resumeText(req, res.GetResumed()))
}

func resumeText(req *doproxyv1.ResumeRequest, resumed bool) string {
	pool := output.PoolID(req.GetPool())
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
