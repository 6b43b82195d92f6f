package applycmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	root.AddCommand(initCommand(c), applyCommand(c), deployCommand(c),
		backupCommand(c), restoreCommand(c), convertCommand(c), schemaCommand(), secretCommand(c))
}
