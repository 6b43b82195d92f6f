package cli

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/doproxy/doproxy/client"
)

// Options is what the commands need from outside.
type Options struct {
	// Parse reads what a configuration file defines of the cluster. Its errors
	// are for users: they name file, line, key and the fix. Required.
	Parse func(path string, data []byte) (*Document, error)
	// Format writes a document in the form that Parse reads, for `backup` and
	// `pools get -o yaml`. Required.
	Format func(Document) ([]byte, error)
	// Now is the clock, time.Now by default.
	Now func() time.Time
	// Getenv is os.Getenv by default.
	Getenv func(string) string
	// Terminal tells the size of the terminal behind w, and whether there is
	// one. By default it asks the file that w is.
	Terminal func(w io.Writer) (width, height int, ok bool)
	// Interactive tells whether a person can answer a question at in. By default
	// it asks whether in is a terminal.
	Interactive func(in io.Reader) bool
	// Dial connects to a node, by default over this machine's network.
	Dial client.Dialer

	terminalID func() string // terminalID by default
}

func (o *Options) setDefaults() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	if o.Terminal == nil {
		o.Terminal = terminalSize
	}
	if o.Dial == nil {
		o.Dial = (&net.Dialer{Timeout: 5 * time.Second}).DialContext
	}
	if o.terminalID == nil {
		o.terminalID = terminalID
	}
	if o.Interactive == nil {
		o.Interactive = isTerminal
	}
}

