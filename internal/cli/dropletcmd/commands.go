package dropletcmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	cmd := &cobra.Command{
		Use: "droplet", Aliases: []string{"droplets"}, GroupID: command.GroupDroplets,
		Short: "List, show, create, delete or protect droplets",
	}
	list := printCommand(c)
	cmd.RunE = list.RunE
	cmd.AddCommand(list, showCommand(c), createCommand(c), deleteCommand(c), protectCommand(c), unprotectCommand(c), importCommand(c),
		closeCommand(c))
	root.AddCommand(cmd, drainCommand(c), undrainCommand(c))
}
