// Package jobcmd has the commands for scheduled jobs and one-off commands.
package jobcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	cmd := &cobra.Command{Use: "job", Aliases: []string{"jobs"}, GroupID: command.GroupPools, Short: "List and run jobs and one-off commands"}
	command.Add(c, cmd, []command.Spec{{
		Use: "list [POOL] [JOB]", Short: "List jobs, or a pool's runs with their output",
		Default: true, Complete: command.CompletePools(c, 1), Run: listJobs,
	}})
	cmd.AddCommand(runCommand(c), stopCommand(c))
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
			if len(j.GetCommand()) > 0 {
				s.Print("  $ " + strings.Join(lists.Map(j.GetCommand(), manifest.Quote), " ") + "\n")
			}
			s.Print(view.Each(r.GetOutput(), output.LogLine))
		}
	}
	return nil
}
