package poolcmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	root.AddCommand(scaleCommand(c), rebalanceCommand(c), poolsCommand(c), routeCommand(c), trafficCommand(c), maintenanceCommand(c))
}

func poolsCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "pool", GroupID: command.GroupPools, Short: "List, show or delete pools",
		Example: "  doproxy pool list\n  doproxy pool show web -o yaml > web.yml\n  doproxy pool delete web",
	}
	cmd.AddCommand(poolsGetCommand(c))
	command.Add(c, cmd, []command.Spec{{
		Use: "list", Short: "List pools",
		Run: runPoolsList, Default: true,
	}})
	cmd.AddCommand(poolsDeleteCommand(c))
	return cmd
}

func runPoolsList(s *session.Session, _ []string) error {
	pools, err := s.Pools()
	if err != nil {
		return err
	}
	return s.Show(map[string]any{"pools": output.ProtoList(pools)}, poolsText(s, pools))
}

func poolsGetCommand(c *session.CLI) *cobra.Command {
	var secrets bool
	cmd := &cobra.Command{
		Use: "show POOL", Short: "Show one pool; -o yaml prints a file for apply",
		RunE: c.Run(func(s *session.Session, args []string) error {
			pool, err := s.Pool(output.PoolName(args[0]), secrets)
			if err != nil {
				return err
			}
			switch s.Format {
			case "table":
				s.Print(render.PoolText(s.Style, s.Options.Now(), pool))
				return nil
			case "yaml":
				if c := pool.GetTemplate().GetContainer(); c.GetFrom() != "" { // the source's next release would outdate a copy
					c.Image, c.Digest, c.Env, c.Secrets, c.Registry = "", "", nil, nil, nil
				}
				text, err := s.Options.Format(session.Document{Pools: []*doproxyv1.Pool{pool}})
				s.Print(string(text))
				return err
			}
			return s.Show(pool, render.PoolsPlain(s.Options.Now(), []*doproxyv1.Pool{pool}))
		}, "yaml"),
	}
	cmd.Flags().BoolVar(&secrets, "secrets", false, "include user data instead of its hash (requires the admin role)")
	return cmd
}

// poolsText formats pools in the session's output format.
func poolsText(s *session.Session, pools []*doproxyv1.Pool) string {
	if s.Format == "table" && len(pools) > 0 {
		return render.PoolsTable(s.Style, s.Options.Now(), pools)
	}
	return render.PoolsPlain(s.Options.Now(), pools)
}
