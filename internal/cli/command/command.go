package command

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

const (
	// GroupDroplets is the help group of droplet commands.
	GroupDroplets = "droplets"
	// GroupCluster is the help group of node and cluster commands.
	GroupCluster = "cluster"
	// GroupPools is the help group of pool commands.
	GroupPools = "pools"
	// GroupAccess is the help group of credential commands.
	GroupAccess = "access"
)

// ApplyDefaults derives argument checks and completion from Use for a command tree, and adds the alias ls and completion for
// common flags. Explicit settings are kept.
func ApplyDefaults(c *session.CLI, cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		ApplyDefaults(c, sub)
	}
	if cmd.Name() == "list" || cmd.HasAlias("list") {
		cmd.Aliases = append(cmd.Aliases, "ls")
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
