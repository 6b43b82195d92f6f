package accesscmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	root.AddCommand(contextCommand(c), tokenCommand(c), certsCommand(c), auditCommand(c))
	command.Add(c, root, []command.Spec{{
		Use: "whoami", GroupID: command.GroupAccess, Short: "Show your identity and role",
		Example: "  doproxy whoami\n  doproxy whoami -o json | jq -r .role",
		Run:     runWhoami,
	}, {
		Use: "page", Aliases: []string{"ui"}, GroupID: command.GroupAccess, Short: "Print a login link for the web UI",
		Long: `Print a link to the web UI (dashboard) of the connected node. The link logs you in with
your current identity. It works once and expires after five minutes.`,
		Example: "  doproxy page\n  xdg-open \"$(doproxy page)\"",
		Run:     runPage,
	}})
}

func runWhoami(s *session.Session, _ []string) error {
	me, err := s.GetIdentity(s.Ctx, &doproxyv1.GetIdentityRequest{})
	if err != nil {
		return err
	}
	return s.Showf(me, "%s\n", view.Identity(me))
}
