package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// acceptBothForms lets the commands of a tree take a first argument POOL as --pool, and FILE as -f.
func acceptBothForms(c *session.CLI, cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		acceptBothForms(c, sub)
	}
	arguments, _ := session.Placeholders(cmd.Use)
	switch {
	case len(arguments) == 0:
	case arguments[0] == "FILE":
		AcceptFileFlag(cmd)
	case arguments[0] == "POOL" && !strings.Contains(cmd.Use, "NAME..."): // a second pool would be taken for one of the names
		acceptPoolFlag(c, cmd)
	}
}

func acceptPoolFlag(c *session.CLI, cmd *cobra.Command) {
	readsFlag := cmd.Flags().Lookup("pool") != nil
	if !readsFlag {
		cmd.Flags().String("pool", "", "")
		_ = cmd.RegisterFlagCompletionFunc("pool", command.CompletePools(c, 0))
	}
	cmd.Flags().Lookup("pool").Usage = "same as the argument `POOL`"
	linkArgument(cmd, "pool", readsFlag)
}

// AcceptFileFlag makes -f and the first argument FILE of a command interchangeable. Add does so for its own commands.
func AcceptFileFlag(cmd *cobra.Command) {
	readsFlag := cmd.Flags().Lookup("file") != nil
	if !readsFlag {
		cmd.Flags().VarP(new(command.OneFile), "file", "f", "same as the argument `FILE`")
	}
	linkArgument(cmd, "file", readsFlag)
}

// linkArgument makes a flag and the first argument interchangeable. The command gets the value in the flag if readsFlag is set, and
// otherwise as its argument.
func linkArgument(cmd *cobra.Command, name string, readsFlag bool) {
	flag, check, run := cmd.Flags().Lookup(name), cmd.Args, cmd.RunE
	withFlag := func(args []string) []string { return append([]string{flag.Value.String()}, args...) }

	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if !flag.Changed {
			return check(cmd, args)
		}
		switch err := check(cmd, withFlag(args)); {
		case err != nil && check(cmd, args) == nil:
			return clierr.ArgumentError(strings.ToUpper(name) + " and --" + name + " both name the " + name + ": omit one")
		case err != nil:
			return clierr.ArgumentError(explainArgs(cmd, withFlag(args), err).Error())
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case readsFlag && len(args) > 0:
			_ = flag.Value.Set(args[0]) // checkNonEmpty has rejected the only invalid value
		case !readsFlag && flag.Changed:
			args = withFlag(args)
		}
		return run(cmd, args)
	}
}
