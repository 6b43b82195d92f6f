package clustercmd

import (
	"strings"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const noOperations = "No operations are in progress."

func runOperations(s *session.Session, _ []string) error {
	res, err := s.ListOperations(s.Ctx, &doproxyv1.ListOperationsRequest{})
	if err != nil {
		return err
	}
	return session.ShowList(s, "operations", res.GetOperations(), view.OperationColumns, nil, noOperations)
}

func runFollow(s *session.Session, args []string) error {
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
	last, err := progress.Follow(s, name, "resume waiting with `doproxy operation follow "+output.Sanitize(name)+"`")
	if err != nil {
		return err
	}
	return s.Showf(last, "Success: %s is done.\n", name)
}

func completeOperation(c *session.CLI) command.Completer {
	return command.Complete(c, 1, func(s *session.Session, _ []string) []string {
		res, _ := s.ListOperations(s.Ctx, &doproxyv1.ListOperationsRequest{})
		return output.Names(res.GetOperations(), func(m *doproxyv1.Operation) string { return view.OperationID(m) + "\t" + m.GetMessage() })
	})
}
