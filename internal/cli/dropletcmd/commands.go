package dropletcmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	root.AddCommand(printCommand(c), createCommand(c), deleteCommand(c), protectCommand(c), unprotectCommand(c), importCommand(c),
		drainCommand(c), undrainCommand(c))
}
