package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

// Commands returns the top-level commands of this package.
func Commands(c *session.CLI) []*cobra.Command {
	return []*cobra.Command{
		statusCommand(c),
		watchCommand(c),
		eventsCommand(c),
		operationsCommand(c),
		followCommand(c),
		webhookCommand(c),
		pauseCommand(c),
		resumeCommand(c),
		confirmCommand(c),
		verifyCommand(c),
		versionCommand(c),
	}
}
