package dropletcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// drainOptions are the flags that drain and undrain share.
type drainOptions struct {
	pool           string
	dryRun, noWait bool
}

func (o *drainOptions) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.pool, "pool", "", "change only this pool, not all that have the server")
	cmd.Flags().BoolVar(&o.noWait, "no-wait", false, "return as soon as the request is stored")
	command.DryRunFlag(cmd, &o.dryRun, "validate the request")
}

func drainCommand(c *session.CLI) *cobra.Command {
	var o drainOptions
	var force bool
	cmd := &cobra.Command{
		Use: "drain SERVER", GroupID: command.GroupDroplets, Short: "Take an existing server out of rotation for a deploy",
		Long: `Stop sending requests to a member of a pool, and wait until its sessions have finished on all
load balancers, or until policy.drain_deadline. SERVER is a droplet's name or ID, or an address
or host name with an optional port. To drain a load balancer, use node drain.`,
		Example: "  doproxy drain app-1\n  doproxy drain 10.0.0.5 --pool shop",
	}
	o.register(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "drain even a pool's last healthy member")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		res, err := s.DrainMember(s.Ctx,
			&doproxyv1.DrainMemberRequest{Member: args[0], Pool: output.PoolName(o.pool), Force: force, ValidateOnly: o.dryRun})
		if err != nil {
			return err
		}
		if n := res.GetOtherPools(); n > 0 {
			s.Warnf("the server is also a member of %s, which this drain does not cover", view.Counted(n, "other pool"))
		}
		return o.await(s, "drain", args[0], "drained", res.GetOperations())
	})
	return cmd
}

func undrainCommand(c *session.CLI) *cobra.Command {
	var o drainOptions
	cmd := &cobra.Command{
		Use: "undrain SERVER", GroupID: command.GroupDroplets, Short: "Return a drained server to rotation",
		Long:    "Wait until a drained member passes fresh health checks on all load balancers, and serves again.",
		Example: "  doproxy undrain app-1",
	}
	o.register(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		res, err := s.UndrainMember(s.Ctx,
			&doproxyv1.UndrainMemberRequest{Member: args[0], Pool: output.PoolName(o.pool), ValidateOnly: o.dryRun})
		if err != nil {
			return err
		}
		return o.await(s, "undrain", args[0], "serving", res.GetOperations())
	})
	return cmd
}

// await follows the operation in each pool, and prints the outcome.
func (o *drainOptions) await(s *session.Session, verb, server, outcome string, operations []string) error {
	var pools []string
	for _, name := range operations {
		pool, _, _ := strings.Cut(strings.TrimPrefix(api.ID(name), "pools."), ".")
		if len(pools) == 0 || pools[len(pools)-1] != pool {
			pools = append(pools, output.Sanitize(pool))
		}
		if o.dryRun || o.noWait {
			continue
		}
		last, err := progress.Follow(s, api.ID(name), "run the command again to resume waiting")
		if err != nil {
			return err
		}
		if last.GetMessage() != "" {
			s.Warnf("pool %s: %s", pool, output.Sanitize(last.GetMessage()))
		}
	}
	text := "Success: " + server + " is " + outcome
	if o.dryRun || o.noWait {
		text = output.If(o.dryRun, "Would ", "Requested: ") + verb + " " + server
	}
	return s.Show(map[string]any{"dry_run": o.dryRun, "member": server, "pools": pools}, text+" in "+view.List(pools)+".\n")
}
