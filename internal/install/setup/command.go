// Package setup makes a machine one of doproxy's load balancers, and undoes it. It does what an operator would type, step by step, and may
// run again after any of them.
package setup

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/install/directives"
	"github.com/doproxy/doproxy/inventory/secret"
)

// Command is `doproxy setup`.
func Command(opts cli.Options) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "setup [FILE]",
		Short: "Set up this machine as a load balancer in a new or existing cluster",
		Long: `Set up this machine as a load balancer: install HAProxy if needed, write
/etc/doproxy/doproxy.yml, start the agent, and create or join a cluster. The command
returns once HAProxy responds, and is safe to run again after an error.

FILE is a doproxy.yml. Its pools, limits and ingress are applied only to a new cluster:
use doproxy apply to change an existing one. The other keys configure the node. With
--join, all settings come from the cluster. An existing handwritten doproxy.yml is saved
as doproxy.yml.former.

If FILE is from the DOProxy script of 2015, a new cluster imports the droplets in its
inventory_file. HAProxy keeps the script's configuration until doproxy serves them all,
even with --yes. Its timeouts carry over. If you added other directives, setup
lists them and asks first. See doproxy help docs/migrating.md.

Secrets are read from a prompt or standard input: the DigitalOcean token or, with --join,
a join token from ` + "`doproxy cluster token`" + ` on an existing load balancer.`,
		Example: "  doproxy setup\n  doproxy setup --no-cloud web.yml\n  ssh root@lb-1 doproxy cluster token | doproxy setup --join",
		Args:    cobra.MaximumNArgs(1),
		GroupID: cli.GroupCluster,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.CheckOutput(cmd); err != nil {
				return err
			}
			if len(args) > 0 {
				o.file = args[0]
			}
			return newSetup(cmd, opts, o).run(cmd.Context())
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&o.join, "join", false, "join an existing cluster instead of creating one")
	flags.StringVar(&o.node, "node", "", "the node's `NAME` (default: the hostname's first label)")
	flags.BoolVar(&o.noCloud, "no-cloud", false, "run without DigitalOcean and its token, in front of existing servers")
	flags.StringVar(&o.address, "address", "", "`IP` at which other nodes reach a machine that is not a droplet (default: its only one)")
	flags.BoolVar(&o.api, "api", false, "expose the API to other machines, with TLS on port 7475")
	flags.StringVar(&o.tokenFile, "token-file", "", "`FILE` with the DigitalOcean token (default: the installed token, or a prompt)")
	flags.BoolVar(&o.allowsOAuth, secret.AllowOAuthFlag, false, secret.AllowOAuthUsage)
	flags.StringArrayVar(&o.reservedIPv6, "reserved-ipv6", nil, "reserved IPv6 `ADDRESS` that this node may hold; repeatable")
	flags.BoolVar(&o.reservedOnly, "reserved-only", false, "listen only on reserved IPs")
	flags.BoolVar(&o.force, "force", false, "create a new cluster even if the account has droplets from another one")
	flags.BoolVar(&o.noWait, "no-wait", false, "do not wait for the droplets of FILE's pools to start serving")
	flags.BoolVar(&o.dropsDirectives, directives.Flag, false, directives.Usage)
	flags.BoolVarP(&o.yes, "yes", "y", false, "replace HAProxy's current configuration without confirmation")
	cli.AcceptFileFlag(cmd)
	return cmd
}

// options are the flags of `doproxy setup`.
type options struct {
	file, node, tokenFile, address string
	join, api, reservedOnly, yes   bool
	force, noWait, noCloud         bool
	allowsOAuth, dropsDirectives   bool
	reservedIPv6                   []string
}

// LeaveCommand is `doproxy leave`.
func LeaveCommand(opts cli.Options) *cobra.Command {
	var yes, force bool
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Remove this machine from its cluster and restore HAProxy's configuration",
		Long: `Undo ` + "`doproxy setup`" + `: drain this node so that its addresses move to other nodes, remove
it from the store, stop the agent, and restore HAProxy's previous configuration.
The doproxy and HAProxy packages stay installed.

Removing the last node destroys the cluster. Any remaining droplets would keep running
and be billed, so this is rejected while droplets exist, unless you add --force.
On your own etcd, the last node deletes the cluster's keys.`,
		Example: "  doproxy leave",
		Args:    cobra.NoArgs,
		GroupID: cli.GroupCluster,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.CheckOutput(cmd); err != nil {
				return err
			}
			return newLeaving(cmd, opts, yes, force).run(cmd.Context())
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&force, "force", false, "leave even if droplets are orphaned or the store may lose quorum")
	return cmd
}
