// Package jobcmd has the commands for scheduled jobs.
package jobcmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	cmd := &cobra.Command{Use: "job", Aliases: []string{"jobs"}, GroupID: command.GroupPools, Short: "List and run scheduled jobs"}
	command.Add(c, cmd, []command.Spec{{
		Use: "list [POOL] [JOB]", Short: "List jobs, or a pool's runs with their output",
		Default: true, Complete: command.CompletePools(c, 1), Run: listJobs,
	}})
	cmd.AddCommand(runCommand(c))
	root.AddCommand(cmd)
}

func listJobs(s *session.Session, args []string) error {
	args = append(args, "", "")
	res, err := s.ListJobs(s.Ctx, &doproxyv1.ListJobsRequest{Pool: output.PoolName(args[0]), Job: args[1]})
	if err != nil {
		return err
	}
	err = session.ShowList(s, "jobs", res.GetJobs(), view.JobColumns, nil, "No jobs. Declare them in template.container.jobs.")
	if err != nil || args[0] == "" {
		return err
	}
	for _, j := range output.Sanitized(res).GetJobs() {
		for i, r := range j.GetRuns() {
			due := view.Stamp(r.GetDueTime()) + output.If(r.GetManual(), " (manual)", "")
			s.Print(output.If(i == 0, "\n", "") + s.Style.Text(j.GetName()+" "+due+" "+view.JobRunSummary(r)))
			s.Print(view.Each(r.GetOutput(), output.LogLine))
		}
	}
	return nil
}

func runCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "run POOL JOB", Short: "Run a declared job now, and wait for its result",
		Example: "  doproxy job run shop cleanup", ValidArgsFunction: command.CompletePools(c, 1),
	}
	var requestID string
	command.RequestIDFlag(cmd, &requestID)
	waits := command.WaitFlags(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req := &doproxyv1.RunJobRequest{Pool: output.PoolName(args[0]), Job: args[1], RequestId: cmp.Or(requestID, session.NewRequestID())}
		res, err := s.RunJob(s.Ctx, req)
		if err != nil {
			return s.FailRequest(req.GetRequestId(), err)
		}
		if !waits() {
			return s.Showf(res, "Requested: run job %s of pool %s.\n", args[1], args[0])
		}
		return awaitRun(s, req, res, args)
	})
	return cmd
}
