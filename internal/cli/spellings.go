package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Spelling pairs a released command, or a shortcut, with its current name.
type Spelling struct {
	// Released is the command's path. Its last word may list aliases after "|".
	Released string
	// Current is a path, and at most one flag that Released implies.
	Current string
}

// Spellings lists the renamed commands. A group follows its renamed subcommands, so that it includes them.
var Spellings = []Spelling{
	{"print|list", "droplet list"},
	{"create", "droplet create"},
	{"delete", "droplet delete"},
	{"protect", "droplet protect"},
	{"unprotect", "droplet unprotect"},
	{"import", "droplet import"},
	{"pool get", "pool show"},
	{"pools", "pool"},
	{"rollout undo|rollback", "rollback"},
	{"secret unset", "secret delete"},
	{"https remove", "https delete"},
	{"watch", "events --follow"},
	{"operations", "operation"},
	{"follow", "operation follow"},
	{"page", "ui"},
	{"node forget", "node delete"},
	{"cluster members", "cluster member"},
	{"cluster remove", "cluster member delete"},
	{"store records", "store list"},
	{"store get", "store show"},
	{"certs|cert|certificates", "client-cert"},
	{"context remove", "context delete"},
}

// Shortcuts lists the commands that are also accepted under the word that other tools have. --help names them.
var Shortcuts = []Spelling{
	{"ls", "droplet list"},
	{"releases", "rollout history"},
	{"restart", "rollout restart"},
}

// renamedTo is the annotation of a released spelling or a shortcut that holds the current name.
const renamedTo = "renamed-to"

// addSpellings adds each as a hidden command. Unlike an alias, that can have another parent, and keeps its name in errors.
func addSpellings(root *cobra.Command) {
	for _, s := range slices.Concat(Spellings, Shortcuts) {
		path, flag, hasFlag := strings.Cut(s.Current, " --")
		current, _, _ := root.Find(strings.Fields(path))
		words := strings.Fields(s.Released)
		parent, _, _ := root.Find(words[:len(words)-1])
		names := strings.Split(words[len(words)-1], "|")

		old := mirror(current)
		old.Use, old.Aliases, old.Hidden = names[0]+strings.TrimPrefix(old.Use, current.Name()), names[1:], true
		old.Long = "Same as `doproxy " + s.Current + "`.\n\n" + cmp.Or(old.Long, old.Short)
		old.Annotations = map[string]string{renamedTo: s.Current}
		if hasFlag {
			old.PreRunE = func(*cobra.Command, []string) error { return old.Flags().Set(flag, "true") }
		}
		parent.AddCommand(old)
	}
}

// mirror returns a command tree that shares the flags and functions of c.
func mirror(c *cobra.Command) *cobra.Command {
	m := &cobra.Command{
		Use: c.Use, Aliases: c.Aliases, Short: c.Short, Long: c.Long, Example: c.Example, Hidden: c.Hidden,
		Args: c.Args, ValidArgsFunction: c.ValidArgsFunction, RunE: c.RunE,
	}
	m.Flags().AddFlagSet(c.Flags())
	for _, sub := range c.Commands() {
		m.AddCommand(mirror(sub))
	}
	return m
}
