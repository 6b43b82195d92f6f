package dropletcmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

// Commands returns the top-level commands of this package.
func Commands(c *session.CLI) []*cobra.Command {
	return []*cobra.Command{
		printCommand(c),
		createCommand(c),
		deleteCommand(c),
		protectCommand(c),
		unprotectCommand(c),
		importCommand(c),
	}
}
