package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/accesscmd"
	"github.com/doproxy/doproxy/internal/cli/applycmd"
	"github.com/doproxy/doproxy/internal/cli/autoscalecmd"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/clustercmd"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/dropletcmd"
	"github.com/doproxy/doproxy/internal/cli/httpscmd"
	"github.com/doproxy/doproxy/internal/cli/jobcmd"
	"github.com/doproxy/doproxy/internal/cli/nodecmd"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/poolcmd"
	"github.com/doproxy/doproxy/internal/cli/rolloutcmd"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/cli/storecmd"
)

// groups lists the packages that provide commands.
var groups = []func(*session.CLI, *cobra.Command){
	accesscmd.Add,
	applycmd.Add,
	autoscalecmd.Add,
	clustercmd.Add,
	dropletcmd.Add,
	httpscmd.Add,
	jobcmd.Add,
	nodecmd.Add,
	poolcmd.Add,
	rolloutcmd.Add,
	storecmd.Add,
}

// Add adds the client commands and the global flags to root. Run root with Execute.
// The extensions add commands that share the client's flags, and run after the built-in groups.
func Add(root *cobra.Command, opts Options, extensions ...func(*session.CLI, *cobra.Command)) {
	opts.SetDefaults()
	c := &session.CLI{Options: opts}
	f := root.PersistentFlags()
	f.StringVar(&c.Flags.Server, "server", "", "`ADDRESS` of the node: host:port, unix:///path, or a comma-separated list (default "+
		"$DOPROXY_SERVER, then the context's servers, then "+client.DefaultServer+")")
	f.StringVar(&c.Flags.Context, "context", "", "`NAME` of the context to use, or local for none (default $DOPROXY_CONTEXT, then the "+
		"current context)")
	f.StringVarP(&c.Flags.Output, "output", "o", "", "output `FORMAT`: table, plain or json (default table in a terminal, otherwise plain)")
	f.BoolFunc("json", "same as -o json", func(value string) error {
		isJSON, err := strconv.ParseBool(value)
		if isJSON {
			c.Flags.Output = "json"
		}
		return err
	})
	f.BoolVar(&c.Flags.TLS, "tls", false, "connect with TLS")
	f.StringVar(&c.Flags.CAFile, "ca-file", "", "PEM `FILE` of CA certificates to trust instead of the system's; implies --tls (default "+
		"$DOPROXY_CA_FILE)")
	f.StringVar(&c.Flags.CertFile, "cert-file", "", "PEM `FILE` of the client certificate; implies --tls (default $DOPROXY_CERT_FILE)")
	f.StringVar(&c.Flags.KeyFile, "key-file", "", "PEM `FILE` of the client certificate's key (default $DOPROXY_KEY_FILE)")
	f.StringVar(&c.Flags.TokenFile, "token-file", "", "`FILE` containing the API token (default: the token in $DOPROXY_API_TOKEN, then "+
		"$DOPROXY_API_TOKEN_FILE)")
	command.DurationFlag(f, &c.Flags.Timeout, "timeout", "time limit, such as 30s or 5m (default depends on the command)")
	f.BoolVar(&c.Flags.NoProgress, "no-progress", false, "hide progress and print only the result")
	f.BoolVar(&c.Flags.Verbose, "verbose", false, "show the details that a terminal omits")
	command.CompleteWith(root, "output", "table", "plain", "json")
	command.CompleteWith(root, "server")
	_ = root.RegisterFlagCompletionFunc("context", func(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return command.ContextCandidates(c, prefix), cobra.ShellCompDirectiveNoFileComp
	})

	root.SetHelpCommand(helpCommand(c))
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		if cmd == root {
			printOverview(root)
		} else {
			fmt.Fprint(cmd.OutOrStdout(), helpText(c, cmd, false))
		}
	})
	root.AddGroup(
		&cobra.Group{ID: command.GroupPools, Title: "Pools and applications:"},
		&cobra.Group{ID: command.GroupDroplets, Title: "Droplets and existing servers:"},
		&cobra.Group{ID: command.GroupCluster, Title: "Load balancers and cluster:"},
		&cobra.Group{ID: command.GroupAccess, Title: "Access (RBAC, mTLS, SSH):"},
	)
	for _, add := range groups {
		add(c, root)
	}
	for _, add := range extensions {
		add(c, root)
	}
	root.AddCommand(completionCommand())
	if cluster, _, err := root.Find([]string{"cluster"}); err == nil {
		cluster.AddCommand(accesscmd.JoinTokenCommand(c))
	}
	for _, cmd := range root.Commands() {
		command.ApplyDefaults(c, cmd)
		acceptBothForms(c, cmd)
	}
	addSpellings(root)
	root.AddCommand(helpTopics()...)
}

// Execute runs root with args, which exclude the program name. It prints any error and returns the exit code. The caller cancels ctx
// on interrupt.
func Execute(ctx context.Context, root *cobra.Command, args []string) int {
	root.SetArgs(args)
	defer catchBrokenPipe()()
	root.SilenceErrors, root.SilenceUsage = true, true
	root.DisableSuggestions = true // explainUsage makes its own suggestions
	started := false
	prepare(root, &started)
	parseStrictly(root)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil && cmd.IsAdditionalHelpTopicCommand() && cmd.Flags().NArg() > 0 { // cobra ignores the arguments of a topic
		err = noCommand(cmd, cmd.Flags().Arg(0))
	}
	if err == nil {
		return ExitOK
	}
	var f *Failure
	if !errors.As(err, &f) {
		f = clierr.From(err)
		if !started {
			// The error is from cobra: an unknown command, a bad flag or a missing argument.
			f.Err, f.Exit, f.Fix = explainUsage(cmd, err), ExitUsage, []string{"see `" + cmd.CommandPath() + " --help`"}
		}
	}
	errs := &output.Writer{W: cmd.ErrOrStderr()}
	if width, _, ok := session.TerminalSize(errs.W); ok {
		f.Style.Terminal, f.Style.Width = true, width
		errs.Filter = func(text string) string { return output.LocalTimes(text, time.Now()) }
	}
	f.Report(errs, wantsJSON(args))
	return f.ExitCode()
}

// prepare improves the argument errors of a command tree, and sets started once a command runs. Earlier errors are usage errors.
func prepare(c *cobra.Command, started *bool) {
	if c.HasParent() && c.HasSubCommands() && !c.Runnable() { // cobra would print the group's help and succeed, whatever follows its name
		c.Args, c.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	if check := c.Args; check != nil {
		c.Args = func(cmd *cobra.Command, args []string) error {
			if err := checkNonEmpty(cmd, args); err != nil {
				return err
			}
			err := check(cmd, args)
			if err != nil {
				err = explainArgs(cmd, args, err)
			}
			return err
		}
	}
	if run := c.RunE; run != nil {
		c.RunE = func(cmd *cobra.Command, args []string) error {
			*started = true
			return run(cmd, args)
		}
	}
	if run := c.Run; run != nil {
		c.Run = func(cmd *cobra.Command, args []string) {
			*started = true
			run(cmd, args)
		}
	}
	for _, sub := range c.Commands() {
		prepare(sub, started)
	}
}

// catchBrokenPipe makes writes to a closed pipe fail instead of killing the process partway through a change. Child processes still
// receive SIGPIPE.
func catchBrokenPipe() (restore func()) {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGPIPE)
	return func() { signal.Stop(caught) }
}
