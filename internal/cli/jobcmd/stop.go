package jobcmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func stopCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "stop POOL JOB", Short: "Kill a one-off command, and wait until it exits",
		Example: "  doproxy job stop shop run-k3x7q2ma", ValidArgsFunction: command.CompletePools(c, 1),
	}
	var requestID string
	command.RequestIDFlag(cmd, &requestID)
	waits := command.WaitFlags(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		pool := args[0]
		job := args[1]
		req := &doproxyv1.StopCommandRequest{Pool: output.PoolName(pool), Job: job, RequestId: cmp.Or(requestID, session.NewRequestID())}
		res, err := s.StopCommand(s.Ctx, req)
		if err != nil {
			return s.FailRequest(req.GetRequestId(), err)
		}
		if !waits() {
			return s.Showf(res, "Requested: stop job %s of pool %s.\n", job, pool)
		}

		if _, err := progress.Watch(s, progress.Idempotent, res.GetOperation(), func(*doproxyv1.Operation) {}); err != nil {
			return err
		}
		return s.Showf(res, "Success: job %s is no longer running.\n", job)
	})
	return cmd
}
