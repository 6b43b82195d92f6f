package cli

import (
	"github.com/spf13/cobra"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) poolsCommand() *cobra.Command {
	list := c.run(func(s *session, _ []string) error {
		pools, err := s.listPools()
		if err != nil {
			return err
		}
		return s.show(map[string]any{"pools": protoList(pools)}, s.poolsText(pools))
	})
	cmd := &cobra.Command{
		Use: "pools", GroupID: groupPools, Short: "List, show or delete pools",
		Example: "  doproxy pools\n  doproxy pools get web -o yaml > web.yml\n  doproxy pools delete web",
		RunE:    list,
	}
	cmd.AddCommand(
		&cobra.Command{Use: "list", Short: "List pools", RunE: list},
		c.poolsGetCommand(), c.poolsDeleteCommand())
	return cmd
}

func (c *commands) poolsGetCommand() *cobra.Command {
	var secrets bool
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Show one pool; -o yaml prints a file for apply",
		ValidArgsFunction: c.completePools(1),
		RunE: c.run(func(s *session, args []string) error {
			pool, err := s.getPool(poolName(args[0]), secrets)
			if err != nil {
				return err
			}
			switch s.format {
			case "table":
				s.tell(poolText(s.style, s.opts.Now(), pool))
				return nil
			case "yaml":
				text, err := s.opts.Format(Document{Pools: []*doproxyv1.Pool{pool}})
				s.tell(string(text))
				return err
			}
			return s.show(pool, poolsPlain(s.opts.Now(), []*doproxyv1.Pool{pool}))
		}, "yaml"),
	}
	cmd.Flags().BoolVar(&secrets, "secrets", false, "include user data instead of its hash (requires the admin role)")
	return cmd
}

func (c *commands) poolsDeleteCommand() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a pool that has no droplets",
		ValidArgsFunction: c.completePools(1),
	}
	dryRunFlag(cmd, &dryRun, "validate the request")
	cmd.RunE = c.run(func(s *session, args []string) error {
		name := poolID(args[0])
		if !dryRun {
			if err := s.agreeToContext(); err != nil {
				return err
			}
		}
		// Sent twice, the second would find no pool: it is not repeated.
		_, err := s.DeletePool(s.ctx, &doproxyv1.DeletePoolRequest{Name: poolName(name), ValidateOnly: dryRun})
		if err != nil {
			return err
		}
		return s.outcome(map[string]any{"dry_run": dryRun, "deleted": poolName(name)},
			either(dryRun, "Would delete pool %s.\n", "Success: pool %s deleted.\n"), name)
	})
	return cmd
}

func (s *session) getPool(name string, secrets bool) (*doproxyv1.Pool, error) {
	return s.GetPool(s.ctx, &doproxyv1.GetPoolRequest{Name: name, Secrets: secrets})
}

// listPools are all pools, without their user data.
func (s *session) listPools() ([]*doproxyv1.Pool, error) {
	req := &doproxyv1.ListPoolsRequest{}
	return pages(s, s.ListPools, req, &req.PageToken, (*doproxyv1.ListPoolsResponse).GetPools)
}