func isTerminal(in io.Reader) bool {
	f, isFile := in.(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}

func terminalSize(w io.Writer) (width, height int, ok bool) {
	f, isFile := w.(*os.File)
	if !isFile || !term.IsTerminal(int(f.Fd())) {
		return 0, 0, false
	}
	width, height, err := term.GetSize(int(f.Fd()))
	if err != nil || width <= 0 {
		return 80, 24, true
	}
	return width, height, true
}

// flags are those that every client command takes.
type flags struct {
	server, context, output   string
	tls                       bool
	caFile, certFile, keyFile string
	tokenFile                 string
	timeout                   time.Duration
	noProgress                bool
}

// commands is what the commands share.
type commands struct {
	opts  Options
	flags flags
}

const (
	// GroupDroplets is the id of the help group of commands on droplets.
	GroupDroplets = "droplets"
	// GroupCluster is that of commands on nodes and the cluster.
	GroupCluster = "cluster"
	groupPools   = "pools"
	groupAccess  = "access"
)

// Add puts the client commands and their persistent flags on root. Run root
// with Execute, which shows errors and gives the exit code.
func Add(root *cobra.Command, opts Options) {
	opts.setDefaults()
	c := &commands{opts: opts}
	f := root.PersistentFlags()
	f.StringVar(&c.flags.server, "server", "", "`ADDRESS` of the node: host:port, unix:///path, or a comma-separated list (default "+
		"$DOPROXY_SERVER, then the context's servers, then "+client.DefaultServer+")")
	f.StringVar(&c.flags.context, "context", "", "`NAME` of the context to use, or local for none (default $DOPROXY_CONTEXT, then the "+
		"current context)")
	f.StringVarP(&c.flags.output, "output", "o", "", "output `FORMAT`: table, plain or json (default table in a terminal, otherwise plain)")
	f.BoolVar(&c.flags.tls, "tls", false, "connect with TLS")
	f.StringVar(&c.flags.caFile, "ca-file", "", "PEM `FILE` of CA certificates to trust instead of the system's; implies --tls (default "+
		"$DOPROXY_CA_FILE)")
	f.StringVar(&c.flags.certFile, "cert-file", "", "PEM `FILE` of the client certificate; implies --tls (default $DOPROXY_CERT_FILE)")
	f.StringVar(&c.flags.keyFile, "key-file", "", "PEM `FILE` of the client certificate's key (default $DOPROXY_KEY_FILE)")
	f.StringVar(&c.flags.tokenFile, "token-file", "", "`FILE` containing the API token (default: the token in $DOPROXY_API_TOKEN, then "+
		"$DOPROXY_API_TOKEN_FILE)")
	durationFlag(f, &c.flags.timeout, "timeout", "time limit, such as 30s or 5m (default depends on the command)")
	f.BoolVar(&c.flags.noProgress, "no-progress", false, "hide progress and print only the result")
	completeWith(root, "output", "table", "plain", "json")
	completeWith(root, "server")
	_ = root.RegisterFlagCompletionFunc("context", func(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return c.contextWords(prefix), cobra.ShellCompDirectiveNoFileComp
	})

	root.SetHelpCommand(helpCommand())
	root.AddGroup(
		&cobra.Group{ID: GroupDroplets, Title: "Droplets:"},
		&cobra.Group{ID: groupPools, Title: "Pools:"},
		&cobra.Group{ID: GroupCluster, Title: "Nodes and cluster:"},
		&cobra.Group{ID: groupAccess, Title: "Access:"},
	)
	root.AddCommand(
		c.printCommand(), c.createCommand(), c.deleteCommand(), c.protectCommand(), c.unprotectCommand(),
		c.scaleCommand(), c.rebalanceCommand(), c.autoscaleCommand(), c.rolloutCommand(),
		c.applyCommand(), c.poolsCommand(), c.backupCommand(), c.restoreCommand(),
		c.statusCommand(), c.watchCommand(), c.eventsCommand(), c.auditCommand(), c.reloadCommand(), c.generateCommand(),
		c.nodeCommand(), c.operationsCommand(), c.followCommand(), c.httpsCommand(), c.webhookCommand(), c.failoverCommand(),
		c.pauseCommand(), c.resumeCommand(),
		c.confirmCommand(), c.verifyCommand(), c.rebuildCommand(),
		c.clusterCommand(), c.storeCommand(), c.versionCommand(),
		c.contextCommand(), c.tokenCommand(), c.certsCommand(), c.whoamiCommand(), c.pageCommand(),
		completionCommand(),
	)
	for _, cmd := range root.Commands() {
		c.declare(cmd)
	}
	root.AddCommand(helpTopics()...)
}

// Execute runs root with the arguments of a command line, without the program's
// name. It shows an error on root's stderr and returns the exit code. The context
// ends when the user interrupts.
func Execute(ctx context.Context, root *cobra.Command, args []string) int {
	root.SetArgs(args)
	defer catchBrokenPipe()()
	root.SilenceErrors, root.SilenceUsage = true, true
	root.DisableSuggestions = true // explainUsage has them, in one line
	started := false
	prepare(root, &started)
	readStrictly(root)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil && cmd.IsAdditionalHelpTopicCommand() && cmd.Flags().NArg() > 0 { // cobra ignores the arguments of a topic
		err = noCommand(cmd, cmd.Flags().Arg(0))
	}
	if err == nil {
		return ExitOK
	}
	var f *Failure
	if !errors.As(err, &f) {
		f = failureOf(err)
		if !started {
			// cobra's own: an unknown command, a bad flag, a missing argument.
			f.Err, f.Exit, f.Fix = explainUsage(cmd, err), ExitUsage, []string{"see `" + cmd.CommandPath() + " --help`"}
		}
	}
	errs := &output{w: cmd.ErrOrStderr()}
	if _, _, ok := terminalSize(errs.w); ok {
		errs.edit = func(text string) string { return localTimes(text, time.Now()) }
	}
	f.report(errs, wantsJSON(args))
	return f.exit()
}

// prepare has a command name the arguments that it misses, and note when its own
// code begins: an error before is about how it was called.
func prepare(c *cobra.Command, started *bool) {
	if check := c.Args; check != nil {
		c.Args = func(cmd *cobra.Command, args []string) error {
			if err := checkFilled(args); err != nil {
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
