// Package setup makes a machine one of doproxy's load balancers, and undoes it. It does what an operator would type, step by step, and may
// run again after any of them.
package setup

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/cmd/doproxy/internal/cli"
)

// Command is `doproxy setup`.
func Command(opts cli.Options) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "setup [FILE]",
		Short: "Make this machine a load balancer, in a cluster of its own or with --join in another's",
		Long: `Make this machine a load balancer: install HAProxy if it is missing, write
/etc/doproxy/doproxy.yml, start the agent, and begin a cluster or join one. It ends when
HAProxy answers, and may run again after an error.

FILE is a doproxy.yml: its pools, limits and ingress go to the cluster, the rest is for
its nodes. With --join all of that comes from the cluster. A doproxy.yml that you wrote
by hand is kept as doproxy.yml.former.

Secrets are asked for, or read from standard input: the DigitalOcean token, or with --join
the token that ` + "`doproxy cluster token`" + ` makes on a load balancer of the cluster.`,
		Example: "  doproxy setup\n  doproxy setup doproxy.yml\n  ssh root@lb-1 doproxy cluster token | doproxy setup --join",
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
	flags.BoolVar(&o.join, "join", false, "join a cluster instead of beginning one")
	flags.StringVar(&o.node, "node", "", "the node's `NAME` (default: the hostname's first label)")
	flags.BoolVar(&o.api, "api", false, "serve the API to other machines too, with TLS, at port 7475")
	flags.StringVar(&o.tokenFile, "token-file", "", "`FILE` with the DigitalOcean token (default: the one in place, then it asks)")
	flags.StringArrayVar(&o.reservedIPv6, "reserved-ipv6", nil, "a reserved IPv6 `ADDRESS` that this node may hold; may be repeated")
	flags.BoolVar(&o.reservedOnly, "reserved-only", false, "take clients at reserved addresses alone")
	flags.BoolVar(&o.force, "force", false, "begin a new cluster although the account has droplets of another one")
	flags.BoolVar(&o.noWait, "no-wait", false, "do not wait until the droplets of FILE's pools serve")
	flags.BoolVarP(&o.yes, "yes", "y", false, "do not ask before HAProxy gives up what it serves now")
	return cmd
}

// options are the flags of `doproxy setup`.
type options struct {
	file, node, tokenFile        string
	join, api, reservedOnly, yes bool
	force, noWait                bool
	reservedIPv6                 []string
}

// LeaveCommand is `doproxy leave`.
func LeaveCommand(opts cli.Options) *cobra.Command {
	var yes, force bool
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Take this machine out of its cluster, and give HAProxy its former configuration back",
		Long: `Undo what ` + "`doproxy setup`" + ` did: drain this node, so that its addresses go to others; take it
out of the store; stop the agent; and have HAProxy serve by its former configuration.
The packages of doproxy and HAProxy stay.

The last node of a cluster takes the cluster with it. Droplets that are left then run on
and cost money: it is refused until there are none, or with --force.`,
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
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	cmd.Flags().BoolVar(&force, "force", false, "although droplets are left without a cluster, or the store may stop")
	return cmd
}
