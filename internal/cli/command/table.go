package command

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

// Spec is a row in a table of simple commands. Set exactly one of Run, RunOffline and Change. A command that needs other flags is a
// plain cobra.Command.
type Spec struct {
	// These fields are as in cobra.Command. Use also determines the argument checks: see ApplyDefaults.
	Use, Short, Long, Example, GroupID string
	Aliases                            []string

	// Default also runs the command when its parent is called without a subcommand.
	Default bool
	// Complete overrides the completion that Use implies.
	Complete Completer

	// Run implements a command that calls the API.
	Run func(s *session.Session, args []string) error
	// RunOffline implements a command that needs no API client.
	RunOffline func(s *session.Session, args []string) error
	// Change is like Run and adds --dry-run.
	Change func(s *session.Session, args []string, dryRun bool) error
}

// Add adds a table of commands to parent.
func Add(c *session.CLI, parent *cobra.Command, table []Spec) {
	for _, spec := range table {
		cmd := &cobra.Command{
			Use: spec.Use, Short: spec.Short, Long: spec.Long, Example: spec.Example, GroupID: spec.GroupID, Aliases: spec.Aliases,
			ValidArgsFunction: spec.Complete,
		}
		switch {
		case spec.Change != nil:
			var dryRun bool
			DryRunFlag(cmd, &dryRun, "validate the request")
			cmd.RunE = c.Run(func(s *session.Session, args []string) error { return spec.Change(s, args, dryRun) })
		case spec.RunOffline != nil:
			cmd.RunE = c.RunOffline(spec.RunOffline)
		default:
			cmd.RunE = c.Run(spec.Run)
		}
		if spec.Default {
			parent.RunE = cmd.RunE
		}
		parent.AddCommand(cmd)
	}
}
