package applycmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

// Commands returns the top-level commands of this package.
func Commands(c *session.CLI) []*cobra.Command {
	return []*cobra.Command{
		applyCommand(c),
		backupCommand(c),
		restoreCommand(c),
		schemaCommand(),
	}
}
