package command

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

const (
	// GroupDroplets is the id of the help group of commands on droplets.
	GroupDroplets = "droplets"
	// GroupCluster is that of commands on nodes and the cluster.
	GroupCluster = "cluster"
	GroupPools   = "pools"
	GroupAccess  = "access"
)

// ApplyDefaults has a command, and those below it, take the arguments that its Use names, and completes these and the flags that several
// commands have. What a command says itself stays.
func ApplyDefaults(c *session.CLI, cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		ApplyDefaults(c, sub)
	}
	arguments, _ := session.Placeholders(cmd.Use)
	if cmd.Args == nil && !strings.Contains(cmd.Use, "...") {
		least := len(arguments)
		if strings.Contains(cmd.Use, "[") {
			least = 0
		}
		cmd.Args = cobra.RangeArgs(least, len(arguments))
	}
	if cmd.ValidArgsFunction == nil && cmd.ValidArgs == nil {
		switch strings.Join(arguments, " ") {
		case "FILE":
		case "POOL":
			cmd.ValidArgsFunction = CompletePools(c, 1)
		case "NODE":
			cmd.ValidArgsFunction = CompleteNodes(c, 1, false)
		default:
			cmd.ValidArgsFunction = cobra.NoFileCompletions
		}
	}
	_ = cmd.RegisterFlagCompletionFunc("pool", CompletePools(c, 0))
	for _, flag := range []string{"name", "reason", "type", "generation", "uid"} {
		CompleteWith(cmd, flag)
	}
}
