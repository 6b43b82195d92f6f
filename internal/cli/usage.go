package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/api/suggest"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// wantsJSON tells whether a command line asks for JSON, also one that cannot be
// parsed.
func wantsJSON(args []string) bool {
	for i, arg := range args {
		switch {
		case arg == "--":
			return false
		case arg == "-o" || arg == "--output":
			return i+1 < len(args) && args[i+1] == "json"
		case arg == "-ojson", arg == "-o=json", arg == "--output=json":
			return true
		}
	}
	return false
}

// unknownCommand matches cobra's error for an unknown command, which has no type.
var unknownCommand = regexp.MustCompile(`^unknown command "(.*)" for "`)

// explainUsage says in one line what is wrong with how cmd was called.
func explainUsage(cmd *cobra.Command, err error) error {
	var flag *pflag.NotExistError
	switch word := unknownCommand.FindStringSubmatch(err.Error()); {
	case word != nil:
		return noCommand(cmd, word[1])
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
		case name != "":
			name = ": did you mean --" + name + "?"
		case flag.GetSpecifiedName() == "yes":
			name = ": it never prompts"
		}
		return fmt.Errorf("%s has no flag --%s%s", cmd.CommandPath(), flag.GetSpecifiedName(), name)
	}
	return err
}

func noCommand(cmd *cobra.Command, word string) error {
	var known []string
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() || sub.IsAdditionalHelpTopicCommand() {
			known = append(append(known, sub.Name()), sub.Aliases...)
		}
	}
	return fmt.Errorf("unknown command %q%s", strings.TrimPrefix(cmd.CommandPath()+" ", cmd.Root().Name()+" ")+word,
		suggest.Question(word, known))
}

// helpCommand is cobra's, but for a command that there is not: it says so in one
// line, as the command itself would.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND ...]", Short: "Help about any command",
		Args: cobra.ArbitraryArgs,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) (words []string, _ cobra.ShellCompDirective) {
			if about, rest, err := cmd.Root().Find(args); err == nil && len(rest) == 0 {
				for _, sub := range about.Commands() {
					if (sub.IsAvailableCommand() || sub.IsAdditionalHelpTopicCommand()) && strings.HasPrefix(sub.Name(), prefix) {
						words = append(words, sub.Name()+"\t"+sub.Short)
					}
				}
			}
			return words, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			about, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				if len(rest) == 0 {
					rest = args
				}
				return &Failure{Err: noCommand(about, rest[0]), Exit: ExitUsage, Fix: []string{"see `" + about.CommandPath() + " --help`"}}
			}
			about.InitDefaultHelpFlag()
			return about.Help()
		},
	}
}

var placeholder = regexp.MustCompile(`^[A-Z]+(\|[A-Z]+)*$`)

// placeholders returns the arguments of a command by its Use, and the flags there that take a value, as in "apply -f FILE".
func placeholders(use string) (arguments, flags []string) {
	words := strings.Fields(use)
	for i, word := range words[1:] {
		word = strings.Trim(word, "[]")
		switch {
		case !placeholder.MatchString(word):
		case strings.HasPrefix(words[i], "-"):
			flags = append(flags, words[i])
		default:
			arguments = append(arguments, word)
		}
	}
	return arguments, flags
}

// operation names what a command does, with the pool, node or record that it is about.
func operation(cmd *cobra.Command, args []string) string {
	op := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
	if len(args) == 0 {
		return op
	}
	switch arguments, _ := placeholders(cmd.Use); strings.Join(arguments, " ") {
	case "POOL", "NODE", "NAME":
		return op + " " + api.ID(args[0])
	case "KEY":
		return op + " " + args[0]
	}
	return op
}

// declare has a command, and those below it, take the arguments that its Use names, and completes these and the flags that several
// commands have. What a command says itself stays.
func (c *commands) declare(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		c.declare(sub)
	}
	arguments, _ := placeholders(cmd.Use)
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
			cmd.ValidArgsFunction = c.completePools(1)
		case "NODE":
			cmd.ValidArgsFunction = c.completeNodes(1, false)
		case "KEY":
			cmd.ValidArgsFunction = c.completeRecord
		default:
			cmd.ValidArgsFunction = cobra.NoFileCompletions
		}
	}
	_ = cmd.RegisterFlagCompletionFunc("pool", c.completePools(0))
	for _, flag := range []string{"name", "reason", "type", "generation", "uid"} {
		completeWith(cmd, flag)
	}
}

// argumentError is a command's own account of what is wrong with its arguments.
type argumentError string

func (e argumentError) Error() string { return string(e) }

// explainArgs says which argument is missing or is one too many, where cobra only
// counts them. An argumentError comes back as it is.
func explainArgs(cmd *cobra.Command, args []string, err error) error {
	if _, explained := errors.AsType[argumentError](err); explained {
		return err
	}
	wanted, flags := placeholders(cmd.Use)
	name := operation(cmd, nil)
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
		return fmt.Errorf("%s takes no argument: use %s %s", name, flags[0], named(args))
	case len(wanted) == 0:
		return fmt.Errorf("%s takes no argument: %s", name, named(args))
	}
	return fmt.Errorf("%s takes only %s: unexpected %s", name, strings.Join(wanted, " and "), named(slices.Clone(args[len(wanted):])))
}

// nameKnown adds to an answer that there is no such pool, droplet or node which
// was probably meant, or which there are.
func (s *session) nameKnown(err error) error {
	answer := status.Convert(err)
	switch api.ReasonOf(answer) {
	case api.ReasonPoolNotFound, api.ReasonDropletNotFound, api.ReasonNodeNotFound:
	default:
		return err
	}
	var missing []string
	for _, detail := range answer.Details() {
		if d, ok := detail.(*errdetails.ResourceInfo); ok {
			missing = append(missing, d.GetResourceName())
		}
	}
	if len(missing) != 1 {
		return err
	}
	kind, name, known := s.resourcesLike(missing[0])
	if len(known) == 0 || slices.Contains(known, name) { // the answer is about something else, such as a node's place in the store
		return err
	}
	// Another number is no typing error: web-9 is not what web-99 means.
	hint := suggest.Question(name, slices.DeleteFunc(slices.Clone(known), func(k string) bool { return letters(k) == letters(name) }))
	switch {
	case hint != "":
	case len(known) == 1:
		hint = "; available: " + known[0]
	case len(known) <= 5:
		hint = "; available: " + listed(known)
	default:
		return err
	}
	p := answer.Proto()
	p.Message = fmt.Sprintf("there is no %s %q%s", kind, name, hint)
	return status.FromProto(p).Err()
}

// letters is a name without its digits.
func letters(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, name)
}

// resourcesLike are the names of all of the kind of a resource.
func (s *session) resourcesLike(resource string) (kind, name string, known []string) {
	name = api.ID(resource)
	switch { // without an answer there is no hint
	case strings.Contains(resource, "/droplets/"):
		list, _ := s.listDroplets("")
		return "droplet", name, wordsOf(list.GetDroplets(), (*doproxyv1.Droplet).GetHostname)
	case strings.HasPrefix(resource, "pools/"):
		pools, _ := s.listPools()
		return "pool", name, wordsOf(pools, func(p *doproxyv1.Pool) string { return poolID(p.GetName()) })
	case strings.HasPrefix(resource, "nodes/"):
		nodes, _ := s.listNodes()
		return "node", name, wordsOf(nodes, func(n *doproxyv1.Node) string { return nodeID(n.GetName()) })
	}
	return "", name, nil
}
