// Command doproxy scales DigitalOcean droplets behind HAProxy: the agent that
// each load balancer runs, and the command line that talks to it.
package main

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"syscall"
	_ "time/tzdata" // schedules name time zones, which not every system has

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/dev"
	"github.com/doproxy/doproxy/internal/launch"
	"github.com/doproxy/doproxy/internal/setup"
	"github.com/doproxy/doproxy/inventory/secret"
)

// version is set by the linker. Without it, the version is what Go has recorded: see recordedVersion.
var version string

func main() {
	secret.HideArguments()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	// A second signal ends the program at once.
	context.AfterFunc(ctx, stop)
	code := run(ctx)
	stop()
	os.Exit(code)
}

func run(ctx context.Context) int { return cli.Execute(ctx, command(), os.Args[1:]) }

// command returns the program's command with all others below it.
func command() *cobra.Command {
	version := cmp.Or(version, recordedVersion())
	root := &cobra.Command{
		Use:     "doproxy",
		Short:   "Scale DigitalOcean droplets behind HAProxy, with no single point of failure",
		Version: version,
	}
	opts := cli.Options{Parse: config.ParseProto, Format: format}
	cli.Add(root, opts)
	root.AddCommand(setup.Command(opts), setup.LeaveCommand(opts), launch.Command(opts), importCommand(opts), agent.Command(version),
		agent.HAProxyCheckCommand(), dev.Command(), schemaCommand())
	if cluster, _, err := root.Find([]string{"cluster"}); err == nil {
		cluster.AddCommand(agent.RecoverCommand()) // it works on files, not on a server
	}
	return root
}

// format writes what parse reads.
func format(d cli.Document) ([]byte, error) { return config.FormatProto(d.Pools, d.Settings, "") }
