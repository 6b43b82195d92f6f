package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// commonCommands lead the help, in the order in which a new user needs them.
var commonCommands = []string{"init", "launch", "apply", "secret", "deploy", "rollback", "scale", "status", "logs", "events", "ui"}

// printOverview prints the help of root: it describes the common commands and the topics, and names the rest.
func printOverview(root *cobra.Command) {
	w := root.OutOrStdout()
	common, others, topics := make([]string, len(commonCommands)), map[string][]string{}, ""
	for _, cmd := range root.Commands() {
		line := fmt.Sprintf("  %-16s%s\n", cmd.Name(), cmd.Short)
		switch i := slices.Index(commonCommands, cmd.Name()); {
		case i >= 0:
			common[i] = line
		case cmd.IsAvailableCommand():
			others[cmd.GroupID] = append(others[cmd.GroupID], cmd.Name())
		case cmd.IsAdditionalHelpTopicCommand():
			topics += line
		}
	}
	fmt.Fprintf(w, "%s\nUsage: doproxy COMMAND [flags]\n\nCommon commands:\n%s\n", root.Short, strings.Join(common, ""))
	for _, group := range append(root.Groups(), &cobra.Group{Title: "Other:"}) {
		fmt.Fprintln(w, group.Title)
		for names := range slices.Chunk(others[group.ID], 8) {
			fmt.Fprintln(w, " ", strings.Join(names, "  "))
		}
	}
	shortcuts := lists.Map(Shortcuts, func(s Spelling) string { return s.Released + " (" + s.Current + ")" })
	fmt.Fprintf(w, "Shortcuts:\n  %s\n", strings.Join(shortcuts, "  "))
	fmt.Fprintf(w, "\nHelp topics:\n%s\nRun `doproxy dev` for a demo on this machine, without an account.\n"+
		"Run `doproxy help NAME` for a command, a topic or a configuration key.\n"+
		"Run `doproxy help docs` for the manual, or `doproxy help --all` for more flags.\n", topics)
	if session.IsBesideScript() {
		fmt.Fprintln(w, "Run `doproxy help docs/migrating.md` for the DOProxy script's print, create and delete.")
	}
}
