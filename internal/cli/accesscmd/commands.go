package accesscmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Commands returns the top-level commands of this package.
func Commands(c *session.CLI) []*cobra.Command {
	return []*cobra.Command{
		contextCommand(c),
		tokenCommand(c),
		certsCommand(c),
		whoamiCommand(c),
		pageCommand(c),
		auditCommand(c),
	}
}

func whoamiCommand(c *session.CLI) *cobra.Command {
	return &cobra.Command{
		Use: "whoami", GroupID: command.GroupAccess, Short: "Show your identity and role",
		Example: "  doproxy whoami\n  doproxy whoami -o json | jq -r .role",
		RunE: c.Run(func(s *session.Session, _ []string) error {
			me, err := s.GetIdentity(s.Ctx, &doproxyv1.GetIdentityRequest{})
			if err != nil {
				return err
			}
			return s.Showf(me, "%s\n", view.Identity(me))
		}),
	}
}
