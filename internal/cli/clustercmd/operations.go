package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const nothingUnderWay = "No operations are in progress."

func (c *commands) operationsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "operations", GroupID: GroupCluster,
		Short:   "List all operations in progress",
		Example: "  doproxy operations\n  doproxy operations -o json | jq -r '.operations[].name'",
		RunE: c.run(func(s *session, _ []string) error {
			res, err := s.ListOperations(s.ctx, &doproxyv1.ListOperationsRequest{})
			if err != nil {
				return err
			}
			return list(s, "operations", res.GetOperations(), view.OperationColumns, nil, nothingUnderWay)
		}),
	}
}

func (c *commands) followCommand() *cobra.Command {
	return &cobra.Command{
		Use: "follow [NAME]", GroupID: GroupCluster,
		Short: "Wait for an operation and show its progress",
		Long: `Wait for an operation from any machine, regardless of who started it. NAME comes from
doproxy operations and is optional if there is only one. The operation may already have
finished. Ctrl-C stops waiting but does not cancel it.`,
		Example:           "  doproxy scale web=5 --no-wait && doproxy follow pools.web.size",
		ValidArgsFunction: c.completeOperation(),
		RunE: c.run(func(s *session, args []string) error {
			if len(args) == 0 {
				res, err := s.ListOperations(s.ctx, &doproxyv1.ListOperationsRequest{})
				if err != nil {
					return err
				}
				for _, m := range res.GetOperations() {
					args = append(args, clean(view.OperationID(m)))
				}
				if len(args) > 1 {
					return usage("several operations are in progress, so follow requires a NAME: %s", listed(args))
				}
				if len(args) == 0 {
					s.tell(nothingUnderWay + "\n")
					return nil
				}
			}
			name := strings.TrimPrefix(args[0], "operations/")
			last, err := s.follow(name, nil, "resume waiting with `doproxy follow "+clean(name)+"`")
			if err != nil {
				return err
			}
			return s.outcome(last, "Success: %s is done.\n", name)
		}),
	}
}

func (c *commands) completeOperation() completer {
	return c.offer(1, func(s *session, _ []string) []string {
		res, _ := s.ListOperations(s.ctx, &doproxyv1.ListOperationsRequest{})
		return wordsOf(res.GetOperations(), func(m *doproxyv1.Operation) string { return view.OperationID(m) + "\t" + m.GetMessage() })
	})
}
