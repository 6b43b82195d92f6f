package cli

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/manual"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// wantsJSON reports whether args request JSON, even if they are otherwise invalid.
func wantsJSON(args []string) (isJSON bool) {
	for i, arg := range args { // the last one counts
		switch arg {
		case "--":
			return isJSON
		case "-o", "--output":
			isJSON = i+1 < len(args) && args[i+1] == "json"
		case "-ojson", "-o=json", "--output=json", "--json", "--json=true":
			isJSON = true
		}
	}
	return isJSON
}

// unknownCommand matches cobra's error for an unknown command, which has no type.
var unknownCommand = regexp.MustCompile(`^unknown command "(.*)" for "`)

// explainUsage rewrites a usage error as one line, with a suggestion.
func explainUsage(cmd *cobra.Command, err error) error {
	var flag *pflag.NotExistError
	switch word := unknownCommand.FindStringSubmatch(err.Error()); {
	case word != nil:
		return noCommand(cmd, word[1])
	case errors.As(err, &flag) && cmd.Name() == "scale" && strings.ContainsAny(flag.GetSpecifiedShortnames(), "123456789"):
		return fmt.Errorf("scale: write a decrease as POOL=-%s", flag.GetSpecifiedShortnames())
	case errors.As(err, &flag) && flag.GetSpecifiedShortnames() == "":
		var known []string
		add := func(f *pflag.Flag) {
			if !f.Hidden {
				known = append(known, f.Name)
			}
		}
		cmd.Flags().VisitAll(add)
		cmd.InheritedFlags().VisitAll(add)
		name := suggest.Nearest(flag.GetSpecifiedName(), known)
		switch {
		case cmd.Name() == "scale" && slices.Contains([]string{"min", "max"}, flag.GetSpecifiedName()):
			name = ": run `doproxy pool show POOL -o yaml > pool.yml`, edit " + flag.GetSpecifiedName() + ", and run `doproxy apply pool.yml`"
		case name != "":
			name = ": did you mean --" + name + "?"
		case flag.GetSpecifiedName() == "yes":
			name = ": it never prompts"
		}
		return fmt.Errorf("%s has no flag --%s%s", cmd.CommandPath(), flag.GetSpecifiedName(), name)
	}
	return err
}

// noCommand returns the error for an unknown subcommand. What it suggests is always a name that the help teaches.
func noCommand(cmd *cobra.Command, word string) error {
	typed := strings.TrimPrefix(cmd.CommandPath()+" ", cmd.Root().Name()+" ") + word
	if advice := guesses[typed]; advice != "" {
		return fmt.Errorf("unknown command %q: %s", typed, advice)
	}

	var known []string
	taught := map[string]string{}
	for _, sub := range cmd.Commands() {
		if !sub.IsAvailableCommand() && !sub.IsAdditionalHelpTopicCommand() && sub.Annotations[renamedTo] == "" {
			continue
		}
		for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
			known = append(known, name)
			taught[name] = cmp.Or(sub.Annotations[renamedTo], sub.Name())
		}
	}
	if nearest := suggest.Nearest(word, known); nearest != "" {
		return fmt.Errorf("unknown command %q: did you mean %s?", typed, taught[nearest])
	}
	return fmt.Errorf("unknown command %q", typed)
}

// helpCommand is like cobra's help command, but fails for unknown commands.
func helpCommand(c *session.CLI) *cobra.Command {
	var all bool
	help := &cobra.Command{
		Use: "help [COMMAND ...]", Short: "Help about a command, a topic, a key or a page of the manual",
		Args: cobra.ArbitraryArgs, ValidArgsFunction: completeHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && manual.IsReference(args[0]) {
				return printManual(cmd, args[0])
			}
			about, rest, err := cmd.Root().Find(args)
			if err != nil && len(rest) == 0 {
				rest = args
			}
			if len(rest) > 0 && len(args) == 1 {
				return helpWithKey(c, cmd, args[0])
			}
			if len(rest) > 0 {
				return unknownTopic(about, rest[0])
			}
			about.InitDefaultHelpFlag()
			if all {
				about.InitDefaultVersionFlag()
				_, err := fmt.Fprint(cmd.OutOrStdout(), helpText(c, about, true))
				return err
			}
			return about.Help()
		},
	}
	help.Flags().BoolVar(&all, "all", false, "describe all commands and the global flags")
	return help
}

// unknownTopic returns the error of `doproxy help` for a word that names nothing below a command.
func unknownTopic(parent *cobra.Command, word string) error {
	return &Failure{Err: noCommand(parent, word), Exit: ExitUsage, Fix: []string{"see `" + parent.CommandPath() + " --help`"}}
}

// completeHelp offers the commands and topics below those in args.
func completeHelp(cmd *cobra.Command, args []string, prefix string) (words []string, _ cobra.ShellCompDirective) {
	about, rest, err := cmd.Root().Find(args)
	if err != nil || len(rest) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	for _, sub := range about.Commands() {
		if (sub.IsAvailableCommand() || sub.IsAdditionalHelpTopicCommand()) && strings.HasPrefix(sub.Name(), prefix) {
			words = append(words, sub.Name()+"\t"+sub.Short)
		}
	}
	return words, cobra.ShellCompDirectiveNoFileComp
}

// explainArgs names the missing or extra argument, where cobra only counts them. An ArgumentError is returned unchanged.
func explainArgs(cmd *cobra.Command, args []string, err error) error {
	if _, explained := errors.AsType[clierr.ArgumentError](err); explained {
		return err
	}
	wanted, flags := session.Placeholders(cmd.Use)
	name := session.OperationName(cmd, nil)
	switch {
	case len(args) < len(wanted):
		example, _, _ := strings.Cut(strings.TrimSpace(cmd.Example), "\n")
		if !strings.Contains(example, cmd.CommandPath()+" ") {
			example = cmd.CommandPath() + " " + strings.Join(wanted, " ")
		}
		return fmt.Errorf("%s: %s is missing, as in `%s`", name, wanted[len(args)], example)
	case len(wanted) == 0 && cmd.HasAvailableSubCommands():
		return noCommand(cmd, args[0])
	case len(wanted) == 0 && len(flags) == 1 && len(args) == 1:
		return fmt.Errorf("%s takes no argument: use %s %s", name, flags[0], output.QuoteArgs(args))
	case len(wanted) == 0:
		return fmt.Errorf("%s takes no argument: %s", name, output.QuoteArgs(args))
	}
	return fmt.Errorf("%s takes only %s: unexpected %s", name, strings.Join(wanted, " and "),
		output.QuoteArgs(slices.Clone(args[len(wanted):])))
}
