package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	dosimcmd "github.com/doproxy/doproxy/internal/dev/simulator"
)

const defaultStateDir = ".doproxy-dev"

// Command is `doproxy dev`.
func Command() *cobra.Command {
	o := Options{}
	var detach, detached, stop bool
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local development cluster against a simulated DigitalOcean",
		Long: `Run a complete cluster on loopback addresses: a simulated DigitalOcean whose droplets are
real HTTP servers, and load balancer nodes that each run an agent and HAProxy. The
inventory is kept in the integrated store or in etcd. Ctrl-C stops everything. The cluster
does not need root and writes only to the state directory.

The demo starts with the pool web, which gets all requests, so give another pool its own hosts or
paths. Its registry has $DEMO_REGISTRY/app with any tag. The tag broken responds with errors.

DIR/dev.json lists all addresses and paths for scripts. Logs are in DIR/PART/log. Only HAProxy
restarts after a crash: restart an agent with doproxy agent --config DIR/lb-1/doproxy.yml.

With --verbose, it prints each step of the start, and more commands and failures to try.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Out = cmd.OutOrStdout()
			o.IsBrief = o.IsBrief || isBrief(cmd)
			switch {
			case stop && detach:
				return errors.New("--stop and --detach cannot be combined")
			case stop:
				return Stop(o.StateDir, o.Out)
			case detach:
				if err := o.Validate(); err != nil {
					return err
				}
				return runDetached(cmd.Context(), o)
			}
			// A terminal that is closed, or a pager that ends before the cluster,
			// must not leave processes behind.
			signal.Ignore(syscall.SIGPIPE)
			ctx, cancel := signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
			defer cancel()
			return Run(ctx, o, func(c *Cluster) error {
				if err := c.scale(ctx, o); err != nil {
					return err
				}
				link, err := c.pageLink(ctx)
				if err != nil {
					return err
				}
				if o.IsBrief {
					fmt.Fprint(o.Out, c.Welcome(programName(), link, detached))
				} else {
					c.printGuide(o.Out, link, detached)
				}
				return c.announce()
			})
		},
	}
	cmd.AddCommand(envCommand(&o.StateDir), hiddenSimulator())
	flags := cmd.Flags()
	cmd.PersistentFlags().StringVar(&o.StateDir, "state-dir", defaultStateDir, "directory for the cluster's files; keep the path short, "+
		"because it holds Unix sockets")
	flags.IntVar(&o.Nodes, "nodes", 3, "number of load balancers")
	flags.StringVar(&o.Store, "store", config.StoreRaft, "inventory store: raft (integrated) or etcd")
	flags.IntVar(&o.Members, "etcd-members", 3, "number of etcd members, with --store etcd: 1, 3 or 5")
	flags.IntVar(&o.Desired, "desired", 3, "initial number of droplets")
	flags.IntVar(&o.ReservedIPs, "reserved-ips", 1, "number of reserved IPs; each load balancer can hold one")
	flags.StringVar(&o.HAProxy, "haproxy", "", "path to the HAProxy binary (default: search PATH and /usr/sbin)")
	flags.BoolVar(&o.OwnSource, "own-source", false, "connect to droplets from each node's own address, so that the simulator can "+
		"partition one node")
	flags.StringVar(&o.NameServer, "name-server", "", "DNS server (address:port) used to check names before ordering certificates; "+
		"requires a test CA in ingress.https.directory")
	flags.DurationVar(&o.BootDelay, "boot-delay", 2*time.Second, "time until a simulated droplet is active")
	flags.DurationVar(&o.AppDelay, "app-delay", time.Second, "time from active until the droplet's application responds")
	flags.DurationVar(&o.DeleteDelay, "delete-delay", time.Second, "time until a deleted droplet disappears")
	flags.DurationVar(&o.ListLag, "list-lag", 500*time.Millisecond, "time until a new droplet appears in lists")
	flags.StringArrayVar(&o.SimArgs, "sim-arg", nil, "extra argument for dosim, such as --sim-arg=--droplet-limit=5")
	flags.BoolVar(&detach, "detach", false, "run in the background once the cluster is up; stop it with --stop")
	flags.BoolVar(&detached, "detached", false, "used internally by --detach")
	_ = flags.MarkHidden("detached")
	flags.BoolVar(&o.IsBrief, "brief", false, "used internally by --detach")
	_ = flags.MarkHidden("brief")
	flags.BoolVar(&stop, "stop", false, "stop the cluster in the state directory")
	return cmd
}

// isBrief reports whether the command writes to a terminal, without --verbose.
func isBrief(cmd *cobra.Command) bool {
	_, _, isTerminal := session.TerminalSize(cmd.OutOrStdout())
	return isTerminal && !session.FlagsOf(cmd).Verbose
}

// simulatorCommand is the command below `dev` that is dosim.
const simulatorCommand = "dosim"

func hiddenSimulator() *cobra.Command {
	cmd := dosimcmd.Command()
	cmd.Use, cmd.Hidden = simulatorCommand, true
	return cmd
}

// ready is in the state directory while a cluster is up and scaled.
func readyPath(dir string) string { return filepath.Join(dir, "ready") }

func (c *Cluster) announce() error { return os.WriteFile(readyPath(c.dir), nil, 0o600) }

// scale brings the pool to its first size by the command line, as a person would.
func (c *Cluster) scale(ctx context.Context, o Options) error {
	if o.Desired == 0 {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	fmt.Fprintf(o.details(), "doproxy scale web=%d\n", o.Desired)
	cmd := exec.CommandContext(ctx, self, "--server", "unix://"+c.Nodes[0].Socket, "scale", fmt.Sprintf("web=%d", o.Desired))
	cmd.Env = withoutCluster(os.Environ())
	cmd.Stdout, cmd.Stderr = o.details(), os.Stderr
	if o.IsBrief {
		cmd.Args = append(cmd.Args, "--no-progress")
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := cmd.Run(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("scaling to %d: %w", o.Desired, err)
	}
	return nil
}

// withoutCluster returns an environment without what `doproxy dev env` sets, such as the token of the cluster that was here before.
func withoutCluster(env []string) []string {
	return slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, "DOPROXY_") })
}

// Welcome returns the few lines that a terminal shows of a running cluster. program is how a shell calls doproxy, and link logs in to the
// web UI.
func (c *Cluster) Welcome(program, link string, detached bool) string {
	return fmt.Sprintf(`
The demo is running. The link to the web UI works once, for five minutes.
  Site    %[1]s
  Web UI  %[2]s

Try it in another terminal, in this directory:
  eval "$(%[3]s dev env%[4]s)"
  %[3]s status
  %[3]s deploy web $DEMO_REGISTRY/app:v1

%[5]s
`, c.Nodes[0].HTTP, link, program, c.stateDirFlag(), c.stopText(program, detached))
}

// stopText says how to stop the cluster.
func (c *Cluster) stopText(program string, detached bool) string {
	if detached {
		return "`" + program + " dev --stop" + c.stateDirFlag() + "` stops the cluster."
	}
	return "Ctrl-C stops the cluster."
}

// printGuide prints all the ways to try the cluster.
func (c *Cluster) printGuide(out io.Writer, link string, detached bool) {
	n, last := c.Nodes[0], c.Nodes[len(c.Nodes)-1]
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.HTTP)
	}
	self := programName()
	line := func(command, what string) string { return fmt.Sprintf("  %-40s %s\n", command, what) }
	fmt.Fprint(out, "\nThe cluster is up. Open the web UI (the link works once and expires in five minutes):\n  ", link, "\n",
		"Send a few requests to any load balancer:\n",
		"  curl ", strings.Join(urls, "\n  curl "), "\n")
	if len(c.Entry) > 0 {
		fmt.Fprint(out, "Or to a reserved IP, which fails over between them:\n  curl ", strings.Join(c.Entry, "\n  curl "), "\n")
	}
	fmt.Fprint(out,
		"In another terminal, in this directory:\n",
		"  eval \"$(", self, " dev env", c.stateDirFlag(), ")\"\n",
		line(self+" droplet create -n 2", "add two droplets"),
		line(self+" droplet list", "list the droplets"),
		line(self+" droplet delete 0", "delete the first droplet in that list"),
		line(self+" scale web 10", "scale to ten droplets"),
		line(self+" deploy web "+c.Registry+"/app:v1", " roll out a simulated image; any tag works, except broken"),
		line(self+" node drain "+last.Name, "move its IP and let its sessions finish; undrain reverts this"),
		line(self+" verify", "compare store, DigitalOcean and every HAProxy"),
		line(self+" status", "leader, nodes, pools, recent events"),
		c.storeLine(line, self),
		line(self+" events --follow", "stream events"),
		line(self+" ui", "print a new link to the web UI"),
		"The same over gRPC, with reflection (`make bin/grpcurl` builds it):\n",
		"  bin/grpcurl -plaintext -expand-headers -H 'authorization: Bearer ${DOPROXY_API_TOKEN}' "+
			"-d '{\"name\":\"pools/web\",\"delta\":1}' \\\n    ", n.GRPC, " doproxy.v1.PoolService/ScalePool\n",
		"Simulate failures; process exits are reported here:\n",
		line(fmt.Sprint("kill -9 ", n.PID), "the agent of "+n.Name+"; its HAProxy keeps serving"),
		line(fmt.Sprint("kill -9 ", last.HAProxyPID), "the HAProxy of "+last.Name+"; its agent restarts it"),
		line("curl "+c.DigitalOcean.URL+"/_sim/calls", "requests to the simulated DigitalOcean"),
		"All files are in ", shortPath(c.dir), ". ", c.stopText(self, detached), "\n\n")
}

// storeLine is the command that shows the store which the nodes form.
func (c *Cluster) storeLine(line func(command, what string) string, self string) string {
	if c.Store != config.StoreRaft {
		return ""
	}
	return line(self+" cluster member list", "list the store's members")
}

// stateDirFlag names the state directory, unless it is the one that commands in this folder find by themselves.
func (c *Cluster) stateDirFlag() string {
	if dir := shortPath(c.dir); c.dir != "" && dir != defaultStateDir {
		return " --state-dir " + dir
	}
	return ""
}

// programName is how a shell in this folder would call this program.
func programName() string {
	self, err := os.Executable()
	if err != nil {
		return "doproxy"
	}
	return shortPath(self)
}

// shortPath is a path as seen from this folder, if it is below.
func shortPath(path string) string {
	wd, err := os.Getwd()
	if err != nil {
		return path
	}
	if rel, err := filepath.Rel(wd, path); err == nil && !strings.HasPrefix(rel, "..") {
		return rel
	}
	return path
}

// runDetached starts this command again without --detach in a session of its
// own, shows its progress, and returns when the cluster is up.
func runDetached(ctx context.Context, o Options) error {
	dir := o.StateDir
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if locked(dir) {
		return fmt.Errorf("a cluster is already running in %s: stop it with `doproxy dev --stop --state-dir %[1]s`", dir)
	}
	if err := os.RemoveAll(readyPath(dir)); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(self, detachedArgs(os.Args[1:], o.IsBrief)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	return awaitDetached(ctx, o, cmd, log.Name())
}

// detachedArgs returns the arguments of the background process, which cannot tell that its output is shown in a terminal.
func detachedArgs(args []string, isBrief bool) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		if arg == "--detach" || arg == "--detach=true" {
			args[i] = "--detached"
		}
	}
	if isBrief {
		args = append(args, "--brief")
	}
	return args
}

// awaitDetached shows the log of the background process until its cluster is up.
func awaitDetached(ctx context.Context, o Options, cmd *exec.Cmd, log string) error {
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()

	progress, err := os.Open(log)
	if err != nil {
		return err
	}
	defer progress.Close()
	show := func() { _, _ = io.Copy(o.Out, progress) }
	for tick := time.Tick(50 * time.Millisecond); ; {
		select {
		case err := <-ended:
			show()
			return fmt.Errorf("the cluster did not come up (%w): see %s", err, log)
		case <-ctx.Done():
			_ = cmd.Process.Signal(syscall.SIGTERM)
			<-ended //nolint:errcheck // it ends because it was asked to
			return ctx.Err()
		case <-tick:
		}
		show()
		if _, err := os.Stat(readyPath(o.StateDir)); err == nil {
			show()
			return nil
		}
	}
}
