package clustercmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const noOperations = "No operations are in progress."

func operationsCommand(c *session.CLI) *cobra.Command {
	return &cobra.Command{
		Use: "operations", GroupID: command.GroupCluster,
		Short:   "List all operations in progress",
		Example: "  doproxy operations\n  doproxy operations -o json | jq -r '.operations[].name'",
		RunE: c.Run(func(s *session.Session, _ []string) error {
			res, err := s.ListOperations(s.Ctx, &doproxyv1.ListOperationsRequest{})
			if err != nil {
				return err
			}
			return session.ShowList(s, "operations", res.GetOperations(), view.OperationColumns, nil, noOperations)
		}),
	}
}

func followCommand(c *session.CLI) *cobra.Command {
	return &cobra.Command{
		Use: "follow [NAME]", GroupID: command.GroupCluster,
		Short: "Wait for an operation and show its progress",
		Long: `Wait for an operation from any machine, regardless of who started it. NAME comes from
doproxy operations and is optional if there is only one. The operation may already have
finished. Ctrl-C stops waiting but does not cancel it.`,
		Example:           "  doproxy scale web=5 --no-wait && doproxy follow pools.web.size",
		ValidArgsFunction: completeOperation(c),
		RunE: c.Run(func(s *session.Session, args []string) error {
			if len(args) == 0 {
				res, err := s.ListOperations(s.Ctx, &doproxyv1.ListOperationsRequest{})
				if err != nil {
					return err
				}
				for _, m := range res.GetOperations() {
					args = append(args, output.Sanitize(view.OperationID(m)))
				}
				if len(args) > 1 {
					return clierr.Usagef("several operations are in progress, so follow requires a NAME: %s", view.List(args))
				}
				if len(args) == 0 {
					s.Print(noOperations + "\n")
					return nil
				}
			}
			name := strings.TrimPrefix(args[0], "operations/")
			last, err := progress.Follow(s, name, nil, "resume waiting with `doproxy follow "+output.Sanitize(name)+"`")
			if err != nil {
				return err
			}
			return s.Showf(last, "Success: %s is done.\n", name)
		}),
	}
}

func completeOperation(c *session.CLI) command.Completer {
	return command.Complete(c, 1, func(s *session.Session, _ []string) []string {
		res, _ := s.ListOperations(s.Ctx, &doproxyv1.ListOperationsRequest{})
		return output.Names(res.GetOperations(), func(m *doproxyv1.Operation) string { return view.OperationID(m) + "\t" + m.GetMessage() })
	})
}
